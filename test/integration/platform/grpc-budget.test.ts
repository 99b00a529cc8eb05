// A gRPC server handles only so many large messages at once.

import { Client, credentials, status } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { listenGrpc } from '../../../src/gateway/platform/grpc.js';
import { SMALL_BODY_BYTES } from '../../../src/platform/http/body-budget.js';
import { eventually } from '../../harness/waiting.js';

const LARGE = 200_000;
const MESSAGE_MAX = 256 * 1024;
const NAME = 'rivetq.QueueService';
const asIs = (bytes: Buffer): Buffer => bytes;

/** A server with room for two large messages, which answers Enqueue only after `gate` opens. */
async function startServer() {
  const gate = Promise.withResolvers<void>();
  const counts = { begun: 0, held: 0, mostHeld: 0 };
  const listener = await listenGrpc({ host: '127.0.0.1', port: 0, bodyBytesMax: 2 * MESSAGE_MAX }, [
    {
      file: 'gateway/grpc/queue.proto',
      name: NAME,
      messageMax: MESSAGE_MAX,
      async handle(method, call) {
        counts.begun += 1;
        await call.message(method === 'Enqueue' ? MESSAGE_MAX : SMALL_BODY_BYTES);
        if (method !== 'Enqueue') return {};
        counts.held += 1;
        counts.mostHeld = Math.max(counts.mostHeld, counts.held);
        await gate.promise;
        counts.held -= 1;
        return {};
      },
    },
  ]);
  const client = new Client(`127.0.0.1:${listener.port}`, credentials.createInsecure());
  onTestFinished(async () => {
    gate.resolve();
    client.close();
    await listener.close();
  });
  /** Without `bytes`, the message is never sent. */
  const call = (method: string, bytes?: number): Promise<status> =>
    new Promise((resolve) => {
      const stream = client.makeClientStreamRequest(`/${NAME}/${method}`, asIs, asIs, (error) =>
        resolve(error?.code ?? status.OK),
      );
      // Each pair of bytes sets the first field to an empty string.
      if (bytes !== undefined) stream.end(Buffer.alloc(bytes, '0a00', 'hex'));
    });
  const enqueue = (count: number, bytes?: number): Promise<status>[] =>
    Array.from({ length: count }, () => call('Enqueue', bytes));
  return { gate, counts, call, enqueue };
}

it('lets further large messages wait, but not other methods, and answers all', async () => {
  const { gate, counts, call, enqueue } = await startServer();
  const calls = enqueue(8, LARGE);
  await eventually('all calls have begun', () => counts.begun === 8 && counts.held >= 2);
  expect(await call('Lease', 2)).toBe(status.OK);
  gate.resolve();
  expect(await Promise.all(calls)).toEqual(Array(8).fill(status.OK));
  expect(counts.mostHeld).toBe(2);
});

it('handles small messages all at once', async () => {
  const { gate, counts, enqueue } = await startServer();
  const calls = enqueue(10, 100);
  await eventually('all calls are being handled', () => counts.held === 10);
  gate.resolve();
  expect(await Promise.all(calls)).toEqual(Array(10).fill(status.OK));
});

it('refuses calls beyond its backlog', async () => {
  const { gate, counts, enqueue } = await startServer();
  const calls = enqueue(40, LARGE);
  await eventually('all calls have begun', () => counts.begun === 40);
  gate.resolve();
  expect(new Set(await Promise.all(calls))).toEqual(new Set([status.OK, status.UNAVAILABLE]));
});

it('gives the room of stalled calls to a waiting one', async () => {
  const { gate, counts, call, enqueue } = await startServer();
  gate.resolve();
  const ended: status[] = [];
  for (const stalled of enqueue(3)) void stalled.then((code) => ended.push(code));
  await eventually('all calls have begun', () => counts.begun === 3);
  expect(await call('Enqueue', LARGE)).toBe(status.OK);
  // The third call is in nobody's way, so it keeps waiting for its message.
  expect(ended).toEqual([status.DEADLINE_EXCEEDED, status.DEADLINE_EXCEEDED]);
});
