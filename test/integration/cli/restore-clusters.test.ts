// A backup location that several clusters have used, one after the other.

import { renameSync, rmSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, doctorReports, jsonAt } from './run-cli.js';

let directory: string;
let backups: string;
let node: Daemon;

async function start(name: string, ...flags: string[]): Promise<void> {
  const schedule = [`-backup-to=${backups}`, '-backup-log-interval=50ms'];
  node = await startAlone(`${directory}/${name}`, [...schedule, ...flags]);
  await node.prints('Backup completed');
}

const restore = (name: string, ...flags: string[]) =>
  cli(['restore', `--from=${backups}`, `--data-dir=${directory}/${name}`, ...flags]);

/** Writes a key, and waits until the log archive has it. */
async function archive(key: string): Promise<void> {
  await ask(node.port, `SET ${key} 1`);
  await eventually(`${key} is archived`, async () => {
    return /: SET /i.test((await cli(['log', key, `--from=${backups}`])).out);
  });
}

beforeEach(async () => {
  directory = temporaryDirectory();
  backups = `${directory}/backups`;
  await start('lost');
  for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) await ask(node.port, `SET ${key} 1`);
  await archive('g');
  await node.end('SIGTERM');
});
afterEach(async () => {
  await node.end('SIGTERM');
  rmSync(directory, { recursive: true });
});

it('reports an empty cluster beside them, whose backups a restore skips', async () => {
  const [lost] = JSON.parse((await cli(['--json', 'backup', 'list', `--from=${backups}`])).out);
  await start('empty');
  await doctorReports(node.port, 1, /PROBLEM this cluster started empty, but an earlier/);
  await archive('helios:mail:{cluster}:clock');
  const { out, error } = await restore('first');
  expect(out).toContain('Restored 7 keys');
  expect(error).toMatch(/Skipping .* has no keys/);

  await archive('other');
  await doctorReports(node.port, 0, /WARNING this cluster started empty/);
  expect((await restore('second')).error).toMatch(/2 clusters.*: 7 keys, .*: 2 keys, /s);

  renameSync(lost.backup, `${directory}/elsewhere`);
  await doctorReports(node.port, 0, /^(?!.*started empty)/);
});

it('lets a restored cluster succeed its source, except for earlier points', async () => {
  const [{ time }] = JSON.parse((await cli(['--json', 'log', 'a', `--from=${backups}`])).out);
  const [{ index }] = JSON.parse((await cli(['--json', 'log', 'b', `--from=${backups}`])).out);
  expect((await restore('restored', `--at=${index}`)).out).toContain('Restored 2 keys');
  await start('restored', '-raft-node-id=node-1');
  await archive('later');
  expect((await at(node, 'doctor')).out).not.toContain('started empty');
  expect(await jsonAt(node, 'backup', 'list', `--from=${backups}`)).toHaveLength(2);
  expect((await restore('latest')).out).toContain('Restored 3 keys');
  const early = await restore('early', `--at=${new Date(time).toISOString()}`);
  expect(early.code, early.error).toBe(0);
});
