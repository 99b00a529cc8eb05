// Catching up a follower from the leader's on-disk log, when the follower's log diverges near the
// first entry in the leader's memory (the base).

import { afterAll, describe, expect, it } from 'vitest';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import type { Clock } from '../../../../../src/platform/time/clock.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import type { Append } from '../../../../../src/store/raft/messages.js';
import {
  type FeederDeps,
  feedHistory,
} from '../../../../../src/store/replica/snapshots/history-feeder.js';
import { openLogStore } from '../../../../../src/store/storage/log-recovery.js';
import {
  append,
  item,
  removeTemporaryDirectories,
  storeOptions,
  temporaryDirectory,
} from '../../storage/store-fixture.js';

afterAll(removeTemporaryDirectories);

/** Time passes only by waiting. */
function virtualClock(): Clock {
  let now = 0;
  return {
    ...systemClock,
    monotonic: () => now,
    after: (ms, run) => {
      now += ms;
      setImmediate(run);
      return { cancel: () => {} };
    },
  };
}

/** The terms of the leader's entries 1 to 25. Those after 19 are in memory. */
const LEADER_TERMS = [...Array<number>(17).fill(1), ...Array<number>(8).fill(2)];
const BASE = 19;

/** A member whose log differs from the leader's from some entry on. */
function fakeFollower(followerTerms: readonly number[], delayedThrough: number) {
  const log = [...followerTerms];
  const progress = {
    term: 2,
    match: 0,
    hint: log.length,
    refusals: 1,
    base: BASE,
    commitIndex: 25,
  };
  const take = ({ prevIndex, prevTerm, entries }: Append<unknown>): void => {
    // Earlier appends arrive just before this one, and commit their entries.
    if (prevIndex < delayedThrough) {
      log.push(...LEADER_TERMS.slice(log.length, delayedThrough));
      progress.match = delayedThrough;
      return;
    }
    if (prevIndex > 0 && log[prevIndex - 1] !== prevTerm) {
      progress.refusals++;
      progress.hint = Math.min(prevIndex, log.length);
      while (progress.hint > 0 && log[progress.hint - 1]! > prevTerm) progress.hint--;
      return;
    }
    log.length = prevIndex;
    for (const { term } of entries) log.push(term);
    progress.match = log.length;
  };
  return { log, progress, take };
}

async function feed(followerTerms: readonly number[], delayedThrough = 0) {
  const { store } = await openLogStore(storeOptions(temporaryDirectory()));
  for (const [at, term] of LEADER_TERMS.entries()) await append(store, item(at + 1, term));
  const { log, progress, take } = fakeFollower(followerTerms, delayedThrough);
  const deps = {
    nodeId: 'a',
    core: { bulkProgress: () => (progress.match >= BASE ? null : { ...progress }) },
    store,
    links: { isUp: () => true, send: take, flush: () => {} },
    disk: systemDisk,
    clock: virtualClock(),
  };
  const outcome = await feedHistory(deps as unknown as FeederDeps, 'b', null);
  await store.close();
  return { outcome, log, virtualMs: deps.clock.monotonic() };
}

describe('catch-up from the on-disk log', () => {
  it("replaces a conflicting log that ends at the leader's base", async () => {
    const { outcome, log } = await feed(Array<number>(BASE).fill(1));
    expect(outcome).toBe('done');
    expect(log.slice(0, BASE)).toEqual(LEADER_TERMS.slice(0, BASE));
  });

  it("replaces a conflicting log that ends after the leader's base", async () => {
    const { outcome, log } = await feed(Array<number>(BASE + 4).fill(1));
    expect(outcome).toBe('done');
    expect(log.slice(0, BASE)).toEqual(LEADER_TERMS.slice(0, BASE));
  });

  it('does not change a follower log that already matches the leader up to the compaction point', async () => {
    const { outcome, log } = await feed(LEADER_TERMS.slice(0, BASE));
    expect(outcome).toBe('done');
    expect(log).toEqual(LEADER_TERMS.slice(0, BASE));
  });

  it('continues without a wait after delayed appends have overtaken it', async () => {
    const result = await feed(LEADER_TERMS.slice(0, 10), 15);
    expect(result).toEqual({ outcome: 'done', log: LEADER_TERMS.slice(0, BASE), virtualMs: 0 });
  });

  it('sends all entries to a follower with an empty log', async () => {
    const { outcome, log } = await feed([]);
    expect(outcome).toBe('done');
    expect(log.slice(0, BASE)).toEqual(LEADER_TERMS.slice(0, BASE));
  });
});
