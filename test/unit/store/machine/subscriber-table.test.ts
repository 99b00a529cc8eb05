// The replicated subscriber counts that scripts see.

import { expect, it } from 'vitest';
import { SCRIPT_SUBSCRIBERS_LEVEL } from '../../../../src/base/feature-levels.js';
import { SubscriberTable } from '../../../../src/store/machine/subscriber-table.js';
import { ErrorReply, OK } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

const COMMAND = ['SUBSCRIBERS', 'channels', 'news', '2', 'patterns', 'n*', '3'];

it('changes only from its feature level on, and never by a client', () => {
  const store = new LoneMachine();
  store.raise(SCRIPT_SUBSCRIBERS_LEVEL - 1);
  expect(store.writeOwn(0, ...COMMAND)).toBeInstanceOf(ErrorReply);
  store.raise(SCRIPT_SUBSCRIBERS_LEVEL);
  expect(store.write(...COMMAND)).toBeInstanceOf(ErrorReply);
  expect(store.machine.subscribers.receiversOf('news', false)).toBe(0);
  expect(store.writeOwn(0, ...COMMAND)).toBe(OK);
  const copy = new LoneMachine().machine;
  copy.loadState(store.machine.dumpState());
  expect(copy.subscribers.receiversOf('news', false)).toBe(5);
});

it('records no further names beyond its limit, until others have gone', () => {
  const table = new SubscriberTable();
  const set = (name: string, count: number) => table.apply(['', 'channels', name, String(count)]);
  const first = 'a'.repeat(40 * 2 ** 20);
  const second = 'b'.repeat(40 * 2 ** 20);
  set(first, 1);
  set(second, 1);
  set(first, 2);
  expect([table.countOf('channels', first), table.countOf('channels', second)]).toEqual([2, 0]);
  set(first, 0);
  set(second, 1);
  expect(table.countOf('channels', second)).toBe(1);
});
