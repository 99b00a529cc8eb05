// Commands that need only a few elements must not walk or copy their whole collection.

import { afterEach, describe, expect, it, vi } from 'vitest';
import { PARTIAL_WALKS_LEVEL } from '../../../../src/base/feature-levels.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { FieldTable } from '../../../../src/store/keyspace/field-table.js';
import { RowBlock } from '../../../../src/store/keyspace/row-block.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

const SIZE = 5000;

afterEach(() => vi.restoreAllMocks());

function filled(level: number, statement: string): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  expect(member.write('EVAL', `for i = 1, ${SIZE} do ${statement} end`, '0')).toBeNull();
  return member;
}

describe('GEOSEARCH with ANY', () => {
  const ADD = "redis.call('GEOADD', 'places', 13 + i / 1e6, 52, i)";
  const SEARCH = 'GEOSEARCH places FROMLONLAT 13 52 BYRADIUS 10 km COUNT 70 ANY'.split(' ');

  function searchInScript(member: LoneMachine) {
    const before = member.machine.work;
    const reply = member.write('EVAL', 'return redis.call(unpack(ARGV))', '0', ...SEARCH);
    return { reply, work: member.machine.work - before };
  }

  it('stops at the last match', () => {
    const member = filled(PARTIAL_WALKS_LEVEL, ADD);
    const scoresRead = vi.spyOn(RowBlock.prototype, 'number');
    expect(member.read(...SEARCH)).toHaveLength(70);
    expect(scoresRead.mock.calls.length).toBeLessThan(SIZE / 10);
  });

  it('is charged for the whole area only at the earlier levels', () => {
    const earlier = searchInScript(filled(PARTIAL_WALKS_LEVEL - 1, ADD));
    const current = searchInScript(filled(PARTIAL_WALKS_LEVEL, ADD));
    expect(current.reply).toEqual(earlier.reply);
    expect(earlier.work).toBeGreaterThan(25 * SIZE);
    expect(current.work).toBeLessThan(earlier.work / 10);
  });
});

describe('a hash with expired fields that are not reclaimed yet', () => {
  /** The even fields have expired. An entry reclaims only some of them. */
  function halfExpired(): LoneMachine {
    const member = filled(
      PARTIAL_WALKS_LEVEL,
      "redis.call('HSETEX', 'h', 'PX', i % 2 == 0 and 10 or 1e6, 'FIELDS', 1, i, 'value')",
    );
    member.time += 10;
    member.write('SET', 'other', '1');
    return member;
  }

  it('is counted and sampled without a copy', () => {
    const member = halfExpired();
    const copies = vi.spyOn(FieldTable.prototype, 'copy');
    expect(member.read('HLEN', 'h')).toBe(SIZE / 2);
    const distinct = member.read('HRANDFIELD', 'h', '500') as string[];
    const repeating = member.read('HRANDFIELD', 'h', '-5000') as string[];
    const fields = [member.read('HRANDFIELD', 'h'), ...distinct, ...repeating];
    expect([new Set(distinct).size, repeating.length]).toEqual([500, 5000]);
    expect(fields.filter((field) => Number(field) % 2 !== 1)).toEqual([]);
    expect(copies).not.toHaveBeenCalled();
  });

  it('returns all its live fields for a larger count', () => {
    expect(halfExpired().read('HRANDFIELD', 'h', String(SIZE))).toHaveLength(SIZE / 2);
  });

  it('has the right count through random edits, at earlier and later times', () => {
    const rng = new Rng(1);
    const table = new FieldTable();
    const expiries = new Map<string, number>();
    for (let step = 0; step < 5000; step++) {
      const field = String(rng.below(step < 3000 ? 400 : 100));
      if (rng.below(4) === 0) {
        table.delete(field);
        expiries.delete(field);
      } else {
        table.set(field, 'value');
        expiries.set(field, 10 * rng.below(8));
        table.setExpireAt(table.find(field), expiries.get(field)!);
      }
      const now = (Math.floor(step / 50) * 7) % 80;
      const expired = [...expiries.values()].filter((at) => at > 0 && at <= now);
      expect(table.expiredAt(now)).toBe(expired.length);
    }
  });
});
