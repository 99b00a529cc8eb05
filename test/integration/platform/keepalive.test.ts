// The kernel probes accepted connections after the delay that the listener asks for.

import { existsSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { type Connection, tcp } from '../../../src/platform/network/net.js';
import { until } from '../../harness/waiting.js';

const SOCKET_TABLE = '/proc/net/tcp';
const ESTABLISHED = '01';
const KEEPALIVE_TIMER = '02';
const TICKS_PER_HOUR = 100 * 3600;

/** The hours until the first probe on the connection that `port` has accepted; null for never. */
function hoursUntilProbe(port: number): number | null {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const rows = readFileSync(SOCKET_TABLE, 'latin1').trim().split('\n');
  const row = rows
    .map((line) => line.trim().split(/ +/))
    .find(([, local, , state]) => local!.endsWith(suffix) && state === ESTABLISHED)!;
  const [timer, ticks] = row[5]!.split(':');
  if (timer !== KEEPALIVE_TIMER) return null;
  return Math.round(Number.parseInt(ticks!, 16) / TICKS_PER_HOUR);
}

it.skipIf(!existsSync(SOCKET_TABLE)).each([
  { seconds: 5 * 3600, hours: 5 },
  { seconds: 0, hours: null },
])('applies a keepalive delay of $seconds s', async ({ seconds, hours }) => {
  const accepted: Connection[] = [];
  const at = { host: '127.0.0.1', port: 0, keepAliveSeconds: () => seconds };
  const listener = await tcp.listen(at, (connection) => accepted.push(connection));
  const client = connect(listener.port, '127.0.0.1');
  onTestFinished(async () => {
    for (const connection of [client, ...accepted]) connection.destroy();
    await listener.close();
  });
  await until(() => accepted.length > 0);
  expect(hoursUntilProbe(listener.port)).toBe(hours);
});
