// Leases of the leader and promises of the members, with explicit times.

import { describe, expect, it } from 'vitest';
import { leaseConfigOf, ReadLease } from '../../../../src/store/raft/read-lease.js';
import type { RaftConfig } from '../../../../src/store/raft/types.js';
import { ELECTION_TICKS, Group, Member, voters } from './group.js';

const PROMISE = 1000;
const DURATION = 900;

function lease(startedAt = 0): NonNullable<RaftConfig['lease']> {
  return { promiseMs: PROMISE, durationMs: DURATION, startedAt };
}

describe('a lease', () => {
  it('is off without configuration', () => {
    const none = new ReadLease(null);
    none.promise();
    none.begin(1);
    none.roundOpened();
    expect([none.enabled, none.promised, none.msLeft(1)]).toEqual([false, false, 0]);
  });

  it.each([10, 300, 500, 5000, 600_000])('ends before any promise at a timeout of %i ms', (ms) => {
    const { durationMs, promiseMs } = leaseConfigOf(ms, 0);
    const onFastClock = Math.round(1.1 * durationMs);
    expect(onFastClock).toBeLessThanOrEqual(leaseConfigOf(10, 0).promiseMs);
    // Version 0.9.0 promises its election timeout, and relies on the same from the others.
    expect(onFastClock).toBeLessThanOrEqual(ms);
    expect(promiseMs).toBeGreaterThanOrEqual(ms);
  });

  it('has its full length and delays no election at the default timeout', () => {
    expect(leaseConfigOf(500, 7)).toEqual({ durationMs: 500 / 1.1, promiseMs: 500, startedAt: 7 });
  });

  it('is measured from the start of its heartbeat round, not from the responses', () => {
    const leaderLease = new ReadLease(lease());
    leaderLease.begin(5);
    leaderLease.advance(100);
    leaderLease.roundOpened();
    leaderLease.advance(700);
    leaderLease.roundOpened();
    expect([4, 5, 6, 7].map((round) => leaderLease.msLeft(round))).toEqual([0, 300, 900, 0]);
    leaderLease.advance(1000);
    expect(leaderLease.msLeft(5)).toBe(0);
    expect(leaderLease.msLeft(6)).toBe(600);
  });

  it('drops rounds that are too old', () => {
    const leaderLease = new ReadLease(lease());
    leaderLease.begin(1);
    for (let at = 0; at < 100_000; at += 100) {
      leaderLease.advance(at);
      leaderLease.roundOpened();
    }
    // The last round is number 1000, started at 99,900.
    expect(leaderLease.msLeft(1000)).toBe(DURATION);
    expect(leaderLease.msLeft(995)).toBe(DURATION - 500);
    expect(leaderLease.msLeft(1)).toBe(0);
  });

  it('that was revoked is not renewed by heartbeats until the next term', () => {
    const leaderLease = new ReadLease(lease());
    leaderLease.begin(1);
    leaderLease.roundOpened();
    leaderLease.revoke();
    leaderLease.roundOpened();
    expect([leaderLease.msLeft(1), leaderLease.msLeft(2)]).toEqual([0, 0]);
    leaderLease.begin(1);
    leaderLease.roundOpened();
    expect(leaderLease.msLeft(1)).toBe(DURATION);
  });

  it('is promised by a member on startup and whenever it hears from the leader', () => {
    const member = new ReadLease(lease(50));
    expect(member.promised).toBe(true);
    member.advance(50 + PROMISE);
    expect(member.promised).toBe(false);
    member.promise();
    member.advance(50 + 2 * PROMISE - 1);
    expect(member.promised).toBe(true);
    // The clock never goes back.
    member.advance(0);
    member.advance(50 + 2 * PROMISE);
    expect(member.promised).toBe(false);
  });
});

/** Leader a, members b and c. The promises made at the start have expired, at 1000 ms. */
function groupWithLeases(...unleased: string[]): Group {
  const ids = ['a', 'b', 'c'];
  const group = new Group(
    ...ids.map((id) => {
      const options = unleased.includes(id) ? {} : { lease: lease() };
      return new Member(id, voters(...ids), options);
    }),
  );
  advanceClocks(group, PROMISE);
  group.elect('a');
  return group;
}

function advanceClocks(group: Group, ms: number, ...ids: string[]): void {
  for (const [id, { core }] of group.members) {
    if (ids.length === 0 || ids.includes(id)) core.advance(ms);
  }
}

/** One heartbeat and its responses. */
function heartbeat(group: Group): void {
  group.tick(1, 'a');
}

describe('a leader with a lease', () => {
  it('answers its own and forwarded reads in the same turn', () => {
    const group = groupWithLeases();
    expect(group.core('a').canReadNow).toBe(false);
    heartbeat(group);
    expect(group.core('a').canReadNow).toBe(true);
    group.forget();
    group.core('a').readIndex(1);
    group.core('c').readIndex(2);
    group.settle();
    expect(group.get('a').reads).toEqual([{ id: 1, index: 1 }]);
    expect(group.get('c').reads).toEqual([{ id: 2, index: 1 }]);
    expect(group.sentOf('heartbeat')).toEqual([]);
  });

  it('starts a round again when the lease has expired', () => {
    const group = groupWithLeases();
    heartbeat(group);
    advanceClocks(group, PROMISE + DURATION - 1);
    expect(group.core('a').status().lease).toEqual({ state: 'held', msLeft: 1 });
    advanceClocks(group, PROMISE + DURATION);
    expect(group.core('a').canReadNow).toBe(false);
    group.isolate('a');
    group.core('a').readIndex(1);
    group.settle();
    expect(group.get('a').reads).toEqual([]);
  });

  it('needs promises from a majority, not only responses', () => {
    const group = groupWithLeases('b', 'c');
    heartbeat(group);
    expect(group.core('a').status().lease.state).toBe('none');
  });

  it('does not answer reads before an entry of its term is committed', () => {
    const group = groupWithLeases();
    heartbeat(group);
    advanceClocks(group, 2 * PROMISE);
    group.lose('appendResponse');
    group.core('a').transferLeadership('b');
    group.settle();
    group.tick(1, 'b');
    expect(group.core('b').role).toBe('leader');
    expect(group.core('b').status().lease.state).toBe('none');
  });
});

describe('a member that has promised a lease', () => {
  it('votes for no other candidate, even after a new term or a closed connection', () => {
    const group = groupWithLeases();
    heartbeat(group);
    group.isolate('a');
    group.core('b').linkDown('a');
    group.core('c').linkDown('a');
    group.tick(3 * ELECTION_TICKS, 'b', 'c');
    group.core('b').campaign();
    group.settle();
    expect([group.core('b').role, group.core('b').term]).toEqual(['follower', 1]);
    // The member has not voted in this term, but still refuses.
    const vote = { type: 'vote', from: 'b', to: 'c', lastIndex: 9, lastTerm: 1 } as const;
    const higherTermResponse = {
      type: 'voteResponse',
      from: 'b',
      to: 'c',
      term: 7,
      granted: false,
    } as const;
    group.core('c').step(higherTermResponse);
    group.core('c').step({ ...vote, term: 7, transfer: false, voterUuid: '' });
    group.settle();
    expect(group.core('c').status()).toMatchObject({ term: 7, vote: '' });
    advanceClocks(group, 3 * PROMISE, 'c');
    group.core('c').step({ ...vote, term: 7, transfer: false, voterUuid: '' });
    expect(group.core('c').status().vote).toBe('b');
  });

  it('votes for the target of a leadership transfer', () => {
    const group = groupWithLeases();
    heartbeat(group);
    group.core('a').transferLeadership('b');
    group.settle();
    expect(group.core('b').role).toBe('leader');
  });

  it('does not campaign right after a restart', () => {
    const group = groupWithLeases();
    group.get('b').restart();
    group.core('b').campaign();
    group.collect();
    expect(group.core('b').role).toBe('follower');
  });
});
