// Which listeners hear of a new leader, and when.

import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { FailoverNotifications } from '../../../../src/store/server/pubsub/failover-notifications.js';
import { RawClient } from '../../../harness/raw-client.js';
import { LEADER } from '../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from './test-server.js';

const SWITCH = /mymaster 10\.0\.0\.3 7000 10\.0\.0\.2 7000/;

let node: TestServer;

/** node-3 is the first leader, and node-2 the next one. */
function follow(leaderId: string, hasOldLeaderCrashed = false): void {
  const peers = LEADER.peers.map((peer) => ({
    ...peer,
    connected: peer.id === 'node-2' || !hasOldLeaderCrashed,
  }));
  node.group.leads = false;
  node.group.current = { ...LEADER, role: 'Follower', leaderId, peers };
  node.server.topology.endTurn();
}

beforeEach(async () => {
  node = await startServer();
  new FailoverNotifications(node.server);
  follow('node-3');
});

afterEach(() => node.close());

async function listen(library: string, command = 'SUBSCRIBE +switch-master'): Promise<RawClient> {
  const client = new RawClient(node.port);
  onTestFinished(() => client.destroy());
  await client.lines(`CLIENT SETINFO LIB-NAME ${library}`, command).answer(/subscribe/);
  return client;
}

/** What the client has received before the reply to a PING. */
const heardBy = (client: RawClient): Promise<string> => client.lines('PING').answer(/pong/);

test('the patterns of node-redis match an event', async () => {
  const patterns = 'switch-master [-+]sdown +slave +sentinel [-+]odown +slave-reconf-done';
  const client = await listen('node-redis', `PSUBSCRIBE ${patterns}`);
  follow('node-2');
  const event = 'slave 10.0.0.3:7000 10.0.0.3 7000 @ mymaster 10.0.0.2 7000';
  expect(await heardBy(client)).toContain(event);
});

test('ioredis hears at once of a leader that cannot have closed its connection', async () => {
  const client = await listen('ioredis');
  follow('');
  follow('node-2');
  expect(await heardBy(client)).toMatch(SWITCH);
});

test('after a crash, ioredis hears later, and not at all if it has reconnected', async () => {
  const ioredis = await listen('ioredis');
  const goRedis = await listen('go-redis(,go1.25)');
  follow('', true);
  const reconnected = await listen('ioredis');
  follow('node-2', true);
  // The messages of the failover have been queued by now.
  const waiting = [...node.server.clients.values()].map(({ outputBytes }) => outputBytes > 0);
  expect(waiting).toEqual([false, true, false]);
  await Promise.all([goRedis.answer(SWITCH), ioredis.answer(SWITCH)]);
  expect(await heardBy(reconnected)).not.toMatch(SWITCH);
});
