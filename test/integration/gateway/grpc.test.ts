// The gRPC API over the real gateway, without a cluster.

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:http2';
import { credentials, status } from '@grpc/grpc-js';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { formatEndpoint } from '../../../src/config/endpoint.js';
import { InvalidValue } from '../../../src/config/problem.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { TlsPort } from '../../../src/store/platform/connections/tls-port.js';
import { grpcEndpointOf } from '../../../src/store/settings/grpc-address.js';
import { type Certificate, certificate } from '../../harness/certificates.js';
import { GrpcClient, type GrpcJob, SERVICE } from '../../harness/grpc-client.js';
import { configOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { PASSWORD, startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
let client: GrpcClient;

beforeAll(async () => {
  gateway = await startGateway({ grpcAddr: ':0' });
  client = new GrpcClient([gateway.grpcPort!]);
});
afterAll(async () => {
  // The client is still connected.
  await gateway.close();
  client.close();
});

async function lease(queue: string): Promise<GrpcJob> {
  return (await client.call('Lease', { queue_name: queue })).jobs[0]!;
}

function codeOf(call: Promise<unknown>): Promise<string | undefined> {
  return call.then(
    () => 'OK',
    ({ code }: { code: status }) => status[code],
  );
}

it('acknowledges a job once, and dead-letters a job after its last attempt', async () => {
  const queue = { queue_name: 'work' };
  await client.call('Enqueue', { ...queue, priority: 9 });
  await client.call('Enqueue', { ...queue, retry_policy: { max_retries: 1 } });
  await client.call('Enqueue', { ...queue, delay_ms: 3_600_000 });
  const { jobs } = await client.call('Lease', { ...queue, max_jobs: 5 });
  expect(await client.call('Stats', queue)).toEqual({ ready: 0, inflight: 2, dlq: 0 });
  const [first, second] = jobs.map(({ id, lease_id }) => ({ job_id: id, lease_id }));
  expect(await client.call('Ack', first!)).toEqual({ success: true });
  expect(await codeOf(client.call('Ack', first!))).toBe('FAILED_PRECONDITION');
  await client.call('Nack', { ...second, reason: 'broken' });
  expect(await client.call('Stats', queue)).toEqual({ ready: 0, inflight: 0, dlq: 1 });
  expect(await client.call('ListQueues', {})).toEqual({ queues: ['work'] });
});

it("uses RivetQ's field numbers", async () => {
  // Queue w, payload 1, header a=b, priority 7, no delay, 5 attempts, idempotency key k.
  const request = '0a0177 120131 1a060a0161120162 2007 2800 32020805 3a016b';
  const id = await client.raw('Enqueue', request);
  expect(await client.raw('Enqueue', request)).toBe(id);
  expect((await gateway.call('GET', '/v1/queues/w/jobs')).body).toMatchObject({
    jobs: [{ payload: 1, headers: { a: 'b' }, priority: 7, max_retries: 5 }],
  });
  expect(await client.raw('Stats', '0a0177')).toMatch(/^0801/);
  const job = `^0a.. ${id} 120177 1a0131 22060a0161120162 2807 (30..)? 3a`.replaceAll(' ', '');
  expect(await client.raw('Lease', '0a0177 1001 18e807')).toMatch(new RegExp(job));
});

it('returns every payload byte for byte', async () => {
  const space = fc.constantFrom('', '\n', '\r\n', '\ufeff', ' \t');
  const json = fc.tuple(space, fc.json(), space).map((parts) => parts.join(''));
  const payloads = fc.oneof(fc.uint8Array(), fc.string(), json).map((each) => Buffer.from(each));
  const roundTrip = fc.property(payloads, async (payload) => {
    await client.call('Enqueue', { queue_name: 'bytes', payload, headers: { a: 'ü' } });
    const job = await lease('bytes');
    expect([job.payload, job.headers]).toEqual([payload, { a: 'ü' }]);
  });
  const texts = ['', '{ "n": 12345678901234567890 }', '1,"priority":9'];
  const examples = texts.map((text): [Buffer<ArrayBuffer>] => [Buffer.from(text)]);
  await fc.assert(roundTrip, { seed: 1, numRuns: 40, examples });
});

it('leases only as many jobs as fit into the default message size of clients', async () => {
  const queue = { queue_name: 'large' };
  const payload = Buffer.from(JSON.stringify('x'.repeat(250_000)));
  for (let i = 0; i < 20; i++) await client.call('Enqueue', { ...queue, payload });
  const leases = await Promise.all(
    [1, 2].map(() => client.call('Lease', { ...queue, max_jobs: 100 })),
  );
  expect(leases.map(({ jobs }) => jobs.length)).toEqual(expect.arrayContaining([12, 8]));
  const { body } = await gateway.call('GET', '/v1/queues/large/stats');
  expect(body).toMatchObject({ ready: 0, inflight: 20, totals: { leased: 20 } });
});

it('exchanges JSON jobs with HTTP clients', async () => {
  await client.call('Enqueue', { queue_name: 'mixed', payload: Buffer.from('{"to":"ann"}\n') });
  const { body } = await gateway.call('POST', '/v1/queues/mixed/lease');
  expect(body).toMatchObject({ jobs: [{ payload: { to: 'ann' } }] });
  await gateway.call('POST', '/v1/queues/mixed/enqueue', '{"payload": [1e400]}');
  expect(String((await lease('mixed')).payload)).toBe('[1e400]');
});

it('enforces the rate limit, and says when to retry', async () => {
  const queue = { queue_name: 'limited' };
  const limit = { capacity: 1, refill_rate: 0.001 };
  await client.call('SetRateLimit', { ...queue, ...limit });
  expect(await client.call('GetRateLimit', queue)).toEqual({ ...limit, exists: true });
  await client.call('Enqueue', queue);
  const error = await client.call('Enqueue', queue).catch((thrown) => thrown);
  expect(error.code).toBe(status.RESOURCE_EXHAUSTED);
  expect(Number(error.metadata.get('retry-after'))).toBeGreaterThan(0);
});

it.each([
  ['no queue name', 'Enqueue', { queue_name: '' }, 'INVALID_ARGUMENT'],
  ['a long queue name', 'Stats', { queue_name: '😀'.repeat(9000) }, 'INVALID_ARGUMENT'],
  ['priority 10', 'Enqueue', { priority: 10 }, 'INVALID_ARGUMENT'],
  ['a negative delay', 'Enqueue', { delay_ms: -1 }, 'INVALID_ARGUMENT'],
  [
    'a reserved header',
    'Enqueue',
    { headers: { 'helios-payload-encoding': 'x' } },
    'INVALID_ARGUMENT',
  ],
  ['a huge job', 'Enqueue', { payload: Buffer.alloc(600_000) }, 'RESOURCE_EXHAUSTED'],
  ['a huge reason', 'Nack', { reason: 'x'.repeat(70_000) }, 'RESOURCE_EXHAUSTED'],
  ['too many jobs', 'Lease', { max_jobs: 1001 }, 'INVALID_ARGUMENT'],
  ['NaN', 'SetRateLimit', { capacity: Number.NaN, refill_rate: 1 }, 'INVALID_ARGUMENT'],
])('refuses %s', async (_, method, fields, code) => {
  expect(await codeOf(client.call(method, { queue_name: 'q', ...fields }))).toBe(code);
});

it('refuses a truncated message', async () => {
  expect(await codeOf(client.raw('Enqueue', '0a0171 1209'))).toBe('INVALID_ARGUMENT');
});

it('applies ACL rules to passwords and tokens', async () => {
  const { authorization: basic } = gateway.user('ann', '+@all', '~helios:jobs:{own}:*');
  const login = { username: 'ann', password: PASSWORD };
  const { token } = (await gateway.call('POST', '/api/v1/auth/login', login)).body;
  for (const header of [basic, `Bearer ${token}`]) {
    await client.call('Enqueue', { queue_name: 'own' }, header);
    const denied = client.call('Lease', { queue_name: 'work' }, header);
    expect(await codeOf(denied)).toBe('PERMISSION_DENIED');
    expect(await client.call('ListQueues', {}, header)).toEqual({ queues: ['own'] });
  }
});

it('refuses wrong credentials before it reads the message', async () => {
  const session = connect(`http://127.0.0.1:${gateway.grpcPort}`);
  onTestFinished(() => session.destroy());
  const stream = session.request({
    ':method': 'POST',
    ':path': `/${SERVICE}/Enqueue`,
    'content-type': 'application/grpc',
    authorization: 'Bearer wrong',
  });
  const [headers] = await once(stream, 'response');
  expect(Number(headers['grpc-status'])).toBe(status.UNAUTHENTICATED);
});

it('uses the TLS settings of HTTP, including client certificates and reloads', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const first = certificate(directory, 'first');
  const second = certificate(directory, 'second');
  const tls = new TlsPort();
  tls.use({ ...first, ca: '', clientCertificates: 'no' });
  const secure = await startGateway({ grpcAddr: ':0', tls });
  onTestFinished(() => secure.close());
  const attempt = (ca?: Certificate, own?: Certificate): Promise<string | undefined> => {
    const [root, key, cert] = [ca?.cert, own?.key, own?.cert].map((file) =>
      file ? readFileSync(file) : null,
    );
    const other = new GrpcClient([secure.grpcPort!], ca && credentials.createSsl(root, key, cert));
    return codeOf(other.call('ListQueues', {})).finally(() => other.close());
  };
  expect(await attempt(first)).toBe('OK');
  expect(await attempt()).toBe('UNAVAILABLE');
  tls.use({ ...second, ca: first.cert, clientCertificates: 'yes' });
  expect(await attempt(second, first)).toBe('OK');
  expect(await attempt(second)).toBe('UNAVAILABLE');
});

it('warns, and still serves HTTP, if the port is in use', async () => {
  const warn = vi.fn();
  const logger = { ...silentLogger, warn };
  const other = await startGateway({ grpcAddr: `:${gateway.grpcPort}`, logger });
  onTestFinished(() => other.close());
  expect(warn).toHaveBeenCalledWith('gRPC is off', {
    reason: expect.stringContaining('uses this port'),
  });
  expect((await other.call('GET', '/v1/queues/')).status).toBe(200);
});

it.each([
  [':8080', ':9090', ':9090'],
  [':8080', '192.0.2.1:9090', '192.0.2.1:9090'],
  ['127.0.0.1:8080', ':9090', '127.0.0.1:9090'],
  ['127.0.0.1:8080', '0.0.0.0:9090', '127.0.0.1:9090'],
  ['0.0.0.0:8080', '[::]:9090', '0.0.0.0:9090'],
  ['192.0.2.1:8080', '127.0.0.1:9090', '127.0.0.1:9090'],
  ['127.0.0.1:8080', '192.0.2.1:9090', 'warning'],
  ['off', ':9090', 'warning'],
  [':8080', 'not an address', 'warning'],
  [':8080', 'off', null],
])('with HTTP on %s, grpc_addr %s gives %s', (http, grpc, expected) => {
  const config = configOf(`-gateway-listen=${http}`, `--grpc-addr=${grpc}`);
  const at = grpcEndpointOf(config);
  expect(at instanceof InvalidValue ? 'warning' : at && formatEndpoint(at)).toBe(expected);
  expect(config.notes.join().includes('gRPC is off')).toBe(expected === 'warning');
});

it('refuses a payload with more JSON values than a job can hold, without parsing it', async () => {
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  const text = '['.repeat(200_000) + ']'.repeat(200_000);
  const call = client.call('Enqueue', { queue_name: 'deep', payload: Buffer.from(text) });
  expect(await codeOf(call)).toBe('INVALID_ARGUMENT');
  expect(parse.mock.calls.some(([parsed]) => parsed === text)).toBe(false);
});
