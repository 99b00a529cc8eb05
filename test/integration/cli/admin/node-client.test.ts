// A deployment waits for a node that is too busy to answer, and rolls back one that is down.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { CliError, UnreachableError } from '../../../../src/cli/admin/errors.js';
import { NodeClient } from '../../../../src/cli/admin/node-client.js';
import { isTimeout } from '../../../../src/cli/admin/session.js';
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
