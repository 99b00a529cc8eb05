// What the clients of a crashed node cost the other members.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { Cluster } from '../../harness/cluster.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

/** Longer than the tests, so that no timeout can be what moves a client. */
const NO_TIMEOUT_MS = 600_000;

const DEAF_LISTENER = `
const server = require('node:net').createServer();
server.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
  require('node:fs').writeSync(1, String(server.address().port));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
});`;

async function start() {
  const cluster = await Cluster.start(3);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const leader = await cluster.leader();
  const [crashing, follower] = cluster.others(leader);
  return { leader, crashing: crashing!, follower: follower! };
}

async function openStore(ports: readonly number[]) {
  const url = `valkey://${ports.map((port) => `127.0.0.1:${port}`)}`;
  const store = await connectStore(url, { commandTimeoutMs: NO_TIMEOUT_MS, onWarning: () => {} });
  onTestFinished(() => store.close());
  return store;
}

/** A port with a full accept queue. It ignores new connections, like a machine that is off. */
async function deafPort() {
  const child = spawn(process.execPath, ['-e', DEAF_LISTENER]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const port = Number(String(await once(child.stdout, 'data')));
  for (let queued = 0; queued < 2; queued++) {
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
  }
  return port;
}

async function connectionsOf({ port }: { port: number }) {
  return Number(parseInfo(await ask(port, 'INFO stats')).total_connections_received);
}

function writeAgain(store: Awaited<ReturnType<typeof openStore>>) {
  return eventually('it writes again', () => store.command('set', 'a', 'after'));
}

it('clients with a call in flight reconnect without searching all members', async () => {
  const { leader, crashing, follower } = await start();
  const ports = [crashing.port, leader.port, follower.port];
  const stores = await Promise.all(Array.from({ length: 20 }, () => openStore(ports)));
  await Promise.all(stores.map(writeAgain));
  const before = await connectionsOf(follower);

  const killed = crashing.kill();
  await Promise.all([killed, ...stores.map(writeAgain)]);

  expect((await connectionsOf(follower)) - before).toBeLessThan(stores.length);
});

it('an idle client passes over a next host that ignores its connection', async () => {
  const { leader, crashing } = await start();
  const store = await openStore([crashing.port, await deafPort(), leader.port]);
  await crashing.kill();
  await writeAgain(store);
  expect(await ask(leader.port, 'GET a')).toBe('after');
});

it('shares INFO within a burst of connections, and is current for everybody else', async () => {
  const { leader } = await start();
  const texts = await Promise.all(Array.from({ length: 200 }, () => ask(leader.port, 'INFO')));
  expect(new Set(texts).size).toBeLessThan(texts.length);

  const store = await openStore([leader.port]);
  await store.command('set', 'new', '1');
  expect(await store.command('info')).toContain('db0:keys=1,');
});
