// The TLS listener for other members, on real sockets.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls, Server as TlsServer } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemKeys } from '../../../src/store/platform/members/member-keys.js';
import { TlsMemberNet } from '../../../src/store/platform/members/member-net.js';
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

it('skips the handshakes of connections that timed out while the process was blocked', async () => {
  const events = vi.spyOn(TlsServer.prototype, 'emit');
  onTestFinished(() => events.mockRestore());
  const net = new TlsMemberNet({ key: systemKeys.create(), authorities: '' });
  let accepted = 0;
  const listener = await net.listen({ host: '127.0.0.1', port: 0, failed() {} }, (connection) => {
    accepted += 1;
    connection.destroy();
  });
  onTestFinished(() => listener.close());
  const dialAndGiveUp = `for (let i = 0; i < 20; i++) {
    const socket = tls.connect(${listener.port}, '127.0.0.1');
    socket.on('connect', () => setTimeout(() => socket.destroy(), 50));
    socket.on('close', () => process.stdout.write('.'));
  }`;
  expect(execFileSync(process.execPath, ['-e', dialAndGiveUp])).toHaveLength(20);

  const live = net.connect(listener, () => {});
  await until(() => accepted === 1);
  live.destroy();
  expect(events.mock.calls.filter(([name]) => String(name) === 'connection')).toHaveLength(1);
});
