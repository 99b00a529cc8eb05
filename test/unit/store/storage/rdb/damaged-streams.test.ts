// Corrupt stream payloads without a checksum must either be rejected or work with every command,
// because an exception in `apply` would crash all members.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { dumpValue, restoreValue } from '../../../../../src/store/storage/rdb/dump.js';
import { Subject } from '../../../../compat/subject.js';
import { SCALE, tries } from '../../../../harness/scale.js';
import { randomStream } from './contents.js';

const COMMANDS = `
  xrange k - +; xrevrange k + -; xinfo stream k full count 0; xinfo groups k; copy k c; dump k
  xreadgroup group workers a streams k 0; xreadgroup group workers b streams k >
  xautoclaim k workers c 0 - count 20; xpending k workers - + 1000; xgroup delconsumer k workers a
  xadd k * f v; xadd k * id 1 data 2 x 3; xtrim k maxlen ~ 50; xtrim k maxlen 9; xtrim k minid 5
  debug digest; xadd k maxlen 0 * f v`
  .split(/[;\n]/)
  .map((line) => line.trim().split(' '))
  .filter(([name]) => name !== '');

/** Changes a few bytes, or removes some, and leaves out the checksum. */
function damaged(payload: string, rng: Rng): string {
  const bytes = Buffer.from(payload, 'latin1');
  const body = bytes.length - 10;
  for (let left = 1 + rng.below(3); left > 0; left--) {
    const at = 1 + rng.below(body - 1);
    bytes[at] = rng.below(2) === 0 ? rng.below(256) : bytes[at]! ^ (1 << rng.below(8));
  }
  bytes.fill(0, body + 2);
  const cut = rng.below(20) === 0 ? rng.below(9) : 0;
  return bytes.latin1Slice(0, body - cut) + bytes.latin1Slice(body);
}

describe('damaged streams', () => {
  it('are either rejected by RESTORE or usable by every command', () => {
    const rng = new Rng(SCALE);
    const subject = new Subject();
    let restored = 0;
    const runs = tries(1500);
    for (let run = 0; run < runs; run++) {
      const value = randomStream(rng, 1 + rng.below(12), [1, 3]);
      const found = restoreValue(damaged(dumpValue(value)!, rng));
      if (found === null || found === undefined) continue;
      restored++;
      subject.reset();
      subject.keyspace.database(0).set('k', found);
      const before = dumpValue(found)!;
      expect(dumpValue(restoreValue(before)!)).toBe(before);
      for (const args of COMMANDS) subject.execute(args);
      for (const { id } of [...(subject.keyspace.database(0).peek('c', 0) as typeof value)]) {
        expect(subject.execute(['xdel', 'c', `${id.ms}-${id.seq}`])).toBe(1);
      }
      expect(subject.execute(['xlen', 'c'])).toBe(0);
    }
    expect(restored).toBeGreaterThan(runs / 50);
    expect(restored).toBeLessThan(runs);
  });
});
