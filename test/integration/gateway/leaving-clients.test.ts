// A client that leaves at any step of an HTTP request or a gRPC call leaves nothing behind.

import { createHook } from 'node:async_hooks';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect } from 'node:http2';
import { join } from 'node:path';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { pauseClients } from '../../../src/store/server/commands/pause.js';
import { PROTO_FOLDER } from '../../harness/grpc-client.js';
import { NAME, requestText, sendAndLeave } from '../../harness/leaving-client.js';
import { sleep } from '../../harness/waiting.js';
import { ALL_ROUTES, startGateway, type TestGateway } from './test-gateway.js';

/** Each step is repeated, so that a leak exceeds what the node opens once and then keeps. */
const REPEATS = 3;
/** The node opens these store clients on demand, and all requests share them. */
const SHARED_CLIENTS_MAX = 6;
const STAY_MS = 20;
const ROUTES_AT_ONCE = 16;
const LONG_POLL = requestText(ALL_ROUTES.find(({ path }) => path.endsWith('/lease'))!).replace(
  NAME,
  'idle',
);

let gateway: TestGateway;
let port: number;
const timers = new Set<number>();
const timerHook = createHook({
  init(id, type) {
    if (type === 'Timeout') timers.add(id);
  },
  destroy: (id) => void timers.delete(id),
});

beforeEach(async () => {
  gateway = await startGateway({ grpcAddr: ':0' });
  port = Number(new URL(gateway.url).port);
  timerHook.enable();
});
afterEach(async () => {
  timerHook.disable();
  timers.clear();
  await gateway.close();
});

function resources(): Record<string, number> {
  return {
    descriptors: readdirSync('/dev/fd').length,
    timers: timers.size,
    storeClients: Math.max(SHARED_CLIENTS_MAX, gateway.server.clients.size),
  };
}

/** Runs `leave` once for what the node creates on demand. A leak grows with each further run. */
async function expectNoGrowth(leave: () => Promise<unknown>): Promise<void> {
  const leaveAlsoInPause = async (): Promise<void> => {
    await leave();
    pauseClients(gateway.server, 600_000, 'all');
    await leave();
    gateway.server.gates.open('pause');
  };
  await leaveAlsoInPause();
  await sleep(10 * STAY_MS);
  const before = resources();
  for (let run = 0; run < REPEATS; run++) await leaveAlsoInPause();
  const grown = (): unknown[] =>
    Object.entries(resources()).filter(([name, count]) => count >= before[name]! + REPEATS);
  await expect.poll(grown, { timeout: 30_000 }).toEqual([]);
}

it('frees everything that an HTTP request has used, on every route', async () => {
  await expectNoGrowth(async () => {
    for (let at = 0; at < ALL_ROUTES.length; at += ROUTES_AT_ONCE) {
      const routes = ALL_ROUTES.slice(at, at + ROUTES_AT_ONCE);
      const requests = routes
        .map(requestText)
        .flatMap((text) => [
          sendAndLeave(port, text.slice(0, 20), STAY_MS),
          sendAndLeave(port, text.slice(0, -1), STAY_MS),
          sendAndLeave(port, text, 0),
          sendAndLeave(port, text, STAY_MS),
          sendAndLeave(port, LONG_POLL + text, STAY_MS),
        ]);
      await Promise.all(requests);
    }
  });
});

it('frees the event streams that were pipelined behind another request', async () => {
  const stream = requestText(ALL_ROUTES.find(({ path }) => path === '/v1/events')!);
  await sendAndLeave(port, LONG_POLL + stream.repeat(400), 10 * STAY_MS);
  const status = async (): Promise<number> => {
    const response = await fetch(`${gateway.url}/v1/events`);
    await response.body!.cancel();
    return response.status;
  };
  await expect.poll(status, { timeout: 10_000 }).toBe(200);
});

it('frees everything that a gRPC call has used, for every method', async () => {
  const files = ['queue.proto', 'health.proto'].map((file) => join(PROTO_FOLDER, file));
  const methods = Object.values(loadSync(files, { keepCase: true }))
    .filter((definition) => !('format' in definition))
    .flatMap((service) => Object.values(service as ServiceDefinition));
  const fields = { queue_name: NAME, job_id: NAME, lease_id: `1.i0.${NAME}`, payload: 'MQ==' };
  const call = async (path: string, bytes: Buffer, ms: number, how: string): Promise<void> => {
    const session = connect(`http://127.0.0.1:${gateway.grpcPort}`).on('error', () => {});
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    const stream = session.request(headers).on('error', () => {});
    await new Promise((resolve) => stream.write(bytes, resolve));
    if (ms > 0) await Promise.race([sleep(ms), once(stream, 'response')]);
    if (how === 'cancel') await new Promise<void>((resolve) => stream.resume().close(8, resolve));
    session.destroy();
  };
  expect(methods.length).toBeGreaterThanOrEqual(10);
  await expectNoGrowth(async () => {
    for (const { path, requestSerialize } of methods) {
      const message = requestSerialize(fields);
      const frame = Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]);
      const calls = ['cancel', 'disconnect'].flatMap((how) => [
        call(path, frame.subarray(0, -1), STAY_MS, how),
        call(path, frame, 0, how),
        call(path, frame, STAY_MS, how),
      ]);
      await Promise.all(calls);
    }
  });
});
