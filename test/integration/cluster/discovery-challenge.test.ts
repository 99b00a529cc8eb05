// The discovery challenge on loopback. The node has a secret, but multicast is off.

import { X509Certificate } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  ChallengeFailedError,
  challengeNode,
  challengingConnector,
  dial,
} from '../../../src/client/connection/challenge.js';
import { clientProofs, tlsKeyOf } from '../../../src/platform/crypto/discovery-proof.js';
import { listenOn } from '../../../src/platform/network/net.js';
import { certificate } from '../../harness/certificates.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, until } from '../../harness/waiting.js';

const OLD = 'the-old-discovery-secret';
const NEW = 'the-new-discovery-secret';
const PASSWORD = 'store-password';
const host = '127.0.0.1';
const directory = temporaryDirectory();
const own = certificate(directory, 'node');
const other = certificate(directory, 'other');
let node: Daemon;
let tlsPort: number;

beforeAll(async () => {
  tlsPort = await freePort();
  node = await startAlone(join(directory, 'data'), [
    `-discovery-secret=${OLD},${NEW}`,
    `-requirepass=${PASSWORD}`,
    `-tls-port=${tlsPort}`,
    `-tls-cert-file=${own.cert}`,
    `-tls-key-file=${own.key}`,
    '-tls-auth-clients=no',
  ]);
});
afterAll(async () => {
  await node.kill();
  rmSync(directory, { recursive: true });
});

function clientAt(port: number, options: object = {}): Redis {
  const Connector = challengingConnector(() => [NEW]);
  const client = new Redis({ host, port, password: PASSWORD, Connector, ...options });
  onTestFinished(() => client.disconnect());
  return client.on('error', () => {});
}

it('accepts either secret during a rotation, and no other', async () => {
  for (const secrets of [[OLD], ['another', NEW]]) {
    const socket = dial({ host, port: node.port }, null);
    expect(await challengeNode(socket, secrets)).toMatchObject({
      name: 'helios',
      nodeId: 'node-1',
    });
    socket.destroy();
  }
  await expect(challengeNode(dial({ host, port: node.port }, null), ['another'])).rejects.toThrow(
    'secrets differ',
  );
});

it.each<[string, (socket: Socket) => void]>([
  ['says OK', (socket) => socket.on('data', () => socket.write('+OK\r\n'))],
  ['sends no line end', (socket) => socket.on('data', () => socket.write('x'.repeat(20_000)))],
  ['forwards to the real node', (socket) => socket.pipe(connect(node.port, host)).pipe(socket)],
])('sends no password after a reconnect to a server that %s', async (_, serve) => {
  const received: string[] = [];
  const server = createServer((socket) => {
    serve(socket.on('data', (chunk) => received.push(String(chunk))).on('error', () => {}));
  });
  const { port } = await listenOn(server, { host, port: 0 });
  const client = clientAt(node.port);
  expect(await client.ping()).toBe('PONG');
  client.options.port = port;
  client.disconnect(true);
  await until(() => received.length >= 2);
  for (const text of received) expect(text).toMatch(/^HELLO 2 CHALLENGE \w+ \w+\r\n$/);
  expect(received[0]).not.toBe(received[1]);
  client.options.port = node.port;
  await eventually('the client is back', async () => (await client.ping()) === 'PONG');
  server.close();
});

it('refuses a node that is not in the discovered cluster', async () => {
  const client = clientAt(node.port, {
    Connector: challengingConnector(
      () => [NEW],
      () => 'another',
    ),
  });
  const error = await new Promise((resolve) => client.once('error', resolve));
  expect(String(error)).toContain('not a member of the discovered cluster');
});

it('a node that is at maxclients is not reported as having a different cluster secret', async () => {
  const failure = (secret: string): Promise<unknown> =>
    challengeNode(dial({ host, port: node.port }, null), [secret]).catch((error: unknown) => error);
  expect(await failure('another')).toBeInstanceOf(ChallengeFailedError);
  const client = clientAt(node.port);
  await client.config('SET', 'maxclients', 1);
  const full = await failure(NEW);
  await client.config('SET', 'maxclients', 100);
  expect(full).toBeInstanceOf(Error);
  expect(full).not.toBeInstanceOf(ChallengeFailedError);
});

it('verifies the certificate chain', async () => {
  const socket = dial({ host, port: tlsPort }, { ca: readFileSync(other.cert) });
  await expect(challengeNode(socket, [NEW])).rejects.toThrow(/certificate/);
});

it('a node accepts a proof of the cluster secret only if it was made for its current TLS key', async () => {
  const client = clientAt(tlsPort, { tls: { ca: readFileSync(own.cert) } });
  const tlsKey = tlsKeyOf(new X509Certificate(readFileSync(other.cert)));
  const proof = clientProofs([NEW], { nonce: 'n', address: `${host}:${tlsPort}`, tlsKey });
  const challenge = (): Promise<unknown> => client.call('hello', 2, 'challenge', 'n', proof);
  await expect(challenge()).rejects.toThrow('secrets differ');
  await client.call('config', 'set', 'tls-cert-file', other.cert, 'tls-key-file', other.key);
  expect(await challenge()).toMatch(/^\w{64} /);
});
