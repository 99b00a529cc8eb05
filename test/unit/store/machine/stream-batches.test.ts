// No stream command may take more memory than a node has, however long the stream is.

import { describe, expect, it } from 'vitest';
import { COMPACT_SIZES_LEVEL } from '../../../../src/base/feature-levels.js';
import { RESERVE_BYTES } from '../../../../src/store/commands/memory-budget.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { plain } from '../../../harness/plain-reply.js';

const MB = 2 ** 20;
const SMALL_NODE = { refuseAbove: MB, hard: MB };
const REFUSED = { error: expect.stringMatching(/^OOM the request reads more elements/) };

/** A member with the stream `k`, whose IDs count from 1-0, and its unread group `g`. */
function memberWith(entries: number, valueBytes: number, level = COMPACT_SIZES_LEVEL) {
  const member = new LoneMachine();
  member.raise(level);
  member.write('XGROUP', 'CREATE', 'k', 'g', '0', 'MKSTREAM');
  const value = 'v'.repeat(valueBytes);
  member.pipeline(Array.from({ length: entries }, (_, i) => ['XADD', 'k', `${i + 1}`, 'f', value]));
  const call = (line: string) => plain(member.write(...line.split(' ')));
  const deliver = (line: string) => idsOf((call(line) as [[string, Entry[]]])[0][1]);
  return { member, call, deliver };
}

type Entry = [id: string, items: string[]];

function idsOf(entries: Entry[]): number[] {
  return entries.map(([id]) => Number.parseInt(id, 10));
}

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

describe('a read that does not fit into memory is refused', () => {
  it('for entries, also in a script', () => {
    const { member, call } = memberWith(50, MB);
    member.memoryLimits = SMALL_NODE;
    const reads = ['XRANGE k - +', 'XREVRANGE k + -', 'XREAD STREAMS k 0'];
    for (const line of [...reads, 'XINFO STREAM k FULL COUNT 0']) {
      expect(call(line), line).toEqual(REFUSED);
    }
    const script = "return redis.pcall('XRANGE', 'k', '-', '+')";
    expect(plain(member.write('EVAL', script, '0'))).toEqual(REFUSED);
    expect(call('XRANGE k - + COUNT 2')).toHaveLength(2);
  });

  it('for pending entries', () => {
    const { member, call } = memberWith(50, 1);
    call(`XREADGROUP GROUP g ${'c'.repeat(MB)} STREAMS k >`);
    member.memoryLimits = SMALL_NODE;
    expect(call('XPENDING k g - + 50')).toEqual(REFUSED);
    expect(call('XINFO STREAM k FULL COUNT 50')).toEqual(REFUSED);
    expect(call('XPENDING k g - + 2')).toHaveLength(2);
  });
});

describe('a write ends its batch at 32 MB', () => {
  it('and the next one continues without a gap', () => {
    const { member, call, deliver } = memberWith(40, MB);
    member.memoryLimits = SMALL_NODE;
    expect(deliver('XREADGROUP GROUP g c STREAMS k >')).toEqual(range(1, 32));
    expect(deliver('XREADGROUP GROUP g c STREAMS k >')).toEqual(range(33, 40));
    expect(call('XREADGROUP GROUP g c STREAMS k k 0 0')).toHaveLength(1);
    expect(deliver('XREADGROUP GROUP g c STREAMS k 0')).toEqual(range(1, 32));
    expect(deliver('XREADGROUP GROUP g c STREAMS k 32')).toEqual(range(33, 40));
    const [cursor, claimed] = call('XAUTOCLAIM k g d 0 0') as [string, Entry[]];
    expect([cursor, idsOf(claimed)]).toEqual(['33-0', range(1, 32)]);
    expect(call(`XCLAIM k g e 0${' 1'.repeat(100)}`)).toHaveLength(32);
  });

  it('except at earlier feature levels', () => {
    const { member, deliver } = memberWith(40, MB, COMPACT_SIZES_LEVEL - 1);
    member.memoryLimits = SMALL_NODE;
    expect(deliver('XREADGROUP GROUP g c STREAMS k >')).toEqual(range(1, 40));
  });
});

it('pending entries fill only the reserve, and a group that acknowledges drains the stream', () => {
  const { member, call, deliver } = memberWith(5000, 1);
  member.write('SET', 'filler', 'x'.repeat(RESERVE_BYTES));
  const hard = member.machine.keyspace.bytes - RESERVE_BYTES + 2000 * 64;
  member.memoryLimits = { refuseAbove: hard, hard };
  const read = 'XREADGROUP GROUP g c STREAMS k >';
  const first = deliver(read);
  expect(first).toEqual(range(1, 2000));
  expect(call(read)).toEqual({ error: expect.stringMatching(/^OOM .* XACK/) });
  expect(deliver('XREADGROUP GROUP g c NOACK COUNT 1 STREAMS k >')).toEqual([2001]);
  member.memoryLimits = { refuseAbove: 1, hard: 1 };
  expect(call(`XACK k g ${first.join(' ')}`)).toBe(2000);
  expect(deliver(read)).toEqual(range(2002, 3001));
});

describe('once the reserve is spent,', () => {
  const NO_CONSUMER = { error: expect.stringMatching(/^OOM .* DELCONSUMER/) };
  const NO_PENDING = { error: expect.stringMatching(/^OOM .* XACK/) };

  function fullMember(excessBytes = RESERVE_BYTES, level = COMPACT_SIZES_LEVEL) {
    const parts = memberWith(2000, 1, level);
    parts.member.write('SET', 'filler', 'x'.repeat(excessBytes));
    parts.member.memoryLimits = { refuseAbove: 1, hard: 1 };
    return parts;
  }

  it.each([
    'XREADGROUP GROUP g NAME STREAMS k 0',
    'XCLAIM k g NAME 0 1',
    'XAUTOCLAIM k g NAME 0 0',
  ])('%s creates a limited number of consumers', (line) => {
    const { call } = fullMember();
    const as = (name: string) => call(line.replace('NAME', name));
    expect(as('n'.repeat(257))).toEqual(NO_CONSUMER);
    for (const number of range(1, 1000)) expect(as(`c${number}`)).toBeInstanceOf(Array);
    expect(as('another')).toEqual(NO_CONSUMER);
    expect(as('c1')).toBeInstanceOf(Array);
    call('XGROUP DELCONSUMER k g c1');
    expect(as('another')).toBeInstanceOf(Array);
  });

  it('XCLAIM FORCE adds a limited number of pending entries, or changes nothing', () => {
    const { call } = fullMember();
    const force = (name: string, ids: number[]) =>
      call(`XCLAIM k g ${name} 0 ${ids.join(' ')} FORCE JUSTID`);
    expect(force('c', range(1, 1001))).toEqual(NO_PENDING);
    expect(call('XINFO CONSUMERS k g')).toEqual([]);
    expect(force('c', range(1, 1000))).toHaveLength(1000);
    expect(force('c', [1001])).toEqual(NO_PENDING);
    expect(force('d', [1, 2, 9999])).toEqual(['1-0', '2-0']);
  });

  it('a store far above its limit drains one entry at a time', () => {
    const { call, deliver } = fullMember(2 * RESERVE_BYTES);
    const read = 'XREADGROUP GROUP g c STREAMS k >';
    expect(deliver(read)).toEqual([1]);
    expect(call(read)).toEqual(NO_PENDING);
    expect(call('XAUTOCLAIM k g d 0 0')).toEqual(NO_CONSUMER);
    call('XACK k g 1');
    expect(deliver(read)).toEqual([2]);
  });

  it('earlier feature levels refuse nothing', () => {
    const { call } = fullMember(2 * RESERVE_BYTES, COMPACT_SIZES_LEVEL - 1);
    for (const name of ['c', 'd']) expect(call(`XCLAIM k g ${name} 0 1 2 FORCE`)).toHaveLength(2);
  });
});

it.each([
  ['no entry is pending', 'XTRIM k MAXLEN 0 ACKED', []],
  ['too many follow a pending entry', 'XCLAIM k g c 0 1 FORCE|XTRIM k MAXLEN 0 ACKED', [true]],
])('trimming makes Redis replicas resynchronize only if it must: %s', (_name, lines, expected) => {
  const { member, call } = memberWith(260_000, 1);
  call('XGROUP SETID k g $');
  const reasons: string[] = [];
  member.machine.setEffectsListener({
    deletionFor: () => 'DEL',
    changed: () => {},
    lost: (why) => reasons.push(why),
  });
  expect(lines.split('|').map(call).at(-1)).toBe(260_000 - expected.length);
  expect(reasons.map((why) => why.includes('too many entries'))).toEqual(expected);
});
