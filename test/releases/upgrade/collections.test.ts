// Version 0.5.0 keeps collections as JavaScript objects, and this one keeps them as bytes. At
// feature level 5 both must apply a log alike: replies, order, sizes, counted work, snapshots and
// digests.

import { afterAll, describe, expect, it } from 'vitest';
import { Rng } from '../../../src/base/rng.js';
import { encodeReply } from '../../../src/store/resp/encoder.js';
import { randomCollectionCommand } from '../../harness/collection-commands.js';
import { LoneMachine } from '../../harness/lone-machine.js';
import { hasRelease } from '../../harness/releases.js';
import { tries } from '../../harness/scale.js';
import {
  removeTemporaryDirectories,
  temporaryDirectory,
} from '../../unit/store/storage/store-fixture.js';
import { CALL_AND_FLUSH_WORK, releasedMember, releasedModule } from './released-member.js';

const ROUNDS = 10;

class VersionPair {
  readonly released = releasedMember('0.5.0');
  readonly current = new LoneMachine();
  readonly #code = {
    ...releasedModule('0.5.0', 'replica/snapshots/snapshot-aux.js'),
    ...releasedModule('0.5.0', 'storage/rdb/snapshot-writer.js'),
    ...releasedModule('0.5.0', 'resp/encoder.js'),
  };

  constructor() {
    for (const member of [this.released, this.current]) member.raise(5);
  }

  /** Applies a command to both versions, and returns the reply as RESP3. */
  write(args: readonly string[], elapsedMs = 1): string {
    const [expected, actual] = [this.released, this.current].map((member) => {
      const encode = member === this.current ? encodeReply : this.#code.encodeReply;
      const { machine } = member;
      const before = machine.work;
      member.time += elapsedMs;
      const reply = member.pipeline([args])[0];
      const texts: string[] = [encode(reply, 2), encode(reply, 3)];
      return { texts, work: machine.work - before, bytes: machine.keyspace.bytes };
    });
    expect(
      actual,
      args
        .slice(0, 9)
        .map((arg) => arg.slice(0, 20))
        .join(' '),
    ).toEqual(expected);
    return actual!.texts[1]!;
  }

  /** The current version writes its snapshot while `change` runs. */
  compareSnapshots(change: () => void): void {
    const { machine, snapshotMeta } = this.released;
    const aux = this.#code.auxOf(snapshotMeta, machine.dumpState());
    const writer = new this.#code.SnapshotWriter(machine.keyspace, aux);
    while (!writer.step(1000));
    // Version 0.5.0 does not record the history of terms.
    const finish = this.current.beginSnapshot('helios-terms');
    change();
    const { file, digest } = finish();
    expect(digest).toBe(this.#code.withState(writer, aux));
    expect(file.equals(Buffer.concat(writer.drain()))).toBe(true);
  }
}

afterAll(removeTemporaryDirectories);

describe.skipIf(!hasRelease('0.5.0'))('collections at feature level 5 equal those of 0.5.0', () => {
  it.each([
    { scale: 0, commands: 6000 },
    { scale: 40, commands: 4000 },
    { scale: 200, commands: 4000 },
    { scale: 1000, commands: 2500 },
    { scale: 9000, commands: 600 },
  ])('with runs of up to $scale elements', async ({ scale, commands }) => {
    const path = `${temporaryDirectory()}/dump.rdb`;
    for (let seed = 1; seed <= tries(1); seed++) {
      const rng = new Rng(1000 * seed + scale);
      const pair = new VersionPair();
      const change = (): void => {
        for (let i = 0; i < commands / ROUNDS; i++) {
          const args = randomCollectionCommand(rng, scale);
          const inScript = args[0] !== 'config' && args.length < 1000 && rng.below(4) === 0;
          pair.write(inScript ? ['eval', CALL_AND_FLUSH_WORK, '0', ...args] : args);
        }
      };
      for (let round = 1; round <= ROUNDS; round++) {
        pair.compareSnapshots(change);
        if (round % 3 === 0) await pair.current.reload(path);
      }
    }
  });

  it('when a script reads expired fields that are not yet deleted', () => {
    const pair = new VersionPair();
    for (let i = 100; i < 400; i++) {
      pair.write(['hset', `h${i}`, 'a', '1', 'b', '2'], 0);
      pair.write(['hpexpire', `h${i}`, '5', 'fields', '1', 'a'], 0);
    }
    const script = `redis.call('hlen', 'h399'); ${CALL_AND_FLUSH_WORK}`;
    expect(pair.write(['eval', script, '0', 'hlen', 'h399'], 10)).toBe(':1\r\n');
    expect(pair.current.machine.keyspace.hasExpiringFields).toBe(true);
  });

  it('when the memory limit refuses writes', () => {
    const pair = new VersionPair();
    for (const member of [pair.released, pair.current]) {
      member.memoryLimits = { refuseAbove: 50_000, hard: 50_000 };
    }
    const replies = Array.from({ length: 200 }, (_, i) =>
      pair.write(['hset', `session:${i}`, 'data', 'x'.repeat(70)]),
    );
    expect([replies[0], replies.at(-1)!.slice(0, 4)]).toEqual([':1\r\n', '-OOM']);
  });

  it.each([100, 20_000])('when a ZSCAN of %i members alternates between the versions', (size) => {
    const pair = new VersionPair();
    const members = Array.from({ length: size }, (_, i) => String(i).padEnd(70, 'x'));
    pair.write(['zadd', 'z', ...members.flatMap((member) => ['1', member])]);
    const seen = new Set<string>();
    let calls = 0;
    for (let cursor = '0'; calls === 0 || cursor !== '0'; calls++) {
      const member = calls % 2 === 0 ? pair.released : pair.current;
      const [next, found] = member.write('zscan', 'z', cursor, 'noscores') as [string, string[]];
      for (const name of found) seen.add(name);
      cursor = next;
    }
    expect(calls).toBeGreaterThan(size / 40);
    expect([...seen].sort()).toEqual(members.sort());
  });
});
