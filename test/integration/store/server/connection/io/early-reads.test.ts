// Speculative reads, which run before Raft has confirmed the read index: when their replies are
// sent, and that they are counted once.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../../../../../src/platform/time/clock.js';
import { ErrorReply } from '../../../../../../src/store/resp/reply.js';
import { resp } from '../../../../../harness/raw-client.js';
import { FakeConnection } from '../../../../../unit/store/server/wire.js';
import { makeServer } from '../../test-server.js';

let node: ReturnType<typeof makeServer>;
let wire: FakeConnection;

beforeEach(() => {
  // Commands take no time here, so a connection is classified as fast after its first command.
  node = makeServer([], { ...systemClock, monotonic: () => 1 });
  node.group.automatic = false;
  node.group.canReadNow = false;
  wire = new FakeConnection();
  node.server.accept(wire);
  write('old');
  send('PING');
  takeReplies();
});
afterEach(() => node.server.close());

function write(value: string): void {
  node.group.foreign('SET', 'a', value);
  node.group.step();
}

function send(...lines: readonly string[]): void {
  wire.send(lines.map((line) => resp(...line.split(' '))).join(''));
  node.server.flushOutputs();
}

function takeReplies(): readonly unknown[] {
  node.server.flushOutputs();
  return wire.replies.splice(0);
}

test('replies wait for Raft confirmation, and reflect the confirmed state', () => {
  send('GET a', 'STRLEN a');
  node.group.runEarly();
  write('newer');
  expect(takeReplies()).toEqual([]);
  node.group.admitReads();
  expect(takeReplies()).toEqual(['old', 3]);
});

test('reads of stale state run again, but are counted once', () => {
  node.group.foreign('SET', 'a', 'new');
  send('GET a', 'GET none');
  node.group.runEarly();
  node.group.step();
  node.group.admitReads();
  expect(takeReplies()).toEqual(['new', null]);
  expect(node.group.keyspace.stats).toMatchObject({ hits: 1, misses: 1 });
  expect(node.server.stats.commands.get('get')?.calls).toBe(2);
});

test('a failed read request discards the speculative replies', () => {
  send('GET a');
  node.group.runEarly();
  node.group.failRead(new ErrorReply('CLUSTERDOWN no leader'));
  expect(String(takeReplies())).toMatch(/CLUSTERDOWN/);
});

test('no speculative reply follows a reply from a newer state', () => {
  send('GET a');
  const first = node.group.reads.shift()!;
  send('GET a');
  node.group.runEarly();
  write('new');
  first.read.onReadable(false);
  node.group.admitReads();
  expect(takeReplies()).toEqual(['new', 'new']);
});

test('a slow read and the reads behind it do not run before Raft confirmation', () => {
  send('GET a', 'GETRANGE a 0 -1', 'GET a');
  node.group.runEarly();
  write('new');
  node.group.admitReads();
  expect(takeReplies()).toEqual(['old', 'new', 'new']);
});

test('a read behind a large reply does not run before Raft confirmation', () => {
  const long = 'x'.repeat(5000);
  write(long);
  send('GET a', 'GET a');
  node.group.runEarly();
  write('new');
  node.group.admitReads();
  expect(takeReplies()).toEqual([long, 'new']);
});

test('reads on a new connection do not run before Raft confirmation', () => {
  wire = new FakeConnection();
  node.server.accept(wire);
  send('GET a');
  node.group.runEarly();
  write('new');
  node.group.admitReads();
  expect(takeReplies()).toEqual(['new']);
});

test.each([
  ['a cache', 'CLIENT TRACKING ON OPTIN'],
  ['a subscription', 'SUBSCRIBE news'],
])('reads from a client with %s do not run before Raft confirmation', (_, command) => {
  // The test client parses only RESP2.
  wire.write = () => true;
  send('HELLO 3', command);
  node.group.admitReads();
  send('GET a');
  node.group.runEarly();
  expect(node.group.reads).toHaveLength(1);
  expect(node.group.keyspace.stats.hits).toBe(0);
});

test.each([
  ['keymiss notifications are enabled', () => Object.assign(node.group.keyspace, { onMiss() {} })],
  ['the slice is used up', () => Object.assign(node.server.slices, { over: true })],
])('no read runs before Raft confirmation while %s', (_, change) => {
  send('GET a');
  change();
  node.group.runEarly();
  expect(node.group.keyspace.stats.hits).toBe(0);
});

test('no speculative reply is sent once the data is known to be wrong', () => {
  send('GET a');
  node.group.runEarly();
  Object.assign(node.group, { quarantine: new ErrorReply('CLUSTERDOWN in quarantine') });
  node.group.admitReads();
  expect(String(takeReplies())).toMatch(/quarantine/);
});
