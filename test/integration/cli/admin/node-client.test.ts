// A deployment waits for a node that is too busy to answer, and rolls back one that is down.

import { once } from 'node:events';
import { type AddressInfo, createServer, Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { CliError, UnreachableError } from '../../../../src/cli/frame/errors.js';
import { NodeClient } from '../../../../src/cli/frame/node-client.js';
import { isTimeout } from '../../../../src/cli/frame/session.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { freePort } from '../../../harness/ports.js';

async function failureAt(port: number, isTls: boolean, connectMs: number): Promise<unknown> {
  const access = { username: '', password: '', tls: isTls ? {} : null };
  const client = new NodeClient({ host: '127.0.0.1', port }, access, connectMs);
  const error = await client
    .connect()
    .then(() => client.ask(['PING'], connectMs))
    .catch((failure: unknown) => failure);
  client.close();
  expect(error).toBeInstanceOf(UnreachableError);
  return error;
}

it.each([false, true])('a silent node is a timeout (TLS: %s)', async (isTls) => {
  const server = createServer((socket) => socket.on('error', () => {}).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const error = await failureAt((server.address() as AddressInfo).port, isTls, 200);
  expect(isTimeout(error)).toBe(true);
  const cause = new AggregateError([new Error('another node'), error]);
  expect(isTimeout(new CliError('no node can be reached', { cause }))).toBe(true);
});

it.each([false, true])('a closed port is not a timeout (TLS: %s)', async (isTls) => {
  expect(isTimeout(await failureAt(await freePort(), isTls, 30_000))).toBe(false);
});

/** Accepts the handshake, and leaves the reply to GET to `onGet`. Timers run 100 times faster. */
async function clientOf(onGet: (socket: Socket) => void): Promise<NodeClient> {
  const server = createServer({ noDelay: true }, (socket) =>
    socket.on('data', (request) => {
      if (request.includes('GET')) onGet(socket);
      else socket.write('+OK\r\n'.repeat(String(request).match(/^\*/gm)!.length));
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const at = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const client = new NodeClient(at, { username: '', password: '', tls: null }, 30_000);
  await client.connect();
  const { after } = systemClock;
  const spy = vi.spyOn(systemClock, 'after').mockImplementation((ms, run) => after(ms / 100, run));
  onTestFinished(() => {
    spy.mockRestore();
    client.close();
    server.close();
  });
  return client;
}

it('waits for a reply that keeps arriving', async () => {
  const client = await clientOf(async (socket) => {
    for (const character of `$50\r\n${'x'.repeat(50)}\r\n`) {
      socket.write(character);
      await pause(15);
    }
  });
  expect(await client.askBytes(['GET', 'large'])).toHaveLength(50);
});

it('gives up on a reply that stops halfway', async () => {
  const client = await clientOf((socket) => socket.write('$50\r\nxx'));
  expect(isTimeout(await client.askBytes(['GET', 'large']).catch((error) => error))).toBe(true);
});

it('sends concurrent commands in one write', async () => {
  const client = await clientOf(() => {});
  const writev = vi.spyOn(Socket.prototype, '_writev');
  onTestFinished(() => writev.mockRestore());
  const replies = await Promise.all(Array.from({ length: 20 }, () => client.ask(['PING'])));
  expect(replies).toEqual(Array(20).fill('OK'));
  expect(writev.mock.calls.map(([chunks]) => chunks.length)).toEqual([20]);
});
