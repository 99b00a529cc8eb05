// A leader whose disk does not respond steps down at once.

import { describe, expect, it } from 'vitest';
import { ELECTION_TICKS, Group } from './group.js';

function ledByA(...ids: string[]): Group {
  const group = Group.of(...ids);
  group.elect('a');
  group.propose('a', 'x');
  return group;
}

describe('resigning', () => {
  it('hands over to the most up-to-date voter, even if no voter has the whole log', () => {
    const group = ledByA('a', 'b', 'c');
    group.isolate('b');
    group.propose('a', 'y');
    group.isolate('b', 'c');
    group.propose('a', 'z');
    group.heal();
    group.core('a').stalled = true;
    expect(group.core('a').resign()).toBe(true);
    expect([group.core('a').role, group.core('a').leader]).toEqual(['follower', '']);
    group.settle();
    expect(group.core('c').role).toBe('leader');
    expect(group.core('a').leader).toBe('c');
    expect(group.bodies('c').slice(0, 2)).toEqual(['x', 'y']);
  });

  it('is refused by a follower and by the only voter', () => {
    const group = ledByA('a', 'b', 'c');
    expect(group.core('b').resign()).toBe(false);
    const alone = ledByA('a');
    expect(alone.core('a').resign()).toBe(false);
    expect(alone.core('a').role).toBe('leader');
  });
});

describe('a member whose disk does not respond', () => {
  it('does not campaign, even on request, until the disk responds again', () => {
    const group = ledByA('a', 'b');
    group.core('b').stalled = true;
    group.core('a').transferLeadership('b');
    group.settle();
    expect([group.core('a').role, group.core('b').role]).toEqual(['leader', 'follower']);
    group.isolate('a');
    const { term } = group.core('b');
    group.tick(ELECTION_TICKS * 5);
    expect([group.core('b').role, group.core('b').term]).toEqual(['follower', term]);
    group.core('b').stalled = false;
    group.heal();
    group.elect('a');
    group.core('a').stalled = true;
    group.core('a').resign();
    group.settle();
    expect(group.core('b').role).toBe('leader');
  });
});
