// The mail daemons answer /readyz before they open their own port. It must fail until then.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Daemon, END_WITH_PARENT } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { eventually } from '../../harness/waiting.js';
import { endProcess, registeredPorts } from './node.js';
import { removeStore, startSingleStore } from './store.js';

const REPLY_DELAY_MS = 150;

let store: Daemon;
beforeAll(async () => {
  store = await startSingleStore();
});
afterAll(() => removeStore(store));

/** Returns the port of a relay to the store that delays each reply. */
async function slowStore(): Promise<number> {
  const relay = createServer((client) => {
    const upstream = connect(store.port, '127.0.0.1');
    const close = (): Socket[] => [client.destroy(), upstream.destroy()];
    for (const socket of [client, upstream]) socket.on('error', close).on('close', close);
    client.pipe(upstream);
    upstream.on('data', (reply) => setTimeout(() => client.write(reply), REPLY_DELAY_MS));
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  return (relay.address() as AddressInfo).port;
}

function launch(program: string, storePort: number, ...flags: string[]): ChildProcess {
  const env = { ...process.env, NODE_OPTIONS: END_WITH_PARENT };
  const url = `valkey://127.0.0.1:${storePort}`;
  const args = [`--valkey-url=${url}`, '--metrics-host=127.0.0.1', ...flags];
  const child = spawn(join(REPOSITORY, 'bin', program), args, { env });
  onTestFinished(() => endProcess(child, 'SIGKILL'));
  return child;
}

function nodeFlags(id: string, port: number, httpPort: number): string[] {
  const ports = [`--smtp-port=${port}`, `--metrics-port=${httpPort}`, '--proxy-port=0'];
  return [`--node-id=${id}`, '--smtp-host=127.0.0.1', '--next-hop-dns=127.0.0.1:9', ...ports];
}

async function expectOpenOnceReady(port: number, httpPort: number): Promise<void> {
  let refusals = 0;
  await eventually('/readyz succeeds', async () => {
    const response = await fetch(`http://127.0.0.1:${httpPort}/readyz`).catch(() => null);
    if (/starting|initializing/.test((await response?.text()) ?? '')) refusals += 1;
    return response?.ok === true;
  });
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  expect(refusals).toBeGreaterThan(0);
}

it('a mail node with a slow store is ready only once its port is open', async () => {
  const [port, httpPort] = (await freePorts(2)) as [number, number];
  launch('helios-smtp', await slowStore(), ...nodeFlags('slow', port, httpPort));
  await expectOpenOnceReady(port, httpPort);
});

it('a policy server with a slow store is ready only once its port is open', async () => {
  const [port, httpPort] = (await freePorts(2)) as [number, number];
  const flags = [`--policy-listen=127.0.0.1:${port}`, `--metrics-port=${httpPort}`];
  launch('helios-policy', await slowStore(), ...flags);
  await expectOpenOnceReady(port, httpPort);
});

it('a proxy with one hung node is ready only once its port is open', async () => {
  const hung = launch('helios-smtp', store.port, ...nodeFlags('hung', 0, 0));
  launch('helios-smtp', store.port, ...nodeFlags('healthy', 0, 0));
  await Promise.all(['hung', 'healthy'].map((id) => registeredPorts(id, store)));
  hung.kill('SIGSTOP');
  const [port, httpPort] = (await freePorts(2)) as [number, number];
  const flags = ['--smtp-host=127.0.0.1', `--smtp-port=${port}`, `--metrics-port=${httpPort}`];
  launch('helios-proxy', store.port, ...flags);
  await expectOpenOnceReady(port, httpPort);
});
