// Which listeners hear of a new leader, and when.

import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { FailoverNotifications } from '../../../../src/store/server/pubsub/failover-notifications.js';
import { RawClient } from '../../../harness/raw-client.js';
import { LEADER } from '../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from './test-server.js';

const SUBSCRIBE = 'SUBSCRIBE +switch-master';
const SWITCH = /mymaster 10\.0\.0\.3 7000 10\.0\.0\.2 7000/;

let node: TestServer;
let notifications: FailoverNotifications;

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
  notifications = new FailoverNotifications(node.server);
  follow('node-3');
});

afterEach(() => node.close());

async function listen(...commands: readonly string[]): Promise<RawClient> {
  const client = new RawClient(node.port);
  onTestFinished(() => client.destroy());
  await client.lines(...commands).answer(/subscribe/);
  return client;
}

let pings = 0;

/** What the client has received since the last call, including the replies to `commands`. */
async function heardBy(client: RawClient, ...commands: readonly string[]): Promise<string> {
  const ping = `ping-${++pings}!`;
  const received = await client.lines(...commands, `PING ${ping}`).answer(new RegExp(ping));
  return received.split(/ping-\d+!/).at(-2)!;
}

test('the patterns of node-redis match an event', async () => {
  const patterns = 'switch-master [-+]sdown +slave +sentinel [-+]odown +slave-reconf-done';
  const client = await listen(`PSUBSCRIBE ${patterns}`);
  follow('node-2');
  const event = 'slave 10.0.0.3:7000 10.0.0.3 7000 @ mymaster 10.0.0.2 7000';
  expect(await heardBy(client)).toContain(event);
});

test('ioredis hears at once of a leader that cannot have closed its connection', async () => {
  const client = await listen(SUBSCRIBE);
  follow('');
  follow('node-2');
  expect(await heardBy(client)).toMatch(SWITCH);
});

test('after a crash, go-redis and Jedis hear at once', async () => {
  const goRedis = await listen(`${SUBSCRIBE} +replica-reconf-done`);
  const jedis = await listen('SENTINEL get-master-addr-by-name mymaster', SUBSCRIBE);
  follow('node-2', true);
  for (const client of [goRedis, jedis]) expect(await heardBy(client)).toMatch(SWITCH);
});

test('after a crash, a listener like ioredis hears once the others have stopped leaving', async () => {
  const quick = await listen(SUBSCRIBE);
  const slow = await listen(SUBSCRIBE);
  follow('', true);
  const reconnected = await listen(SUBSCRIBE);
  const waits: (() => void)[] = [];
  const after = vi.spyOn(node.server.clock, 'after');
  onTestFinished(() => after.mockRestore());
  after.mockImplementation((_ms, run) => {
    waits.push(run);
    return { cancel() {} };
  });
  follow('node-2', true);
  const endWait = (): void => {
    for (const run of waits.splice(0)) run();
  };
  await quick.lines('UNSUBSCRIBE').answer(/unsubscribe/);
  endWait();
  expect(await heardBy(slow)).not.toMatch(SWITCH);
  endWait();
  expect(await heardBy(slow)).toMatch(SWITCH);
  expect(await heardBy(reconnected)).not.toMatch(SWITCH);
});

test('a follower that fails and returns is announced once each time, and listed as down', async () => {
  const client = await listen('SUBSCRIBE +sdown -sdown');
  await heardBy(client);
  const asker = new RawClient(node.port);
  onTestFinished(() => asker.destroy());
  const replicas = () => heardBy(asker, 'SENTINEL replicas mymaster');
  const eventsAfter = async (isDown: boolean): Promise<string[]> => {
    follow('node-2', isDown);
    notifications.poll();
    notifications.poll();
    return (await heardBy(client)).match(/[+-]sdown|slave .*7000/g) ?? [];
  };
  const follower = 'slave 10.0.0.3:7000 10.0.0.3 7000 @ mymaster 10.0.0.2 7000';
  expect(await eventsAfter(false)).toEqual([]);
  expect(await eventsAfter(true)).toEqual(['+sdown', follower]);
  expect(await replicas()).toContain('s-down-time');
  expect(await eventsAfter(false)).toEqual(['-sdown', follower]);
  expect(await replicas()).not.toContain('s-down-time');
});
