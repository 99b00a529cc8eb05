// The order in which input from several connections is processed.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { resp } from '../../../../../harness/raw-client.js';
import { until } from '../../../../../harness/waiting.js';
import { FakeConnection } from '../../../../../unit/store/server/wire.js';
import { makeServer } from '../../test-server.js';

let node: ReturnType<typeof makeServer>;
/** The first argument of each command that has begun. */
let started: string[];

beforeEach(() => {
  node = makeServer();
  started = [];
  vi.spyOn(node.server.monitor, 'isActive', 'get').mockReturnValue(true);
  node.server.monitor.showCommand = (_, args) => started.push(args[1]!);
});

afterEach(() => node.server.close());

function connectAndSend(text: string): FakeConnection {
  const wire = new FakeConnection();
  node.server.accept(wire);
  wire.send(text);
  return wire;
}

test('the first input of an event loop turn runs immediately, and later input runs in order at the end of the turn', async () => {
  const wires = ['a', 'b', 'c'].map((name) => connectAndSend(resp('ECHO', name)));
  expect(started).toEqual(['a']);
  await until(() => wires[2]!.replies.length > 0);
  expect(wires.map(({ replies }) => replies)).toEqual([['a'], ['b'], ['c']]);
  connectAndSend(resp('ECHO', 'd'));
  expect(started).toEqual(['a', 'b', 'c', 'd']);
});

test('queued input runs even if the first input schedules no end-of-turn work', async () => {
  connectAndSend('*2\r\n');
  const wire = connectAndSend(resp('ECHO', 'b'));
  await until(() => wire.replies.length > 0);
  expect(wire.replies).toEqual(['b']);
});

test('large input runs immediately, but never before earlier input', () => {
  connectAndSend(resp('ECHO', 'a'));
  connectAndSend(resp('ECHO', 'b'));
  connectAndSend(resp('SET', 'c', 'v'.repeat(5000)));
  expect(started).toEqual(['a', 'b', 'c']);
  const wire = connectAndSend('');
  for (let part = 0; part < 5; part++) wire.send(resp('SET', 'd', 'v'.repeat(1000)));
  expect(started.length).toBeGreaterThan(3);
});

test('queued input does not run if its connection is killed first', () => {
  connectAndSend(resp('ECHO', 'a'));
  connectAndSend(resp('CLIENT', 'KILL', 'ID', '3'));
  const killed = connectAndSend(resp('SET', 'k', 'v'));
  node.server.flushOutputs();
  expect([killed.closed, started.includes('k')]).toEqual([true, false]);
});
