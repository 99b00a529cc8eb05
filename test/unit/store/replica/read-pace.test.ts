// When a request for a read index leaves, and when the node stays awake for its answer.

import { describe, expect, it } from 'vitest';
import { ReadPace } from '../../../../src/store/replica/read-pace.js';

/** After many requests for so many clients, each answered in `answerMs`. The time is 1000 ms. */
function paceAfter(clients: number, answerMs: number, pace = new ReadPace()): ReadPace {
  for (let now = 900; now < 1000; now += 2) {
    while (!pace.shouldRequest(clients, false, now));
    pace.shouldRequest(0, false, now + answerMs);
  }
  return pace;
}

/** Whether it asks in turns with so many waiting clients, `ms` apart. */
function turns(pace: ReadPace, waiting: readonly number[], ms = 0): boolean[] {
  return waiting.map((clients, at) => {
    const asks = pace.shouldRequest(clients, false, 1000 + at * ms);
    // Nothing else would bring the next turn.
    if (!asks) expect(pace.needsTurn).toBe(true);
    return asks;
  });
}

describe('a request', () => {
  it('of few clients leaves at once', () => {
    expect(turns(paceAfter(3, 0.1), [1])).toEqual([true]);
  });

  it('of many leaves when those are back that were answered, or waited then', () => {
    expect(turns(paceAfter(50, 0.1), [40, 49, 50])).toEqual([false, false, true]);
    const pace = paceAfter(25, 0.1);
    turns(pace, [25]);
    expect(turns(pace, [25, 40, 50])).toEqual([false, false, true]);
  });

  it('does not wait long for those that are not', () => {
    expect(turns(paceAfter(50, 0.1), [1, 2, 3, 4, 5], 1).indexOf(true)).toBe(4);
    expect(turns(paceAfter(50, 0.1), [9, 9, 9, 9, 9, 9, 9, 9]).indexOf(true)).toBe(7);
    expect(turns(paceAfter(50, 0.1), [9, 9], 1)).toEqual([false, true]);
  });

  it('does not leave without clients, nor while another one is under way', () => {
    const pace = paceAfter(50, 0.1);
    expect([pace.shouldRequest(0, false, 1000), pace.needsTurn]).toEqual([false, false]);
    expect([pace.shouldRequest(50, false, 1000), pace.shouldRequest(50, true, 1000)]).toEqual([
      true,
      false,
    ]);
  });
});

describe('the node', () => {
  /** At 0, 0.2 and 0.4 ms after a request without an answer. */
  function isAwake(pace: ReadPace, clients: number): boolean[] {
    return [0, 0.2, 0.4].map((ms) => {
      pace.shouldRequest(clients, ms > 0, 1000 + ms);
      return pace.needsTurn;
    });
  }

  it('stays awake while an answer is due, and the longer the more clients wait for it', () => {
    expect(isAwake(paceAfter(20, 0.1), 20)).toEqual([true, false, false]);
    expect(isAwake(paceAfter(50, 0.1), 50)).toEqual([true, true, false]);
    expect(isAwake(paceAfter(5000, 0.1), 5000)).toEqual([true, true, false]);
  });

  it('sleeps with few clients, and when the other members are far', () => {
    expect(isAwake(paceAfter(3, 0.001), 3)).toEqual([false, false, false]);
    expect(isAwake(paceAfter(50, 1, paceAfter(50, 0.1)), 50)).toEqual([false, false, false]);
  });

  it('sleeps after the answer', () => {
    const pace = paceAfter(50, 0.1);
    pace.shouldRequest(50, false, 1000);
    pace.shouldRequest(0, false, 1000.1);
    expect(pace.needsTurn).toBe(false);
  });
});
