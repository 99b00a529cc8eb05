// The standard gRPC health service. Messages are written in hex, to check the wire format too.

import { once } from 'node:events';
import { connect } from 'node:http2';
import { Client, credentials, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ErrorReply } from '../../../src/store/resp/reply.js';
import { eventually } from '../../harness/waiting.js';
import { startGateway, type TestGateway } from './test-gateway.js';

const CHECK = '/grpc.health.v1.Health/Check';
const WATCH = '/grpc.health.v1.Health/Watch';
const SERVING = '0801';
const NOT_SERVING = '0802';
const SERVICE_UNKNOWN = '0803';

let gateway: TestGateway;
let client: Client;

beforeEach(async () => {
  gateway = await startGateway({ grpcAddr: ':0' });
  gateway.group.machine.users.set('default', ['resetpass'], Date.now());
  client = new Client(`ipv4:127.0.0.1:${gateway.grpcPort}`, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
  });
});
afterEach(async () => {
  client.close();
  await gateway.close();
});

const encode = (service: string): Buffer =>
  Buffer.from([0x0a, service.length, ...Buffer.from(service)]);
const decode = (bytes: Buffer): string => bytes.toString('hex');

function check(service: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    client.makeUnaryRequest(CHECK, encode, decode, service, (error, reply) =>
      resolve(error ? status[error.code] : reply),
    );
  });
}

/** Collects the messages of the stream, and its error code if it fails. */
async function watch(service: string): Promise<readonly string[]> {
  const seen: string[] = [];
  client
    .makeServerStreamRequest(WATCH, encode, decode, service)
    .on('data', (reply: string) => seen.push(reply))
    .on('error', ({ code }: { code: status }) => seen.push(status[code]));
  await eventually('the stream responds', () => seen.length > 0);
  return seen;
}

it('reports readiness and liveness without credentials', async () => {
  const checkAll = () => Promise.all(['', 'rivetq.QueueService', 'liveness', 'other'].map(check));
  expect(await checkAll()).toEqual([SERVING, SERVING, SERVING, 'NOT_FOUND']);
  gateway.group.refused = new ErrorReply('CLUSTERDOWN no leader');
  expect(await checkAll()).toEqual([NOT_SERVING, NOT_SERVING, SERVING, 'NOT_FOUND']);
});

it('streams status changes, and NOT_SERVING on shutdown', async () => {
  gateway.group.refused = new ErrorReply('CLUSTERDOWN no leader');
  const seen = await watch('');
  gateway.group.refused = null;
  await eventually('the node is ready', () => seen.length === 2);
  await gateway.close();
  await eventually('the shutdown is reported', () => seen.length === 3);
  expect(seen).toEqual([NOT_SERVING, SERVING, NOT_SERVING]);
});

it('limits the watches of a connection', async () => {
  for (let i = 0; i < 4; i++) expect(await watch('other')).toEqual([SERVICE_UNKNOWN]);
  expect(await watch('')).toEqual(['RESOURCE_EXHAUSTED']);
});

it('drops the oldest incomplete requests, and still answers probes', async () => {
  const sessions = [1, 2].map(() => connect(`http://127.0.0.1:${gateway.grpcPort}`));
  const responses = sessions.flatMap((session) => {
    const headers = { ':method': 'POST', ':path': CHECK, 'content-type': 'application/grpc' };
    return Array.from({ length: 65 }, () => once(session.request(headers), 'response'));
  });
  const [headers] = await Promise.race(responses);
  expect(Number(headers['grpc-status'])).toBe(status.RESOURCE_EXHAUSTED);
  expect(await check('')).toBe(SERVING);
  for (const session of sessions) session.destroy();
});
