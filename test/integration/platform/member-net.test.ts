// The TLS listener for other members, on real sockets.

import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, it } from 'vitest';
import { systemKeys } from '../../../src/platform/member-keys.js';
import { TlsMemberNet } from '../../../src/platform/member-net.js';
import { until } from '../../harness/waiting.js';

it('closing the listener aborts pending handshakes, which would block the shutdown', async () => {
  const key = systemKeys.create();
  const net = new TlsMemberNet({ key, authorities: '' });
  let accepted = 0;
  const listener = await net.listen({ host: '127.0.0.1', port: 0, failed() {} }, (connection) => {
    accepted += 1;
    connection.destroy();
  });
  const socket = connect(listener.port, listener.host).on('error', () => {});
  await once(socket, 'connect');
  // Connections are accepted in order, so the first one is now waiting for its handshake.
  const second = net.connect(listener, () => {});
  await until(() => accepted === 1);
  second.destroy();

  const closed = listener.close();
  const late = connectTls({ socket, key, cert: key, rejectUnauthorized: false });
  late.on('error', () => {}).resume();
  await closed;
  late.destroy();
  expect(accepted).toBe(1);
});
