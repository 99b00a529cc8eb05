// TLS with a pre-shared key, over real sockets.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { type Connection, tcp } from '../../../src/platform/network/net.js';
import { systemPskTls } from '../../../src/store/platform/connections/psk-tls.js';
import { certificate } from '../../harness/certificates.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const HOST = '127.0.0.1';

async function listen(keys: string[], accept: (connection: Connection) => void): Promise<number> {
  const listener = await tcp.listen({ host: HOST, port: 0, halfOpen: true }, (plain) =>
    accept(systemPskTls.accept(plain, keys)),
  );
  onTestFinished(() => listener.close());
  return listener.port;
}

function dial(port: number, key: string): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const plain = tcp.connect({ host: HOST, port }, () => {
      const secure = systemPskTls.connect(plain, key, () => resolve(secure));
      secure.onClose((error) => reject(error ?? new Error('closed')));
      onTestFinished(() => secure.destroy());
    });
  });
}

it('carries more data than the buffers hold, with backpressure, and closes both ends', async () => {
  const data = randomBytes(16 * 2 ** 20);
  const received: Buffer[] = [];
  const accepted = Promise.withResolvers<Connection>();
  const closed = Promise.withResolvers<unknown>();
  const port = await listen(['other', 'key'], (connection) => {
    connection.onData((chunk) => received.push(chunk));
    connection.onClose(closed.resolve);
    accepted.resolve(connection);
  });
  const [client, server] = await Promise.all([dial(port, 'key'), accepted.promise]);
  client.write('a');
  await eventually('the first byte', async () => received.length > 0);
  expect(client.binding).toMatch(/^[\da-f]{64}$/);
  expect(server.binding).toBe(client.binding);
  server.pause();
  expect(client.write(data)).toBe(false);
  expect(client.pendingBytes).toBeGreaterThan(0);
  server.resume();
  client.end();
  await closed.promise;
  expect(Buffer.concat(received).subarray(1).equals(data)).toBe(true);
});

it('gives each connection its own binding', async () => {
  const port = await listen(['key'], (connection) => connection.onData(() => {}));
  const [first, second] = await Promise.all([dial(port, 'key'), dial(port, 'key')]);
  expect(first.binding).not.toBe(second.binding);
});

it('refuses a wrong key', async () => {
  await expect(dial(await listen(['key'], () => {}), 'wrong')).rejects.toThrow();
});

it('refuses a peer that has a certificate instead of the key', async () => {
  const { cert, key } = certificate(temporaryDirectory(), 'localhost');
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) });
  await once(server.listen(0, HOST), 'listening');
  onTestFinished(() => void server.close());
  await expect(dial((server.address() as AddressInfo).port, 'key')).rejects.toThrow('certificate');
});
