// Pipelines that need more memory together than the node has for clients, and clients that stall.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Listener, tcp } from '../../../../../../src/platform/network/net.js';
import { systemClock } from '../../../../../../src/platform/time/clock.js';
import { listen } from '../../../../../../src/store/server/connection/io/listener.js';
import type { Session } from '../../../../../../src/store/server/connection/session.js';
import { resp } from '../../../../../harness/raw-client.js';
import { ask } from '../../../../../harness/resp-client.js';
import { setConfig } from '../../../../../harness/settings.js';
import { HAS_PROC } from '../../../../../harness/system-features.js';
import { eventually, sleep, until } from '../../../../../harness/waiting.js';
import { makeServer } from '../../test-server.js';

const MIB = 1024 * 1024;
const LIMIT_BYTES = 64 * MIB;
const STEP_BYTES = MIB / 16;
const ECHO = Buffer.from(resp('ECHO', 'x'.repeat(STEP_BYTES)));
const STALL_WARNING = /^closing 127\.0\.0\.1:\d+: it has accepted no replies for 60 s/;

let node: ReturnType<typeof makeServer>;
let listener: Listener;
/** The time of the server's checks, which only `pass` advances. */
let now: number;
const sockets: Socket[] = [];

beforeEach(async () => {
  const withoutSamples = Object.create(systemClock, { every: { value: () => ({ cancel() {} }) } });
  node = makeServer([], withoutSamples);
  listener = await listen(tcp, node.server, { host: '127.0.0.1', port: 0 });
  setConfig(node.settings, ['maxmemory-clients', String(LIMIT_BYTES)]);
  now = Date.now();
});

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const client of [...node.server.clients.values()]) client.close('now');
  node.server.close();
  await listener.close();
});

interface SentPipeline {
  readonly socket: Socket;
  readonly session: Session;
  readonly steps: number;
}

/** Begins to send `mib` MiB of commands with equally large replies, and reads nothing. */
async function sendPipeline(key: string, mib: number): Promise<SentPipeline> {
  const socket = connect(listener.port, '127.0.0.1').pause();
  sockets.push(socket.on('error', () => {}));
  await once(socket, 'connect');
  const findSession = (): Session | undefined =>
    [...node.server.clients.values()].find(({ remote }) => remote.endsWith(`:${socket.localPort}`));
  await until(() => findSession() !== undefined);
  const session = findSession()!;
  const steps = (mib * MIB) / STEP_BYTES;
  for (let i = 0; i < steps; i++) {
    socket.write(`INCR ${key}\r\n`);
    socket.write(ECHO);
  }
  socket.write('QUIT\r\n');
  return { socket, session, steps };
}

/** Waits for the server, because the size of the kernel's buffers differs between systems. */
async function received({ socket, session }: SentPipeline): Promise<void> {
  await until(
    () => socket.writableLength === 0 && session.activity.receivedBytes === socket.bytesWritten,
  );
}

/** Reads the replies once everything is sent, and checks that each write has run once. */
async function finish(key: string, pipeline: SentPipeline): Promise<void> {
  await received(pipeline);
  await once(pipeline.socket.resume(), 'close');
  expect(await ask(listener.port, `GET ${key}`)).toBe(String(pipeline.steps));
}

/** Runs the server's checks for this many seconds, with the kernel's answers in between. */
async function pass(seconds: number): Promise<void> {
  for (let left = seconds; left > 0; left -= 5) {
    now += 5000;
    node.server.checkClients(now);
    await Promise.all([...node.server.clients.values()].map(kernelBytesOf));
    await sleep(1);
  }
}

async function kernelBytesOf({ connection }: Session): Promise<number | null> {
  return connection.unacknowledgedBytes!();
}

async function passUntil(isDone: () => boolean): Promise<void> {
  await eventually('enough time has passed', async () => {
    await pass(5);
    return isDone();
  });
}

function usedBytes(): number {
  return [...node.server.clients.values()].reduce((sum, { memory }) => sum + memory, 0);
}

test('pipelines that each nearly fill a share all finish, within the memory limit', async () => {
  let peakBytes = 0;
  node.unsentPops.beforeFlush = () => {
    peakBytes = Math.max(peakBytes, usedBytes());
  };
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
  await Promise.all(keys.map(async (key) => finish(key, await sendPipeline(key, 31))));
  expect(node.warnings).toEqual([]);
  expect(peakBytes).toBeGreaterThan(LIMIT_BYTES / 4);
  expect(peakBytes).toBeLessThan(0.8 * LIMIT_BYTES);
});

test('a pipeline that cannot fit is closed, and those that waited behind it finish', async () => {
  const oversized = await sendPipeline('oversized', 128);
  await until(() => oversized.session.inputBytes >= LIMIT_BYTES / 2);
  const waiting = await Promise.all(['a', 'b'].map((key) => sendPipeline(key, 30)));
  await until(() => waiting.every(({ session }) => session.isOutOfRoom));
  const finished = Promise.all([finish('a', waiting[0]!), finish('b', waiting[1]!)]);
  await pass(55);
  expect(oversized.session.closed).toBe(false);
  await passUntil(() => oversized.session.closed);
  await passUntil(() => waiting.every(({ session }) => session.closed));
  await finished;
  expect(node.warnings).toEqual([expect.stringMatching(STALL_WARNING)]);
});

test('a client that reads long after it has sent gives way, and is not closed', async () => {
  const late = await sendPipeline('late', 16);
  await received(late);
  const next = await sendPipeline('next', 26);
  const finished = finish('next', next);
  await passUntil(() => next.session.closed);
  await finished;
  await pass(120);
  await finish('late', late);
  expect(node.warnings).toEqual([]);
});

test('a client that never reads is closed once a pipeline needs its memory', async () => {
  const silent = await sendPipeline('silent', 31);
  await received(silent);
  const others = await Promise.all(['a', 'b', 'c'].map((key) => sendPipeline(key, 31)));
  const finished = Promise.all(['a', 'b', 'c'].map((key, i) => finish(key, others[i]!)));
  await passUntil(() => others.every(({ session }) => session.closed));
  await finished;
  expect(silent.session.closed).toBe(true);
  expect(node.warnings).toEqual([expect.stringMatching(STALL_WARNING)]);
});

test('a new pipeline does not wait for all clients that hang', async () => {
  const hung: SentPipeline[] = [];
  for (let i = 0; i < 16; i++) hung.push(await sendPipeline('hung', 12));
  // Any of them may get priority first, and then sends everything.
  const waiting = (): number => hung.filter(({ session }) => session.isOutOfRoom).length;
  await until(() => waiting() >= 12);
  const fresh = await sendPipeline('fresh', 12);
  const finished = finish('fresh', fresh);
  await passUntil(() => fresh.session.closed);
  await finished;
  expect(waiting()).toBeGreaterThan(4);
});

test.skipIf(!HAS_PROC)('a slow reader is closed only after it stops reading', async () => {
  const { socket, session } = await sendPipeline('slow', 128);
  await until(() => session.inputBytes >= LIMIT_BYTES / 2);
  // At this rate, the kernel takes no output from the server for minutes.
  for (let round = 0; round < 5; round++) {
    const before = await kernelBytesOf(session);
    await eventually('the client has acknowledged output', async () => {
      socket.read();
      return (await kernelBytesOf(session)) !== before;
    });
    await pass(40);
    expect(session.closed).toBe(false);
  }
  await passUntil(() => session.closed);
  expect(node.warnings).toEqual([expect.stringMatching(STALL_WARNING)]);
});
