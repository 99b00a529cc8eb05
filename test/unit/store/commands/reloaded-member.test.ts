// Two members apply the same log of commands on collections, and one of them restarts from
// snapshots. Both must have the same replies, work, data, order, encodings, accounted bytes and
// snapshots, while the limits of packed collections change and records are moved.
// determinism.test.ts is similar for commands of all types.

import { afterAll, describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { randomCollectionCommand } from '../../../harness/collection-commands.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { sampled, tries } from '../../../harness/scale.js';
import { dumpExactly, writeRdb } from '../storage/rdb/contents.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../storage/store-fixture.js';

/** Two members with the same log. */
class MemberPair {
  readonly longRunning = new LoneMachine();
  readonly reloaded = new LoneMachine();
  readonly #rng: Rng;
  #entries = 0;

  constructor(seed: number) {
    this.#rng = new Rng(seed);
    for (const member of [this.longRunning, this.reloaded]) member.raise(FEATURE_LEVEL);
  }

  write(): void {
    const words = randomCollectionCommand(this.#rng);
    const inScript = words[0] !== 'config' && this.#rng.below(4) === 0;
    const args = inScript ? ['eval', 'return redis.call(unpack(ARGV))', '0', ...words] : words;
    const time = 1_000_000 + this.#entries++;
    const [expected, found] = [this.longRunning, this.reloaded].map((member) => {
      member.time = time;
      const before = member.machine.work;
      const reply = member.write(...args);
      return { time, args, reply, work: member.machine.work - before };
    });
    expect(found).toEqual(expected);
  }

  /** Compares the reloaded member's snapshot with one that the other writes during changes. */
  compare(): void {
    expect(stateOf(this.reloaded)).toEqual(stateOf(this.longRunning));
    const expected = writeRdb(this.reloaded.machine.keyspace);
    const found = writeRdb(this.longRunning.machine.keyspace, () => this.write());
    expect(found.equals(expected)).toBe(true);
  }
}

/** Contents in order with encodings, and accounted bytes. */
function stateOf({ machine: { keyspace } }: LoneMachine): unknown {
  const contents = [0, 1].map((db) => [...dumpExactly(keyspace, db)]);
  return { contents, bytes: keyspace.databases.map(({ bytes }) => bytes) };
}

afterAll(removeTemporaryDirectories);

describe('a member that is repeatedly reloaded from a snapshot', () => {
  it('stays identical to a member that never restarts', async () => {
    const path = `${temporaryDirectory()}/dump.rdb`;
    for (let seed = 1; seed <= tries(3); seed++) {
      const pair = new MemberPair(seed);
      for (let i = 1; i <= sampled(3000); i++) {
        pair.write();
        if (i % 100 > 0) continue;
        pair.compare();
        await pair.reloaded.reload(path);
      }
    }
  });
});
