// Reads wait for their index, share requests, and time out.

import { beforeEach, describe, expect, it } from 'vitest';
import { Reads } from '../../../../../src/store/replica/reads/reads.js';

function read(log: string[], name: string) {
  return { onReadable: () => void log.push(name), onFailed: () => void log.push(`${name} failed`) };
}

describe('linearizable reads', () => {
  it('of one turn share a request and wait until its index is applied', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    reads.add(read(log, 'a'));
    reads.add(read(log, 'b'));
    reads.dispatch(0);
    expect(requestIds).toHaveLength(1);
    reads.answered(requestIds[0]!, 10, 8);
    expect(log).toEqual([]);
    reads.applied(9);
    expect(log).toEqual([]);
    reads.applied(10);
    expect(log).toEqual(['a', 'b']);
  });

  it('run after the onCurrent callback, which fires once when the member has caught up', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    reads.onCurrent = () => void log.push(`current: ${reads.isCurrent}`);
    for (const name of ['a', 'b']) {
      reads.add(read(log, name));
      reads.dispatch(0);
      reads.answered(requestIds.at(-1)!, 5, 5);
    }
    expect(log).toEqual(['current: true', 'a', 'b']);
  });

  it('do not wait behind a background check', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    reads.add({ ...read(log, 'check'), isBackground: true });
    expect([requestIds.length, reads.inFlight]).toEqual([1, 0]);
    reads.add(read(log, 'a'));
    reads.dispatch(0);
    expect(requestIds).toHaveLength(2);
    reads.answered(requestIds[0]!, 5, 5);
    expect([log, reads.inFlight]).toEqual([['check'], 1]);
    reads.answered(requestIds[1]!, 5, 5);
    expect([log, reads.inFlight]).toEqual([['check', 'a'], 0]);
  });

  it('ask again for an index that may never commit, and keep a committed one', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    for (const index of [6, 9]) {
      reads.add(read(log, `at ${index}`));
      reads.dispatch(0);
      reads.answered(requestIds.at(-1)!, index, 5);
    }
    reads.retryAbove(6);
    reads.poll(50, -1000);
    expect(requestIds).toHaveLength(3);
    reads.answered(requestIds[2]!, 7, 5);
    reads.applied(7);
    expect(log).toEqual(['at 6', 'at 9']);
  });

  it('do not run on the answer to another request', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    reads.add(read(log, 'a'));
    reads.dispatch(0);
    reads.answered(requestIds[0]! + 1, 1, 99);
    expect(log).toEqual([]);
  });

  it('that are refused or lost are requested again with a new id, until they time out', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    reads.add(read(log, 'a'));
    reads.dispatch(0);
    reads.answered(requestIds[0]!, -1, 0);
    reads.poll(50, -1000);
    expect(requestIds).toHaveLength(2);
    expect(new Set(requestIds).size).toBe(2);
    reads.poll(400, -1000);
    expect(requestIds).toHaveLength(3);
    reads.answered(requestIds[1]!, 1, 1);
    expect(log).toEqual([]);
    reads.poll(5000, 4000);
    expect(log).toEqual(['a failed']);
  });

  it('time out if their index is never applied', () => {
    const requestIds: number[] = [];
    const log: string[] = [];
    const reads = new Reads((id) => void requestIds.push(id));
    reads.add(read(log, 'a'));
    reads.dispatch(0);
    reads.answered(requestIds[0]!, 10, 8);
    reads.poll(5000, 4000);
    expect(log).toEqual(['a failed']);
  });
});

describe('speculative reads', () => {
  const log: string[] = [];
  let id = 0;
  let reads: Reads;

  function startRead(appliedIndex: number): void {
    log.length = 0;
    reads.add({
      runEarly: () => void log.push('early'),
      onReadable: (earlyCounts) => void log.push(earlyCounts ? 'counts' : 'runs'),
      onFailed() {},
    });
    reads.dispatch(0);
    reads.runEarly(appliedIndex);
  }

  beforeEach(() => {
    reads = new Reads((asked) => {
      id = asked;
    });
    startRead(5);
    reads.answered(id, 5, 5);
  });

  it('are valid if the read index was already applied when they ran', () => {
    startRead(5);
    reads.answered(id, 5, 9);
    expect(log).toEqual(['early', 'counts']);
  });

  it('are rerun if the read index was applied later, which suspends speculation', () => {
    startRead(5);
    reads.answered(id, 6, 6);
    expect(log).toEqual(['early', 'runs']);
    startRead(6);
    expect(log).toEqual([]);
  });

  it('are rerun if their request was retried', () => {
    startRead(5);
    reads.poll(400, -1000);
    reads.runEarly(5);
    reads.answered(id, 5, 5);
    expect(log).toEqual(['early', 'runs']);
  });
});

it('calls an onCurrent listener that is set after the member has caught up', () => {
  const reads = new Reads(() => {});
  let calls = 0;
  reads.becomeCurrent();
  reads.onCurrent = () => void calls++;
  reads.becomeCurrent();
  expect(calls).toBe(1);
});

it('finishes reads over a link with a round trip of 300 ms, later ones with a single request', () => {
  const sentAt: number[] = [];
  const log: string[] = [];
  let now = 0;
  const reads = new Reads(() => void sentAt.push(now));
  for (; now < 3000; now += 50) {
    if (now % 1000 === 0) reads.add(read(log, `at ${now}`));
    reads.dispatch(now);
    reads.poll(now, -1);
    reads.answered(sentAt.indexOf(now - 300) + 1, 1, 1);
  }
  expect(log).toEqual(['at 0', 'at 1000', 'at 2000']);
  expect(sentAt).toEqual([0, 200, 1000, 2000]);
});
