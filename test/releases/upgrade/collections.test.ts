// Version 0.5.0 keeps collections as JavaScript objects, and later ones keep them as bytes. At the
// level of each release, this version must apply a log as the release did: replies, order, sizes,
// counted work, snapshots and digests.

import { afterAll, describe, expect, it } from 'vitest';
import { Rng } from '../../../src/store/base/rng.js';
import { randomCollectionCommand } from '../../harness/collection-commands.js';
import {
  removeTemporaryDirectories,
  temporaryDirectory,
} from '../../unit/store/storage/store-fixture.js';
import { CALL_AND_FLUSH_WORK, RecordedMember } from './recorded-member.js';
import { recordedReleases } from './recording.js';

const ROUNDS = 10;
const RUNS_OF_EVERY_RELEASE = [{ scale: 200, commands: 4000 }];
const RUNS_OF_0_5_0 = [
  ...RUNS_OF_EVERY_RELEASE,
  { scale: 0, commands: 6000 },
  { scale: 40, commands: 4000 },
  { scale: 1000, commands: 2500 },
  { scale: 9000, commands: 600 },
];

afterAll(removeTemporaryDirectories);

describe.each(recordedReleases('0.5.0'))('collections equal those of %s', (release) => {
  const runs = release === '0.5.0' ? RUNS_OF_0_5_0 : RUNS_OF_EVERY_RELEASE;

  it.each(runs)('with runs of up to $scale elements', async ({ scale, commands }) => {
    const path = `${temporaryDirectory()}/dump.rdb`;
    const rng = new Rng(1000 + scale);
    const member = new RecordedMember(release, `collections of ${scale}`);
    const change = (): void => {
      for (let i = 0; i < commands / ROUNDS; i++) {
        const args = randomCollectionCommand(rng, scale);
        member.advanceTime(1);
        if (args[0] !== 'config' && args.length < 1000 && rng.below(4) === 0) {
          member.runInScript(...args);
        } else {
          member.run(...args);
        }
      }
    };
    for (let round = 1; round <= ROUNDS; round++) {
      member.snapshot(change);
      if (round % 3 === 0) await member.restart(path);
    }
  });

  it('when a script reads expired fields that are not yet deleted', () => {
    const member = new RecordedMember(release, 'expired fields');
    for (let i = 100; i < 400; i++) {
      member.run('hset', `h${i}`, 'a', '1', 'b', '2');
      member.run('hpexpire', `h${i}`, '5', 'fields', '1', 'a');
    }
    member.advanceTime(10);
    const script = `redis.call('hlen', 'h399'); ${CALL_AND_FLUSH_WORK}`;
    expect(member.run('eval', script, '0', 'hlen', 'h399').reply).toBe(':1\r\n');
  });
});

describe.each(recordedReleases('0.4.0'))('the memory limit acts as in %s', (release) => {
  it('on writes', () => {
    const member = new RecordedMember(release, 'refused writes');
    member.limitMemory({ refuseAbove: 20_000, hard: 20_000 });
    const replies = Array.from(
      { length: 200 },
      (_, i) => member.run('hset', `session:${i}`, 'data', 'x'.repeat(70)).reply,
    );
    expect([replies[0], replies.at(-1)!.slice(0, 4)]).toEqual([':1\r\n', '-OOM']);
  });

  it('on a script that reads a large set many times in one call', () => {
    const member = new RecordedMember(release, 'refused reads');
    member.run('sadd', 's', ...Array.from({ length: 2000 }, (_, i) => String(i).padEnd(1000, 'x')));
    member.limitMemory({ refuseAbove: 2 ** 23, hard: 2 ** 23 });
    for (let sources = 25; sources <= 31; sources++) {
      member.runInScript('zunionstore', 'z', String(sources), ...new Array(sources).fill('s'));
    }
  });
});
