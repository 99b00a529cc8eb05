// A request that changes something is refused unless the node understands all of it.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { GrpcClient } from '../../harness/grpc-client.js';
import { ALL_ROUTES, startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
let grpc: GrpcClient;

beforeAll(async () => {
  gateway = await startGateway({ grpcAddr: ':0' });
  grpc = new GrpcClient([gateway.grpcPort!]);
});
afterAll(async () => {
  grpc.close();
  await gateway.close();
});

async function errorOf(method: string, path: string, body?: object): Promise<unknown> {
  const answer = await gateway.call(method, path, body);
  expect(answer.status, `${method} ${path}`).toBe(400);
  return answer.body.error;
}

const readyIn = async (queue: string): Promise<unknown> =>
  (await gateway.call('GET', `/v1/queues/${queue}/stats`)).body.ready;

describe('over HTTP', () => {
  it('every changing route refuses an unknown field in the body or in the query', async () => {
    const changing = ALL_ROUTES.filter(({ method }) => method !== 'GET');
    expect(changing.length).toBeGreaterThan(40);
    for (const { method, path: pattern } of changing) {
      const path = pattern.replace(/\{\w+\}/g, 'x');
      expect(await errorOf(method, path, { spare_these: [1] })).toMatch(/^unknown fields: spare_/);
      expect(await errorOf(method, `${path}?spare_these=1`)).toMatch(/^unknown fields: spare_/);
    }
  });

  it('names each field, also in a batch, and suggests the right one', async () => {
    const jobs = [{ payload: 1 }, { payload: 1, priorty: 9, other: 1 }];
    expect(await errorOf('POST', '/v1/queues/typo/enqueue_batch', { jobs })).toContain(
      'jobs[1].priorty (did you mean "priority"?), jobs[1].other',
    );
    expect(await errorOf('PUT', '/api/v1/kv/a?ttl=5', { value: 'x' })).toContain(
      'ttl (not in the body)',
    );
    expect(await readyIn('typo')).toBe(0);
  });

  it('refuses a field with two values, and keeps the jobs', async () => {
    await gateway.call('POST', '/v1/queues/kept/enqueue', { payload: 1 });
    const errors = [
      await errorOf('DELETE', '/v1/queues/kept?only_empty=true&only_empty=false'),
      await errorOf('DELETE', '/v1/queues/kept?only_empty=true', { only_empty: 'false' }),
      await errorOf('POST', '/v1/queues/kept/delete', { queue: 'other', place: 'ready' }),
    ];
    expect(errors).toEqual(errors.map(() => expect.stringContaining('has two different values')));
    expect(await readyIn('kept')).toBe(1);
  });

  it('accepts any names in payloads and headers, and a field that repeats the path', async () => {
    const job = { queue: 'free', payload: { priorty: 1 }, headers: { any: 'x' } };
    expect((await gateway.call('POST', '/v1/queues/free/enqueue', job)).status).toBe(200);
  });

  it('only reports an unknown parameter of a read', async () => {
    const { status, headers } = await gateway.call('GET', '/v1/queues/a/jobs?limt=1&%C3%A9%0A=1');
    expect([status, headers.get('helios-ignored')]).toEqual([
      200,
      'limt (did you mean "limit"?), ??',
    ]);
  });
});

describe('over gRPC', () => {
  const QUEUE_G = '0a0167';
  const FIELD_20 = 'a00101';

  it.each(['Enqueue', 'Lease', 'Ack', 'Nack', 'SetRateLimit'])(
    '%s refuses an unknown field',
    async (method) => {
      await expect(grpc.raw(method, QUEUE_G + FIELD_20)).rejects.toThrow(
        `INVALID_ARGUMENT: field 20 of ${method}Request is unknown`,
      );
    },
  );

  it('refuses one in a nested message, but not in a payload or in a read', async () => {
    await expect(grpc.raw('Enqueue', `${QUEUE_G} 3203${FIELD_20}`)).rejects.toThrow(
      'field 20 of RetryPolicy is unknown',
    );
    await grpc.raw('Enqueue', `${QUEUE_G} 1203${FIELD_20}`);
    expect(await grpc.raw('Stats', QUEUE_G + FIELD_20)).toMatch(/^0801/);
  });
});
