// The agent's entry point. The workstation sends its bundle over ssh, so it needs no installation.
// It answers one call at a time, and exits when the workstation is gone and the call has finished.

import { existsSync } from 'node:fs';
import { freemem } from 'node:os';
import { createInterface } from 'node:readline';
import { assert } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import type { DataCalls } from '../hosts/data-protocol.js';
import { closePorts, openPort, probePort } from '../hosts/port-probe.js';
import {
  type AgentCalls,
  type AgentReply,
  type CallHandlers,
  type HostCalls,
  KEEPALIVE_MS,
  REPLY_MARK,
  SERVICE_PATH,
  SERVICE_USER,
} from '../hosts/protocol.js';
import { backupFiles, backupFolders, readRange } from './backup-directory.js';
import { dataCalls } from './data-directory.js';
import {
  clearTextUpgradeBackups,
  deleteBackups,
  deleteData,
  listBackupOwners,
} from './deletion.js';
import { hostState, lock, noteClusters, saveRevision } from './host-state.js';
import { olderFiles } from './migration.js';
import { NodeAgent } from './node-agent.js';
import { packRelease } from './releases.js';
import { findAccount } from './service-user.js';
import { outputOf } from './system.js';

const MISSED_KEEPALIVES_MAX = 24;

let nodeAgent: NodeAgent | null = null;
let lastCall = Promise.resolve();
let missedKeepalives = 0;

const hostCalls: CallHandlers<HostCalls & DataCalls> = {
  ...dataCalls,
  now: Date.now,
  freeMemory: freemem,
  exists: existsSync,
  lock,
  hostState,
  olderFiles,
  saveRevision,
  claim(node) {
    nodeAgent = new NodeAgent(node);
  },
  packRelease,
  openPort,
  probePort,
  closePorts,
  deleteData,
  noteClusters,
  listBackupOwners,
  clearTextUpgradeBackups,
  deleteBackups,
  async becomeServiceUser() {
    const account = await findAccount();
    if (account === null) return;
    process.setgroups!((await outputOf('id', '-G', SERVICE_USER)).split(' ').map(Number));
    process.setgid!(account.gid);
    process.setuid!(account.uid);
  },
  backupFolders,
  backupFiles,
  read: readRange,
};

function reply(message: AgentReply): void {
  process.stdout.write(`${REPLY_MARK}${JSON.stringify(message)}\n`);
}

async function answer(line: string): Promise<void> {
  try {
    const [name, ...args] = JSON.parse(line) as [keyof AgentCalls, ...unknown[]];
    const handlers = name in hostCalls ? hostCalls : nodeAgent;
    assert(handlers !== null, 'a node is claimed before any call that concerns it');
    reply({ result: await Reflect.apply(Reflect.get(handlers, name), handlers, args) });
  } catch (error) {
    reply({ error: reasonOf(error) });
  }
}

async function exitWhenIdle(): Promise<void> {
  nodeAgent?.staging.cancel();
  await lastCall;
  nodeAgent?.staging.removeFiles();
  process.exit(0);
}

process.title = 'helios-deploy';
process.umask(0o022);
process.chdir('/');
process.env.PATH = `${process.env.PATH}:${SERVICE_PATH}`;
process.on('SIGHUP', exitWhenIdle);
process.on('SIGTERM', exitWhenIdle);
process.stdout.on('error', exitWhenIdle);
process.stdin.on('data', () => {
  missedKeepalives = 0;
});
setInterval(() => {
  if (++missedKeepalives === MISSED_KEEPALIVES_MAX) void exitWhenIdle();
}, KEEPALIVE_MS);
createInterface({ input: process.stdin })
  .on('error', exitWhenIdle)
  .on('close', exitWhenIdle)
  .on('line', (line) => {
    if (line !== '') lastCall = lastCall.then(() => answer(line));
  });
reply({});
