// When a read index request is sent, and when the node busy-polls for the response.

import { describe, expect, it } from 'vitest';
import { ReadPace } from '../../../../src/store/replica/read-pace.js';

/** A ReadPace at 1000 ms, after many requests for `clients` clients that each took `answerMs`. */
function paceAfter(clients: number, answerMs: number, pace = new ReadPace()): ReadPace {
  for (let now = 900; now < 1000; now += 2) {
    while (!pace.shouldRequest(clients, false, now));
    pace.shouldRequest(0, false, now + answerMs);
  }
  return pace;
}

/** For turns `ms` apart with these numbers of waiting clients: whether each sends a request. */
function requestsPerTurn(pace: ReadPace, waiting: readonly number[], ms = 0): boolean[] {
  return waiting.map((clients, at) => {
    const sendsRequest = pace.shouldRequest(clients, false, 1000 + at * ms);
    // No other event would trigger the next turn.
    if (!sendsRequest) expect(pace.needsTurn).toBe(true);
    return sendsRequest;
  });
}

describe('a read index request', () => {
  it('is sent immediately when there are few clients', () => {
    expect(requestsPerTurn(paceAfter(3, 0.1), [1])).toEqual([true]);
  });

  it('waits for the clients of the previous round when there are many', () => {
    expect(requestsPerTurn(paceAfter(50, 0.1), [40, 49, 50])).toEqual([false, false, true]);
    const pace = paceAfter(25, 0.1);
    requestsPerTurn(pace, [25]);
    expect(requestsPerTurn(pace, [25, 40, 50])).toEqual([false, false, true]);
  });

  it('stops waiting for idle clients after a short timeout', () => {
    expect(requestsPerTurn(paceAfter(50, 0.1), [1, 2, 3, 4, 5], 1).indexOf(true)).toBe(4);
    expect(requestsPerTurn(paceAfter(50, 0.1), [9, 9, 9, 9, 9, 9, 9, 9]).indexOf(true)).toBe(7);
    expect(requestsPerTurn(paceAfter(50, 0.1), [9, 9], 1)).toEqual([false, true]);
  });

  it('is not sent without waiting clients, or while another request is in flight', () => {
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
  function busyPolls(pace: ReadPace, clients: number): boolean[] {
    return [0, 0.2, 0.4].map((ms) => {
      pace.shouldRequest(clients, ms > 0, 1000 + ms);
      return pace.needsTurn;
    });
  }

  it('busy-polls for the response, for longer when more clients are waiting', () => {
    expect(busyPolls(paceAfter(20, 0.1), 20)).toEqual([true, false, false]);
    expect(busyPolls(paceAfter(50, 0.1), 50)).toEqual([true, true, false]);
    expect(busyPolls(paceAfter(5000, 0.1), 5000)).toEqual([true, true, false]);
  });

  it('does not busy-poll with few clients or distant peers', () => {
    expect(busyPolls(paceAfter(3, 0.001), 3)).toEqual([false, false, false]);
    expect(busyPolls(paceAfter(50, 1, paceAfter(50, 0.1)), 50)).toEqual([false, false, false]);
  });

  it('stops busy-polling after the response', () => {
    const pace = paceAfter(50, 0.1);
    pace.shouldRequest(50, false, 1000);
    pace.shouldRequest(0, false, 1000.1);
    expect(pace.needsTurn).toBe(false);
  });
});
