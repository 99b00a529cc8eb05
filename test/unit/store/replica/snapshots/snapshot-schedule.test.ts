// When a snapshot is due.

import { describe, expect, it } from 'vitest';
import { WORK_PER_MS } from '../../../../../src/store/keyspace/work.js';
import { SnapshotSchedule } from '../../../../../src/store/replica/snapshots/snapshot-schedule.js';

const POLICY = { intervalWrites: 1000, intervalMs: 300_000, intervalMsMin: 10_000 };
const MB = 2 ** 20;
const DAY = 86_400_000;

/** A member whose last snapshot is `bytes` large and `ageMs` old, with one write since. */
function memberWith(bytes: number, policy = POLICY, ageMs = 0) {
  const machine = { writes: 0, work: 0, time: -ageMs, keyspace: { totalBytes: bytes } };
  const time = { ms: 0 };
  const clock = { now: () => time.ms, monotonic: () => time.ms };
  const store = { logBytes: 100, snapshot: { bytes, index: 1, term: 1, path: '' } };
  const memory = { hardLimit: 1024 * MB };
  const schedule = new SnapshotSchedule(policy, clock, machine, store, memory);
  machine.writes++;
  const dueAt = (ms: number): boolean => {
    time.ms = ms;
    return schedule.due;
  };
  return { machine, time, store, memory, schedule, dueAt };
}

describe('a snapshot', () => {
  it('of small data is due at each interval', () => {
    const { dueAt } = memberWith(MB);
    expect([POLICY.intervalMs - 1, POLICY.intervalMs].map(dueAt)).toEqual([false, true]);
  });

  it('of large data waits until the log is half as large', () => {
    const { store, dueAt } = memberWith(100 * MB);
    store.logBytes = 49 * MB;
    expect(dueAt(POLICY.intervalMs)).toBe(false);
    store.logBytes = 50 * MB;
    expect(dueAt(POLICY.intervalMs)).toBe(true);
  });

  it('is due daily after writes, even if local snapshots were taken meanwhile', () => {
    const { schedule, dueAt } = memberWith(100 * MB);
    expect(dueAt(DAY / 2)).toBe(false);
    schedule.succeeded(schedule.mark());
    expect([DAY - 1, DAY].map(dueAt)).toEqual([false, true]);
    schedule.checkpointed();
    expect(dueAt(3 * DAY)).toBe(false);
  });

  it('is due daily across restarts', () => {
    const { dueAt } = memberWith(100 * MB, POLICY, DAY / 2);
    expect([DAY / 2 - 1, DAY / 2].map(dueAt)).toEqual([false, true]);
  });

  it.each([0, 7 * DAY])('is not due daily with an interval of %d ms', (intervalMs) => {
    expect(memberWith(100 * MB, { ...POLICY, intervalMs }).dueAt(6 * DAY)).toBe(false);
  });

  it('is due once after half of the data has expired', () => {
    const { machine, schedule, dueAt } = memberWith(100 * MB);
    machine.writes = 0;
    machine.keyspace.totalBytes = 51 * MB;
    expect(dueAt(POLICY.intervalMsMin)).toBe(false);
    machine.keyspace.totalBytes = 49 * MB;
    expect([20_000, 23_000].map(dueAt)).toEqual([false, true]);
    schedule.succeeded(schedule.mark());
    expect(dueAt(2 * DAY)).toBe(false);
  });

  it('waits while a backlog drains, but not while its size fluctuates', () => {
    const { machine, dueAt } = memberWith(100 * MB);
    const due = [49, 40, 30, 20, 10, 15, 10].map((megabytes, step) => {
      machine.keyspace.totalBytes = megabytes * MB;
      return dueAt(POLICY.intervalMsMin + 2000 * step);
    });
    expect(due.indexOf(true)).toBe(6);
  });

  it('of 3 GB is due after 1500 MB of log', () => {
    const { store, memory, schedule } = memberWith(3000 * MB);
    memory.hardLimit = 384 * MB;
    store.logBytes = 1500 * MB;
    expect([schedule.due, schedule.overdue]).toEqual([false, false]);
    store.logBytes++;
    expect(schedule.due).toBe(true);
    expect(schedule.logGrowthMax).toBe(1500 * MB);
  });

  it('rewrites a growing mail backlog at most six times in total', () => {
    const { machine, store, memory, schedule, time, dueAt } = memberWith(0);
    memory.hardLimit = 384 * MB;
    let written = 0;
    for (let mail = MB; mail <= 20_000 * MB; mail += MB) {
      // A deferred message is logged as base64, and then once more as raw bytes.
      store.logBytes += 2.4 * MB;
      machine.keyspace.totalBytes = mail;
      machine.writes += 60;
      if (!dueAt(time.ms + 1000)) continue;
      written += mail;
      store.snapshot.bytes = mail;
      store.logBytes = 0;
      schedule.succeeded(schedule.mark());
      schedule.checkpointed();
      expect(written / mail).toBeLessThan(6);
    }
    expect(written).toBeGreaterThan(20_000 * MB);
  });

  it('is due before the log becomes too large to replay within the memory limit', () => {
    const { store, memory, schedule } = memberWith(MB);
    store.logBytes = 100 * MB;
    expect(schedule.due).toBe(false);
    memory.hardLimit = 128 * MB;
    expect(schedule.due).toBe(true);
  });

  it('is due after long scripts, even if the log is small', () => {
    const { machine, time, schedule } = memberWith(MB);
    time.ms = POLICY.intervalMsMin;
    expect(schedule.due).toBe(false);
    machine.work += 5000 * WORK_PER_MS;
    expect(schedule.due).toBe(true);
    schedule.succeeded(schedule.mark());
    machine.writes++;
    time.ms += POLICY.intervalMsMin;
    expect(schedule.due).toBe(false);
  });

  it('is not due if replaying the scripts is faster than loading a snapshot', () => {
    const { machine, time, schedule } = memberWith(1000 * MB);
    time.ms = POLICY.intervalMsMin;
    machine.work += 5000 * WORK_PER_MS;
    expect(schedule.due).toBe(false);
    machine.work += 30_000 * WORK_PER_MS;
    expect(schedule.due).toBe(true);
  });

  it('is not due before the minimum interval has passed', () => {
    const { machine, time, schedule } = memberWith(MB);
    machine.work += 5000 * WORK_PER_MS;
    time.ms = POLICY.intervalMsMin - 1;
    expect(schedule.due).toBe(false);
  });
});
