// Notifications for clients that have sent CLIENT MAINT_NOTIFICATIONS ON.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { MaintenanceNotifications } from '../../../../../src/store/server/pubsub/maintenance-notifications.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { settingsOf } from '../../../../harness/settings.js';
import { LEADER } from '../../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from '../test-server.js';

const ON = ['CLIENT', 'MAINT_NOTIFICATIONS', 'ON', 'moving-endpoint-type'] as const;

let server: TestServer;
let client: RawClient;

beforeEach(async () => {
  server = await startServer();
  client = new RawClient(server.port);
  client.send(resp('HELLO', '3'));
  await client.answer(/modules\r\n\*0\r\n$/);
});
afterEach(async () => {
  client.destroy();
  await server.close();
});

it('a stopping node redirects clients to another member and waits for them to leave', async () => {
  client.send(resp(...ON, 'internal-ip'));
  await client.answer(/\+OK\r\n$/);
  const moved = MaintenanceNotifications.of(server.server).moveClients();
  const endpoint = '10.0.0.2:7000';
  const message = `>4\r\n$6\r\nMOVING\r\n:1\r\n:2\r\n$${endpoint.length}\r\n${endpoint}\r\n`;
  expect(await client.answer(/7000\r\n$/)).toContain(message);
  client.destroy();
  await moved;
});

it('a client with the endpoint type "none" gets a MOVING notification without an address', async () => {
  client.send(resp(...ON, 'none'));
  await client.answer(/\+OK\r\n$/);
  void MaintenanceNotifications.of(server.server).moveClients();
  expect(await client.answer(/_\r\n$/)).toMatch(/MOVING\r\n:1\r\n:2\r\n_\r\n$/);
});

it.each([
  ['node-redis', false],
  ['redis-py', true],
])('whether a subscriber of %s is redirected', async (library, isRedirected) => {
  client.lines(`CLIENT SETINFO LIB-NAME ${library}`, `${ON.join(' ')} none`, 'SUBSCRIBE news');
  await client.answer(/:1\r\n$/);
  void MaintenanceNotifications.of(server.server).moveClients();
  expect((await client.lines('PING').answer(/PONG/)).includes('MOVING')).toBe(isRedirected);
});

it('disconnects clients without notifications after answering their pending commands', async () => {
  const moved = MaintenanceNotifications.of(server.server).moveClients();
  client.send(resp('SET', 'a', '1') + resp('ECHO', 'one') + resp('ECHO', 'two'));
  expect(await client.closes()).toBe(true);
  expect(client.received).toMatch(/\+OK\r\n\$3\r\none\r\n\$3\r\ntwo\r\n$/);
  await moved;
});

it('redirects clients in Cluster mode that come back', async () => {
  const { group, server: running } = server;
  running.settings.values = settingsOf('-cluster-enabled=yes').values;
  group.current = { ...LEADER, leaderId: 'node-2' };
  const moved = MaintenanceNotifications.of(running).moveClients();
  const again = new RawClient(server.port);
  const replies = await again.send(resp('GET', 'foo') + resp('PING')).answer(/PONG\r\n$/);
  expect(replies).toBe('-MOVED 12182 10.0.0.2:7000\r\n+PONG\r\n');
  again.destroy();
  client.destroy();
  await moved;
});

it('notifies clients of leaderless periods until they turn notifications off', async () => {
  const { group, server: running } = server;
  const lead = (leaderId: string): void => {
    group.current = { ...LEADER, leaderId };
    running.topology.endTurn();
  };
  lead('node-1');
  client.send(resp(...ON, 'none'));
  await client.answer(/\+OK\r\n$/);
  lead('');
  lead('node-2');
  const notifications =
    />3\r\n\$12\r\nFAILING_OVER\r\n:1\r\n:5\r\n>2\r\n\$11\r\nFAILED_OVER\r\n:2\r\n/;
  expect(await client.answer(notifications)).toMatch(notifications);
  client.send(resp('CLIENT', 'MAINT_NOTIFICATIONS', 'OFF'));
  await client.answer(/:2\r\n\+OK\r\n$/);
  lead('');
  client.send(resp('CLIENT', 'MAINT_NOTIFICATIONS', 'maybe'), resp('PING'));
  expect(await client.answer(/PONG\r\n$/)).toMatch(
    /:2\r\n\+OK\r\n-ERR syntax error\r\n\+PONG\r\n$/,
  );
});
