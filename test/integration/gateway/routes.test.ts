// HTTP routes and their error responses.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DataClient } from '../../../src/gateway/data-client.js';
import { ErrorReply } from '../../../src/store/resp/reply.js';
import { startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
beforeAll(async () => {
  gateway = await startGateway();
});
afterAll(() => gateway.close());

describe('/api/v1/kv/{key}', () => {
  const at = '/api/v1/kv/a%2Fb%20%C3%A9';

  it('sets, gets and deletes a UTF-8 value in the Redis keyspace', async () => {
    expect((await gateway.call('PUT', at, { value: 'é\n', ttl: 100 })).status).toBe(200);
    const { body } = await gateway.call('GET', at);
    expect(body).toEqual({ key: 'a/b é', value: 'é\n', ttl: expect.any(Number) });
    const [database] = gateway.group.machine.keyspace.databases;
    expect(database!.has(Buffer.from('a/b é').latin1Slice(), gateway.group.machine.time)).toBe(
      true,
    );
    expect((await gateway.call('DELETE', at)).status).toBe(200);
    expect((await gateway.call('DELETE', at)).status).toBe(404);
  });

  it('round-trips binary values as base64', async () => {
    const base64 = Buffer.from([0, 255, 128]).toString('base64');
    await gateway.call('POST', at, { base64 });
    expect((await gateway.call('GET', at)).body).toEqual({ key: 'a/b é', base64 });
  });
});

it('lists internal connections in the standard CLIENT LIST format', async () => {
  await gateway.call('POST', '/v1/queues/any/enqueue', { payload: 1 });
  const user = gateway.group.machine.users.default;
  const client = new DataClient(gateway.server, '127.0.0.1:1', { user, givenHash: '' });
  const list = String(await client.call('client', 'list'));
  client.disconnect();
  expect(list).toContain(' user=(superuser) ');
  expect(
    list
      .trim()
      .split(/[ \n]/)
      .filter((word) => !word.includes('=')),
  ).toEqual([]);
});

describe('mail nodes', () => {
  const register = (id: string, leaseMs: number, facts: object | null, more = ''): void => {
    const record = `${Date.now() + leaseMs} active start-1 ${JSON.stringify(facts)}`;
    gateway.group.foreign('HSET', `helios:mail:${more}{cluster}:nodes`, id, record);
    gateway.group.applyNext();
  };
  beforeAll(() => {
    register('mx1', 60_000, { refused: { ip: 3, logins: 1 } });
    register('mx2', 60_000, { refused: { ip: 4, user: 'many' } });
    register('mx3', -1, { refused: { ip: 100 } });
    register('foreign', 60_000, null);
    register('mx1', 60_000, { refused: { ip: 5 } }, 'policy:');
  });

  it('are listed if they have registered', async () => {
    const { body } = await gateway.call('GET', '/v1/mail/nodes');
    const nodes = body.nodes as readonly object[];
    expect(nodes).toHaveLength(3);
    expect(nodes[0]).toEqual({ node_id: 'mx1', state: 'active', refused: { ip: 3, logins: 1 } });
  });

  it('can be asked to enter and exit maintenance mode', async () => {
    const wanted = (): unknown => {
      const { keyspace, time } = gateway.group.machine;
      const nodes = keyspace.databases[0]!.peek('helios:mail:{cluster}:wanted', time);
      return typeof nodes === 'object' && nodes.type === 'hash' ? nodes.get('mx1') : undefined;
    };
    const path = '/v1/mail/nodes/mx1/maintenance';
    const { body } = await gateway.call('POST', `${path}/enter`, {});
    expect(body).toEqual({ node_id: 'mx1', state: 'active', wanted: 'maintenance' });
    expect(wanted()).toBe('maintenance');
    expect((await gateway.call('POST', `${path}/exit`, {})).status).toBe(200);
    expect(wanted()).toBeUndefined();
    const unknown = await gateway.call('POST', '/v1/mail/nodes/mx9/maintenance/enter', {});
    expect(unknown.status).toBe(404);
  });

  it('report rate-limit refusals, along with policy servers and job queues', async () => {
    const at = '/v1/queues/limited';
    await gateway.call('POST', `${at}/rate_limit`, { capacity: 1, refill_rate: 0.001 });
    const jobs = [{ payload: 1 }, { payload: 2 }, { payload: 3 }];
    await gateway.call('POST', `${at}/enqueue_batch`, { jobs });
    expect((await gateway.call('GET', '/v1/limits')).body).toEqual({
      minutes: 10,
      limits: [
        { of: 'mail', name: 'ip', refused: 7 },
        { of: 'postfix', name: 'ip', refused: 5 },
        { of: 'jobs', name: 'limited', refused: 2 },
        { of: 'mail', name: 'logins', refused: 1 },
      ],
    });
  });
});

describe('a failed request', () => {
  it.each([
    [404, 'GET', '/nothing', undefined, '/nothing not found'],
    [405, 'PUT', '/healthz', {}, 'expected GET'],
    [400, 'PUT', '/api/v1/kv/%zz', {}, 'percent-encoding'],
    [400, 'PUT', '/api/v1/kv/a', '{"value"', 'not JSON'],
    [400, 'PUT', '/api/v1/kv/a', [], 'not a JSON object'],
    [400, 'PUT', '/api/v1/kv/a', { value: 1 }, 'value: expected text'],
    [400, 'PUT', '/api/v1/kv/a', { value: 'x', ttl: -1 }, 'ttl: expected more than 0'],
    [400, 'PUT', '/api/v1/kv/a', {}, 'expected either value or base64'],
    [413, 'PUT', '/api/v1/kv/a', 'x'.repeat(1024 * 1024 + 1), 'too large'],
  ])('gets %i: %s %s', async (status, method, path, body, text) => {
    const answer = await gateway.call(method, path, body);
    expect(answer.status).toBe(status);
    expect(answer.body.error).toContain(text);
  });

  it('gets the HTTP status that matches the store error', async () => {
    gateway.group.foreign('RPUSH', 'list', 'a');
    gateway.group.applyNext();
    expect((await gateway.call('GET', '/api/v1/kv/list')).status).toBe(409);
    gateway.group.refused = new ErrorReply('CLUSTERDOWN no leader');
    const { status, body, headers } = await gateway.call('PUT', '/api/v1/kv/a', { value: 'x' });
    gateway.group.refused = null;
    expect({ status, body }).toEqual({ status: 503, body: { error: 'CLUSTERDOWN no leader' } });
    expect(headers.get('retry-after')).toBe('1');
  });
});

describe('/openapi.json', () => {
  it('describes each route with its fields', async () => {
    const { body } = await gateway.call('GET', '/openapi.json');
    const paths = body.paths as Record<string, Record<string, Record<string, unknown>>>;
    expect(paths['/healthz']?.get?.security).toEqual([]);
    expect(paths['/api/v1/kv/{key}']?.put).toMatchObject({
      parameters: [{ name: 'key', in: 'path', required: true }],
      requestBody: {
        content: { 'application/json': { schema: { properties: { ttl: { type: 'integer' } } } } },
      },
    });
    expect(paths['/api/v1/kv/{key}']?.get).toMatchObject({
      responses: { 200: { headers: { 'helios-ignored': { schema: { type: 'string' } } } } },
    });
  });
});
