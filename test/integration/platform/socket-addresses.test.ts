// The addresses of a connection, which CLIENT LIST shows and CLIENT KILL compares with its filters.

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { tcp } from '../../../src/platform/network/net.js';

it('gives an IPv4 client its plain address on a port that also serves IPv6', async () => {
  const accepted = Promise.withResolvers<readonly string[]>();
  const listener = await tcp.listen({ host: '', port: 0 }, (connection) => {
    accepted.resolve([connection.remote, connection.local]);
    connection.destroy();
  });
  onTestFinished(() => listener.close());
  const socket = connect(listener.port, '127.0.0.1');
  await once(socket, 'connect');
  const addresses = [socket.localPort, listener.port].map((port) => `127.0.0.1:${port}`);
  socket.destroy();
  expect(await accepted.promise).toEqual(addresses);
});
