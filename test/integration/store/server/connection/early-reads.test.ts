// Speculative reads, which run before Raft has confirmed the read index: when their replies are
// sent, and that they are counted once.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../../../../src/platform/clock.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { resp } from '../../../../harness/raw-client.js';
import { Wire } from '../../../../unit/store/server/wire.js';
import { makeServer } from '../test-server.js';

let made: ReturnType<typeof makeServer>;
let wire: Wire;

beforeEach(() => {
  // Commands take no time here, so a connection is classified as fast after its first command.
  made = makeServer([], { ...systemClock, monotonic: () => 1 });
  made.group.automatic = false;
  made.group.canReadNow = false;
  wire = new Wire();
  made.server.accept(wire);
  write('old');
  send('PING');
  replies();
});
afterEach(() => made.server.close());

function write(value: string): void {
  made.group.foreign('SET', 'a', value);
  made.group.step();
}

function send(...lines: readonly string[]): void {
  wire.send(lines.map((line) => resp(...line.split(' '))).join(''));
  made.server.flushOutputs();
}

function replies(): readonly unknown[] {
  made.server.flushOutputs();
  return wire.replies.splice(0);
}

test('replies wait for Raft confirmation, and reflect the confirmed state', () => {
  send('GET a', 'STRLEN a');
  made.group.runEarly();
  write('newer');
  expect(replies()).toEqual([]);
  made.group.admitReads();
  expect(replies()).toEqual(['old', 3]);
});

test('reads of stale state run again, but are counted once', () => {
  made.group.foreign('SET', 'a', 'new');
  send('GET a', 'GET none');
  made.group.runEarly();
  made.group.step();
  made.group.admitReads();
  expect(replies()).toEqual(['new', null]);
  expect(made.group.keyspace.stats).toMatchObject({ hits: 1, misses: 1 });
  expect(made.server.stats.commands.get('get')?.calls).toBe(2);
});

test('a failed read request discards the speculative replies', () => {
  send('GET a');
  made.group.runEarly();
  made.group.failRead(new ErrorReply('CLUSTERDOWN no leader'));
  expect(String(replies())).toMatch(/CLUSTERDOWN/);
});

test('no speculative reply follows a reply from a newer state', () => {
  send('GET a');
  const first = made.group.reads.shift()!;
  send('GET a');
  made.group.runEarly();
  write('new');
  first.read.onReadable(false);
  made.group.admitReads();
  expect(replies()).toEqual(['new', 'new']);
});

test('a slow read waits, as do the reads behind it', () => {
  send('GET a', 'GETRANGE a 0 -1', 'GET a');
  made.group.runEarly();
  write('new');
  made.group.admitReads();
  expect(replies()).toEqual(['old', 'new', 'new']);
});

test('no read runs early behind a large reply', () => {
  const long = 'x'.repeat(5000);
  write(long);
  send('GET a', 'GET a');
  made.group.runEarly();
  write('new');
  made.group.admitReads();
  expect(replies()).toEqual([long, 'new']);
});

test('reads on a new connection wait', () => {
  wire = new Wire();
  made.server.accept(wire);
  send('GET a');
  made.group.runEarly();
  write('new');
  made.group.admitReads();
  expect(replies()).toEqual(['new']);
});

test.each([
  ['a cache', 'CLIENT TRACKING ON OPTIN'],
  ['a subscription', 'SUBSCRIBE news'],
])('reads from a client with %s wait', (_, command) => {
  // The test client parses only RESP2.
  wire.write = () => true;
  send('HELLO 3', command);
  made.group.admitReads();
  send('GET a');
  made.group.runEarly();
  expect(made.group.reads).toHaveLength(1);
  expect(made.group.keyspace.stats.hits).toBe(0);
});

test.each([
  ['keymiss notifications are enabled', () => Object.assign(made.group.keyspace, { onMiss() {} })],
  ['the slice is used up', () => Object.assign(made.server.slices, { over: true })],
])('no read runs early while %s', (_, change) => {
  send('GET a');
  change();
  made.group.runEarly();
  expect(made.group.keyspace.stats.hits).toBe(0);
});

test('no speculative reply is sent once the data is known to be wrong', () => {
  send('GET a');
  made.group.runEarly();
  Object.assign(made.group, { quarantine: new ErrorReply('CLUSTERDOWN in quarantine') });
  made.group.admitReads();
  expect(String(replies())).toMatch(/quarantine/);
});
