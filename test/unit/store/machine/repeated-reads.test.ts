// A small request that reads one value very often must not fill the heap with copies of it.

import { expect, test } from 'vitest';
import { encodeTransaction } from '../../../../src/store/machine/payload.js';
import { ErrorReply, type Reply } from '../../../../src/store/resp/reply.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';
import { InternalWrite } from '../../../../src/store/server/internal-write.js';
import { liveMemory } from '../../../harness/live-memory.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { FakeGroup } from '../server/fake-group.js';

const MB = 2 ** 20;
const VALUE = 'x'.repeat(10_000);
const REPEATS = 20_000;

function apply(group: FakeGroup, command: string[] | Buffer) {
  const replies: Reply[] = [];
  group.write(new InternalWrite(command, 0, 0, (reply) => replies.push(reply)));
  group.commit();
  group.applyNext();
  return replies[0] as Reply[];
}

function prepare(write: string, read: string) {
  const group = new FakeGroup(false);
  group.memoryLimits = { refuseAbove: MB, hard: MB };
  apply(group, [...write.split(' '), VALUE]);
  const reads = new Array(REPEATS).fill(encodeCommand(read.split(' ')));
  const transaction = encodeTransaction(null, null, [...reads, encodeCommand(['INCR', 'n'])]);
  return { group, transaction };
}

test.each([
  ['SET k', 'GET k'],
  ['HSET k f', 'HMGET k f'],
])('after %s, a transaction is discarded if the replies of %s do not fit', (write, read) => {
  const { group, transaction } = prepare(write, read);
  expect(apply(group, transaction)).toEqual({ text: expect.stringMatching(/^EXECABORT .*OOM/) });
  expect(apply(group, ['INCR', 'n'])).toBe(1);
});

test('a transaction drops the replies that do not fit and have no estimate', () => {
  const { group, transaction } = prepare('RPUSH k', 'LINDEX k 0');
  for (const round of [1, 2]) {
    const replies = apply(group, transaction);
    expect([String(replies[0]), replies.at(-1)]).toEqual([VALUE, round]);
    const kept = replies.filter((reply) => !(reply instanceof ErrorReply));
    expect(kept.length * VALUE.length).toBeLessThan(50 * MB);
  }
});

test('MGET holds a repeated value once', () => {
  const group = new FakeGroup(false);
  apply(group, ['SET', 'k', VALUE]);
  const before = liveMemory().heap;
  const values = apply(group, ['MGET', 'missing', ...new Array(REPEATS).fill('k')]);
  expect(liveMemory().heap - before).toBeLessThan(50 * MB);
  expect([values.length, values[0], values.at(-1)]).toEqual([REPEATS + 1, null, VALUE]);
});

function memberAtLevel5(): LoneMachine {
  const member = new LoneMachine();
  member.raise(5);
  member.machine.limitReads({ refuseAbove: MB, hard: MB });
  member.write('HSET', 'k', 'f', VALUE.slice(0, 4000));
  return member;
}

test('at level 5, a transaction makes its writes without holding all replies', () => {
  const reads = new Array(REPEATS).fill(['HGET', 'k', 'f']);
  const replies = memberAtLevel5().transaction([...reads, ['INCR', 'n']]) as Reply[];
  expect(replies.slice(-2)).toEqual([expect.any(ErrorReply), 1]);
});

test('at level 5, SORT holds a repeated field once in apply, and is refused as a read', () => {
  const member = memberAtLevel5();
  member.write('RPUSH', 'list', ...new Array(REPEATS).fill('k'));
  const args = ['list', 'BY', 'nosort', 'GET', '*->f'];
  const before = liveMemory().heap;
  const values = member.write('SORT', ...args);
  expect(liveMemory().heap - before).toBeLessThan(20 * MB);
  expect(values).toHaveLength(REPEATS);
  expect(member.read('SORT_RO', ...args)).toMatchObject({ code: 'OOM' });
});
