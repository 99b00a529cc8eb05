// The order in which input from several connections is processed.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { resp } from '../../../../harness/raw-client.js';
import { until } from '../../../../harness/waiting.js';
import { Wire } from '../../../../unit/store/server/wire.js';
import { makeServer } from '../test-server.js';

let made: ReturnType<typeof makeServer>;
/** The first argument of each command that has begun. */
let begun: string[];

beforeEach(() => {
  made = makeServer();
  begun = [];
  made.server.onCommand = (_, args) => begun.push(args[1]!);
});

afterEach(() => made.server.close());

function sends(text: string): Wire {
  const wire = new Wire();
  made.server.accept(wire);
  wire.send(text);
  return wire;
}

test('the first input of a turn runs immediately, and the rest in order at its end', async () => {
  const wires = ['a', 'b', 'c'].map((name) => sends(resp('ECHO', name)));
  expect(begun).toEqual(['a']);
  await until(() => wires[2]!.replies.length > 0);
  expect(wires.map(({ replies }) => replies)).toEqual([['a'], ['b'], ['c']]);
  sends(resp('ECHO', 'd'));
  expect(begun).toEqual(['a', 'b', 'c', 'd']);
});

test('queued input runs even if the first input schedules no end-of-turn work', async () => {
  sends('*2\r\n');
  const wire = sends(resp('ECHO', 'b'));
  await until(() => wire.replies.length > 0);
  expect(wire.replies).toEqual(['b']);
});

test('large input runs immediately, but never before earlier input', () => {
  sends(resp('ECHO', 'a'));
  sends(resp('ECHO', 'b'));
  sends(resp('SET', 'c', 'v'.repeat(5000)));
  expect(begun).toEqual(['a', 'b', 'c']);
  const wire = sends('');
  for (let part = 0; part < 5; part++) wire.send(resp('SET', 'd', 'v'.repeat(1000)));
  expect(begun.length).toBeGreaterThan(3);
});

test('a connection that is closed meanwhile runs nothing', () => {
  sends(resp('ECHO', 'a'));
  sends(resp('CLIENT', 'KILL', 'ID', '3'));
  const killed = sends(resp('SET', 'k', 'v'));
  made.server.flushOutputs();
  expect([killed.closed, begun.includes('k')]).toEqual([true, false]);
});
