// The proxy's side of a client's connection, over a real socket.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { ClientConnection } from '../../../../src/mail/proxy/client-connection.js';
import { replyOf } from '../../../../src/mail/proxy/reply.js';
import { systemClock } from '../../../../src/platform/time/clock.js';

it('disconnects a client that reads no replies', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as { port: number }).port, '127.0.0.1');
  const [accepted] = (await once(server, 'connection')) as [Socket];
  const connection = new ClientConnection(accepted, systemClock, 100, () => undefined);
  const long = replyOf(250, 'x'.repeat(1024 * 1024));
  const sendForever = async (): Promise<void> => {
    for (;;) await connection.send(long);
  };
  await expect(sendForever()).rejects.toThrow('4.4.2 Idle timeout exceeded');
  expect(accepted.writableLength).toBeLessThan(2 * 1024 * 1024);
  accepted.destroy();
  client.destroy();
  server.close();
});
