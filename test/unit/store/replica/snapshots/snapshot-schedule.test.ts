// When a snapshot is due.

import { describe, expect, it } from 'vitest';
import { WORK_PER_MS } from '../../../../../src/store/keyspace/work.js';
import { SnapshotSchedule } from '../../../../../src/store/replica/snapshots/snapshot-schedule.js';

const POLICY = { intervalWrites: 1000, intervalMs: 300_000, intervalMsMin: 10_000 };
const MB = 2 ** 20;

/** A member whose last snapshot has `snapshotBytes`, and what it has applied since. */
function memberWith(snapshotBytes: number) {
  const machine = { writes: 1, work: 0 };
  const time = { ms: 0 };
  const clock = { now: () => time.ms, monotonic: () => time.ms };
  const snapshot = { bytes: snapshotBytes, index: 1, term: 1, path: '' };
  const schedule = new SnapshotSchedule(POLICY, clock, machine, { logBytes: 100, snapshot });
  return { machine, time, schedule };
}

describe('a snapshot', () => {
  it('is due before the log outgrows the memory that a restart has for it', () => {
    const clock = { now: () => 0, monotonic: () => 0 };
    const store = { logBytes: 100 * MB, snapshot: null };
    const memory = { hardLimit: 1024 * MB };
    const schedule = new SnapshotSchedule(POLICY, clock, { writes: 1, work: 0 }, store, memory);
    expect(schedule.due).toBe(false);
    memory.hardLimit = 128 * MB;
    expect(schedule.due).toBe(true);
  });

  it('follows long scripts, although the log is small', () => {
    const { machine, time, schedule } = memberWith(MB);
    time.ms = POLICY.intervalMsMin;
    expect(schedule.due).toBe(false);
    machine.work += 5000 * WORK_PER_MS;
    expect(schedule.due).toBe(true);
    schedule.succeeded(machine);
    machine.writes++;
    time.ms += POLICY.intervalMsMin;
    expect(schedule.due).toBe(false);
  });

  it('does not follow scripts that are repeated faster than it is loaded', () => {
    const { machine, time, schedule } = memberWith(1000 * MB);
    time.ms = POLICY.intervalMsMin;
    machine.work += 5000 * WORK_PER_MS;
    expect(schedule.due).toBe(false);
    machine.work += 30_000 * WORK_PER_MS;
    expect(schedule.due).toBe(true);
  });

  it('keeps its least distance to the one before', () => {
    const { machine, time, schedule } = memberWith(MB);
    machine.work += 5000 * WORK_PER_MS;
    time.ms = POLICY.intervalMsMin - 1;
    expect(schedule.due).toBe(false);
  });
});
