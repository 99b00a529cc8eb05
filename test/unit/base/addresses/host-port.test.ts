// Splitting host:port, and the loopback check.

import { expect, it } from 'vitest';
import { isLoopback, splitHostPort } from '../../../../src/base/addresses/host-port.js';

it.each([
  ['mx.test:25', 'mx.test', '25'],
  ['mx.test', 'mx.test', null],
  [':6379', '', '6379'],
  ['[::1]:7000', '::1', '7000'],
  ['[::1]', '::1', null],
  ['/run/helios.sock:0', '/run/helios.sock', '0'],
])('splits %s', (text, host, port) => {
  expect(splitHostPort(text)).toMatchObject({ host, port });
});

it.each(['localhost', '127.0.0.1', '127.8.9.10', '::1', '::ffff:127.0.0.1'])(
  '%s is loopback',
  (host) => {
    expect(isLoopback(host)).toBe(true);
  },
);

it.each(['', '192.0.2.1', '::1:2', '::ffff:192.0.2.1', '127.mx.test', '127.0.0.1.mx.test'])(
  '"%s" is not loopback',
  (host) => {
    expect(isLoopback(host)).toBe(false);
  },
);
