// What feeds do from FEED_UPKEEP_LEVEL on: they bound pending IDs, and report a recovery.

import { describe, expect, it } from 'vitest';
import { FEED_UPKEEP_LEVEL, FEEDS_LEVEL } from '../../../../../src/base/feature-levels.js';
import { DISCARD_RESULTS } from '../../../../../src/store/machine/machine.js';
import type { LoneMachine } from '../../../../harness/lone-machine.js';
import { eventsOf, machineWith, run, runAll } from './feed-machine.js';

function feedAt(level: number): LoneMachine {
  const lone = machineWith('FEED CREATE events PREFIX k MAXSIZE 16kb', 'XGROUP CREATE events g 0');
  lone.raise(level);
  return lone;
}

/** Causes 3,000 events, and reads them all without XACK. */
function readCarelessly(lone: LoneMachine, ...afterEachRead: string[]): void {
  for (let round = 0; round < 30; round++) {
    runAll(
      lone,
      `MSET${' k v'.repeat(100)}`,
      'XREADGROUP GROUP g ann STREAMS events >',
      ...afterEachRead,
    );
  }
}

function pendingCount(lone: LoneMachine): unknown {
  return (run(lone, 'XPENDING events g') as unknown[])[0];
}

describe('a reader that never acknowledges', () => {
  it('has a pending ID for exactly the events that the feed still holds', () => {
    const lone = feedAt(FEED_UPKEEP_LEVEL);
    readCarelessly(lone);
    expect(pendingCount(lone)).toBe(run(lone, 'XLEN events'));
    expect(lone.machine.keyspace.bytes).toBeLessThan(64 * 1024);
  });

  it('is bounded if it trims the stream itself', () => {
    const lone = feedAt(FEED_UPKEEP_LEVEL);
    readCarelessly(lone, 'XTRIM events MAXLEN 0');
    expect(pendingCount(lone)).toBe(100);
  });

  it.each(['FLUSHALL', 'MSET k 1 k 2 k 3'])(
    'keeps its backlog until the upgrade and %s',
    (line) => {
      const lone = feedAt(FEEDS_LEVEL);
      readCarelessly(lone);
      runAll(lone, 'FLUSHALL');
      expect(pendingCount(lone)).toBe(3000);
      lone.raise(FEED_UPKEEP_LEVEL);
      runAll(lone, line);
      expect(pendingCount(lone)).toBe(0);
      expect(lone.machine.keyspace.bytes).toBeLessThan(20 * 1024);
    },
  );

  it('is bounded on Redis replicas too', () => {
    const lone = feedAt(FEED_UPKEEP_LEVEL);
    let acknowledged = 0;
    lone.machine.setEffectsListener({
      changed: (commands) => {
        acknowledged += commands.filter(({ args }) => args[0] === 'XACK').length;
      },
      lost: (reason) => expect.fail(reason),
      deletionFor: () => 'DEL',
    });
    readCarelessly(lone);
    expect(acknowledged).toBe(3000 - Number(run(lone, 'XLEN events')));
  });
});

it.each([
  { level: FEEDS_LEVEL, events: [] },
  { level: FEED_UPKEEP_LEVEL, events: ['1 rollback'] },
])('a disaster recovery at level $level appends $events', ({ level, events }) => {
  const lone = feedAt(level);
  const { machine, time } = lone;
  const lastIndex = machine.appliedIndex;
  const payload = Buffer.from(
    JSON.stringify({ roster: { level, timeline: { fork: { lastIndex } } } }),
  );
  for (const index of [lastIndex + 1, lastIndex + 2]) {
    const position = { index, term: 2, time, seed: 0, outOfMemory: false };
    machine.apply({ ...position, kind: 'config', runs: [], payload }, DISCARD_RESULTS);
  }
  expect(eventsOf(lone)).toEqual(events);
});
