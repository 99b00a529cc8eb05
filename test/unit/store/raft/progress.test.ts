// The leader's progress of one member, and its window of messages in flight.

import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../../../src/base/assert.js';
import { Inflights } from '../../../../src/store/raft/inflights.js';
import { Progress } from '../../../../src/store/raft/progress.js';

const BYTES_MAX = 1000;

function progress(next: number, match = 0): Progress {
  const peer = new Progress('b', '', next, 2, BYTES_MAX);
  peer.match = match;
  return peer;
}

describe('Inflights', () => {
  it('is full at the message limit or the byte limit, and lets the last message exceed the byte limit', () => {
    const byCount = new Inflights(2, BYTES_MAX);
    byCount.add(1, 1);
    expect(byCount.full).toBe(false);
    byCount.add(2, 1);
    expect(byCount.full).toBe(true);
    const byBytes = new Inflights(9, 10);
    byBytes.add(1, 9);
    expect(byBytes.full).toBe(false);
    byBytes.add(2, 500);
    expect([byBytes.full, byBytes.bytes]).toEqual([true, 509]);
  });

  it('frees all messages up to an index', () => {
    const inflights = new Inflights(9, BYTES_MAX);
    for (const last of [3, 5, 9]) inflights.add(last, last);
    inflights.freeTo(2);
    expect(inflights.count).toBe(3);
    inflights.freeTo(6);
    expect([inflights.count, inflights.bytes]).toEqual([1, 9]);
    inflights.freeTo(100);
    expect([inflights.count, inflights.bytes]).toEqual([0, 0]);
  });

  it('rejects messages beyond the window and indexes that do not ascend', () => {
    const inflights = new Inflights(2, BYTES_MAX);
    inflights.add(5, 1);
    expect(() => inflights.add(5, 1)).toThrow(AssertionError);
    inflights.add(6, 1);
    expect(() => inflights.add(7, 1)).toThrow(AssertionError);
  });

  it('accepts lower indexes after it was cleared', () => {
    const inflights = new Inflights(2, BYTES_MAX);
    inflights.add(9, 4);
    inflights.clear();
    inflights.add(2, 1);
    expect([inflights.count, inflights.bytes]).toEqual([1, 1]);
  });
});

describe('Progress', () => {
  it('sends one message in the probe state and waits for the response', () => {
    const peer = progress(5);
    peer.sent(8, 10);
    expect([peer.paused, peer.next]).toEqual([true, 5]);
  });

  it('pipelines messages in the replicate state', () => {
    const peer = progress(5, 4);
    peer.replicate();
    peer.sent(8, 10);
    expect([peer.next, peer.inflights.count]).toEqual([9, 1]);
  });

  it('keeps match below next if an acknowledgement is ahead of what was sent', () => {
    const peer = progress(5);
    expect(peer.acknowledge(7)).toBe(true);
    expect([peer.match, peer.next]).toEqual([7, 8]);
    expect(peer.acknowledge(7)).toBe(false);
    expect(peer.acknowledge(3)).toBe(false);
    expect([peer.match, peer.next]).toEqual([7, 8]);
  });

  it.each([
    // state, match, next, rejected, hint -> taken, next
    ['probe', 0, 10, 9, 9, true, 9],
    ['probe', 0, 10, 9, 4, true, 5],
    ['probe', 0, 10, 9, 0, true, 1],
    ['probe', 3, 10, 9, 0, true, 4],
    ['probe', 0, 10, 8, 2, false, 10],
    ['probe', 5, 10, 5, 2, false, 10],
    ['probe', 0, 1, 0, 0, false, 1],
    ['replicate', 5, 10, 5, 2, false, 10],
    ['replicate', 5, 10, 9, 8, true, 9],
    ['replicate', 5, 10, 9, 2, true, 6],
    ['replicate', 5, 10, 12, 2, false, 10],
  ] as const)(
    'in state %s (match %i, next %i), a rejection of index %i with hint %i is accepted: %s, and next is %i',
    (state, match, next, rejected, hint, taken, after) => {
      const peer = progress(next, match);
      peer.state = state;
      expect(peer.reject(rejected, hint)).toBe(taken);
      expect(peer.next).toBe(after);
      if (taken) expect([peer.state, peer.paused]).toEqual(['probe', false]);
    },
  );

  it('ignores rejections in the snapshot state, then resumes after the snapshot index', () => {
    const peer = progress(5, 2);
    peer.awaitSnapshot(20);
    expect(peer.reject(4, 1)).toBe(false);
    peer.probe();
    expect([peer.state, peer.next]).toEqual(['probe', 21]);
  });

  it('continues after its match index if that is above the snapshot', () => {
    const peer = progress(5, 2);
    peer.awaitSnapshot(20);
    peer.acknowledge(30);
    peer.probe();
    expect(peer.next).toBe(31);
  });
});
