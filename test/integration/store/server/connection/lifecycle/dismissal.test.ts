// What a former primary does with its connections once it cannot serve them.

import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { CONDITION } from '../../../../../../src/base/protocol/conditions.js';
import { Dismissal } from '../../../../../../src/store/server/connection/lifecycle/dismissal.js';
import { atlasSettings } from '../../../../../../src/store/settings/atlas-settings.js';
import { RawClient } from '../../../../../harness/raw-client.js';
import { eventually, sleep } from '../../../../../harness/waiting.js';
import { LEADER } from '../../../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from '../../test-server.js';

const ELECTION_TIMEOUT_MS = 20;
const REFUSED = /^-CLUSTERDOWN This node is not the primary any more.*\r\n$/;

let node: TestServer;
let turns: NodeJS.Timeout;

beforeEach(async () => {
  node = await startServer();
  node.settings.apply([{ row: atlasSettings.raftElectionTimeout, value: ELECTION_TIMEOUT_MS }]);
  const dismissal = new Dismissal(node.server, node.blocked);
  turns = setInterval(() => {
    node.server.topology.endTurn();
    dismissal.endTurn();
  }, 2);
});

afterEach(() => {
  clearInterval(turns);
  return node.close();
});

/** A connection that has had the replies to these commands. */
async function connect(...commands: string[]): Promise<RawClient> {
  const client = new RawClient(node.port);
  onTestFinished(() => client.destroy());
  const replies = await client.lines(...commands, 'ECHO ready').answer(/ready\r\n$/);
  await client.expect(replies);
  return client;
}

function follow(leaderId: string, conditions = 0): void {
  const { group } = node;
  group.leads = false;
  group.canReadNow = false;
  group.current = { ...LEADER, role: 'Follower', leaderId };
  group.conditions = conditions;
  group.automatic = leaderId !== '' && conditions === 0;
}

const outOfService = () =>
  eventually('the node is out of service', () => node.server.topology.isOutOfService);

async function hangDisk(): Promise<void> {
  follow('node-2', CONDITION['disk-stalled']);
  await outOfService();
}

async function expectOpen(client: RawClient): Promise<void> {
  await sleep(5 * ELECTION_TIMEOUT_MS);
  await client.lines('PING').expect('+PONG\r\n');
}

test.each([
  ['its disk hangs', 'node-2', CONDITION['disk-stalled']],
  ['it hears no other member', '', CONDITION.electing],
  ['it is quarantined', 'node-2', CONDITION.quarantined],
])('a former leader closes an idle connection if %s', async (_, leader, conditions) => {
  const client = await connect('SET a 1');
  follow(leader, conditions);
  expect(await client.closed()).toBe('');
});

test.each([
  ['INCR n', /^-UNKNOWN .*\r\n$/],
  ['GET n', REFUSED],
  ['LPOP empty', REFUSED],
  ['BLPOP empty 0', /^-UNBLOCKED .*\r\n$/],
  ['BLPOP jobs 0', /^-UNKNOWN .*\r\n$/],
  ['GET n\r\nINCR n\r\nGET n', /^-CLUSTERDOWN .*\r\n-UNKNOWN .*\r\n-CLUSTERDOWN .*\r\n$/],
])('it answers the pending %j before it closes', async (commands, replies) => {
  const client = await connect('RPUSH jobs a');
  Object.assign(node.group, { automatic: false, canReadNow: false });
  client.lines(commands);
  const { reads, writes } = node.group;
  const [session] = node.server.clients.values();
  await eventually('it is pending', () => session!.replies.length > 0);
  await hangDisk();
  expect(await client.closed()).toMatch(replies);
  // A read index that arrives late must not run or answer a command again.
  const proposed = writes.length;
  for (const { read } of reads) read.onReadable(false);
  expect(writes).toHaveLength(proposed);
});

test('it also closes the connections when its disk hangs long after the transfer', async () => {
  const before = await connect('SET a 1');
  const subscriber = await connect();
  await subscriber.lines('SUBSCRIBE news').answer(/:1\r\n/);
  follow('node-2');
  await expectOpen(before);
  const ofFollower = await connect('SET a 1');
  await hangDisk();
  await Promise.all([before.closed(), subscriber.closed(), expectOpen(ofFollower)]);
});

test('a client that comes back is not closed again', async () => {
  const first = await connect('SET a 1');
  follow('', CONDITION.electing);
  await first.closed();
  const second = await connect();
  second.lines('INCR n');
  await eventually('the write waits', () => node.group.writes.length === 1);
  expect(await second.closes(5 * ELECTION_TIMEOUT_MS)).toBe(false);
});

test('an election, however long, closes nothing', async () => {
  const client = await connect('SET a 1');
  node.group.isQuorumElecting = true;
  follow('', CONDITION.electing);
  await expectOpen(client);
});

test('a leader keeps its clients while all disks hang', async () => {
  const client = await connect('SET a 1');
  node.group.conditions = CONDITION['disk-stalled'];
  await expectOpen(client);
});

test('tools and local readers stay until they need the cluster', async () => {
  const tool = await connect('INFO');
  const reader = await connect('SET a 1', 'READONLY');
  await hangDisk();
  await Promise.all([expectOpen(tool), expectOpen(reader)]);
  await reader.lines('GET a').expect('$1\r\n1\r\n');
  expect(await tool.lines('GET a').closed()).toMatch(REFUSED);
  expect(await reader.lines('SET a 2').closed()).toMatch(REFUSED);
});

test('a watching client has its transaction refused before the close', async () => {
  const client = await connect('WATCH a');
  await hangDisk();
  expect(await client.closes(1200)).toBe(false);
  expect(await client.lines('MULTI', 'SET a 1', 'EXEC').closed()).toContain('-EXECABORT');
});

test('a connection that has not noticed the outage keeps working after it', async () => {
  const client = await connect();
  await hangDisk();
  follow('node-2');
  await expectOpen(client);
  await client.lines('SET a 1').expect('+OK\r\n');
  await expectOpen(client);
});

describe('with cluster_enabled', () => {
  beforeEach(() => node.settings.apply([{ row: atlasSettings.clusterEnabled, value: true }]));

  test.each([
    ['node-2', CONDITION['disk-stalled'], 'SET a 2', 15495],
    ['', CONDITION.electing, 'GET a', 15495],
    ['node-2', CONDITION['disk-stalled'], 'DBSIZE', 0],
  ])('beside the leader %j, it redirects the next command', async (id, faults, command, slot) => {
    const client = await connect('SET a 1');
    follow(id, faults);
    await outOfService();
    await expectOpen(client);
    expect(await client.lines(command).closed()).toBe(`-MOVED ${slot} 10.0.0.2:7000\r\n`);
  });

  test.each(['SELECT 1', 'CLIENT SETNAME helios-smtp-a'])(
    'it closes a standalone client, which has sent %s',
    async (command) => {
      const client = await connect(command, 'SET a 1');
      await hangDisk();
      expect(await client.closed()).toBe('');
    },
  );

  test('a removed node redirects new connections too', async () => {
    node.group.removed = true;
    follow('', CONDITION.removed);
    const client = await connect();
    expect(await client.lines('SET a 1').closed()).toBe('-MOVED 15495 10.0.0.2:7000\r\n');
  });
});
