// From level 5, the layout of the key tables is replicated state, and scripts can page through it.

import { describe, expect, it } from 'vitest';
import { textHash } from '../../../../src/store/keyspace/text-hash.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { plain } from '../../../harness/plain-reply.js';

const COLLIDING = ['costarring', 'liquid'];
const KEYS = [...COLLIDING, ...Array.from({ length: 300 }, (_, i) => `key:${i}`)];
const GAPS = Array.from({ length: 50 }, (_, i) => `gap:${i}`);

type Page = [cursor: string, keys: string[]];

/** Fills the table directly, so that members differ in nothing but the layout. */
function memberWith(keys: readonly string[], level = 4, gaps = GAPS): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  const { table } = member.machine.keyspace.database(0);
  for (const key of [...GAPS, ...keys]) table.insert(key, `value of ${key}`);
  for (const key of gaps) table.remove(table.find(key));
  return member;
}

function scanInScript(member: LoneMachine, cursor: string): Page {
  const script = "return redis.call('scan', tonumber(ARGV[1]), 'count', 40)";
  return member.write('eval', script, '0', cursor) as Page;
}

function pagesFrom(member: LoneMachine, cursor: string): string[][] {
  const [next, keys] = scanInScript(member, cursor);
  return next === '0' ? [keys] : [keys, ...pagesFrom(member, next)];
}

describe('the upgrade to feature level 5', () => {
  it('makes SCAN pages, RANDOMKEY and the digest equal on members that inserted keys in different orders', () => {
    expect(new Set(COLLIDING.map(textHash)).size).toBe(1);
    const [one, other] = [KEYS, KEYS.toReversed()].map((keys) => {
      const member = memberWith(keys);
      member.raise(5);
      const pages = pagesFrom(member, '0');
      const random = member.write('eval', "return redis.call('randomkey')", '0');
      return { pages, random, work: member.machine.work, digest: member.stateDigest };
    });
    expect(one).toEqual(other);
    expect(one!.pages[0]).toHaveLength(40);
    expect(one!.pages.flat().sort()).toEqual(KEYS.toSorted());
  });

  it('keeps values and expiries, even when records are compacted later', () => {
    const member = memberWith(KEYS);
    const expiring = KEYS.filter((_, i) => i % 2 === 0);
    for (const key of expiring) member.write('set', key, 'x'.repeat(16_000), 'px', '10');
    member.raise(5);
    member.time += 10;
    member.write('del', 'nothing');
    expect(member.read('dbsize')).toBe(KEYS.length - expiring.length);
    for (const key of KEYS) {
      expect(member.read('get', key)).toBe(expiring.includes(key) ? null : `value of ${key}`);
    }
  });

  it('does not make a scan in progress miss keys', () => {
    const member = memberWith(KEYS);
    const [cursor, first] = plain(member.read('scan', '0', 'count', '100')) as Page;
    member.raise(5);
    expect(new Set([first, ...pagesFrom(member, cursor)].flat())).toEqual(new Set(KEYS));
  });

  it('does not make the walk of a slot migration miss keys', () => {
    const member = memberWith(KEYS);
    const { table } = member.machine.keyspace.database(0);
    const seen = new Set<string>();
    for (const slot of table.walk()) {
      if (table.isUsed(slot)) seen.add(table.keyAt(slot)!);
      if (slot === KEYS.length + 10) member.raise(5);
    }
    expect(seen).toEqual(new Set(KEYS));
  });

  it('does not change a snapshot in progress', () => {
    const member = memberWith(KEYS);
    member.write('sadd', 'large', ...KEYS);
    const expected = member.beginSnapshot()();
    const finish = member.beginSnapshot();
    member.write('del', ...KEYS.slice(100, 150));
    member.write('set', 'before', '');
    member.raise(5);
    member.write('del', 'before', ...KEYS.slice(200, 250));
    for (const key of KEYS.slice(120, 260)) member.write('set', key, 'after');
    expect(finish()).toEqual(expected);
  });

  it('renumbers the slots only once', () => {
    const member = memberWith(KEYS, 5);
    member.raise(5);
    expect(pagesFrom(member, '0').flat()).toEqual(KEYS);
  });
});

it.each([
  { level: 4, digests: 1 },
  { level: 5, digests: 3 },
])(
  'the same keys in three table layouts give $digests distinct digests at feature level $level',
  ({ level, digests }) => {
    const members = [
      memberWith(KEYS, level),
      memberWith(KEYS.toReversed(), level),
      memberWith(KEYS, level, GAPS.toReversed()),
    ];
    expect(new Set(members.map((member) => member.stateDigest)).size).toBe(digests);
  },
);
