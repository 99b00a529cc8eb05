// A member whose data has diverged stays passive until another member's snapshot replaces the data.

import { describe, expect, it } from 'vitest';
import { ELECTION_TICKS, Group } from './group.js';

/** Leader a, quarantined member c; all have the same log. */
function quarantinedGroup(): Group {
  const group = Group.of('a', 'b', 'c');
  group.elect('a');
  for (let i = 0; i < 4; i++) group.propose('a', `${i}`);
  group.core('c').quarantine();
  return group;
}

describe('a quarantined member', () => {
  it('does not acknowledge, so that no entry is committed with its help', () => {
    const made = quarantinedGroup();
    made.isolate('b');
    const before = made.core('a').commitIndex;
    made.propose('a', 'x');
    made.tick(2);
    expect(made.core('a').commitIndex).toBe(before);
    expect(made.core('c').lastIndex).toBe(before);
    expect(made.core('c').leader).toBe('a');
  });

  it('does not vote or campaign', () => {
    const made = quarantinedGroup();
    made.isolate('a');
    made.tick(4 * ELECTION_TICKS);
    expect(made.core('b').role).not.toBe('leader');
    expect(made.core('c').role).toBe('follower');
    expect(made.core('c').leader).toBe('');
  });

  it('steps down as leader, and the others elect a new one', () => {
    const made = Group.of('a', 'b', 'c');
    made.elect('a');
    made.core('a').quarantine();
    expect(made.core('a').role).toBe('follower');
    made.tick(4 * ELECTION_TICKS);
    expect(['b', 'c'].filter((id) => made.core(id).role === 'leader')).toHaveLength(1);
    expect(made.core('a').leader).not.toBe('a');
  });

  it('refuses reads', () => {
    const made = quarantinedGroup();
    made.core('c').readIndex(5);
    made.settle();
    expect(made.get('c').reads).toEqual([{ id: 5, index: -1 }]);
  });

  it('keeps its log when a snapshot within the log replaces its data', () => {
    const made = quarantinedGroup();
    const c = made.core('c');
    const { commitIndex, lastIndex, term } = c;
    const meta = made.core('a').snapshotMeta(commitIndex - 2);
    expect(c.rebuildFrom(meta)).toBe('kept');
    expect(c.quarantined).toBe(true);
    c.rebuilt(meta);
    expect(c.quarantined).toBe(false);
    expect([c.appliedIndex, c.commitIndex, c.lastIndex, c.term]).toEqual([
      meta.index,
      commitIndex,
      lastIndex,
      term,
    ]);
    expect(c.entriesFrom(meta.index + 1, 1e6).map(({ index }) => index)).toEqual([
      meta.index + 1,
      meta.index + 2,
    ]);
    made.isolate('b');
    made.propose('a', 'x');
    made.tick(3);
    expect(made.core('a').commitIndex).toBe(commitIndex + 1);
  });

  it('installs a snapshot beyond its log like any follower', () => {
    const made = quarantinedGroup();
    for (let i = 0; i < 3; i++) made.propose('a', `later ${i}`);
    const meta = made.core('a').snapshotMeta(made.core('a').commitIndex);
    const c = made.get('c');
    expect(c.core.rebuildFrom(meta)).toBe('reset');
    made.settle();
    expect(c.installing).toEqual(meta);
    c.core.snapshotInstalled(meta);
    expect(c.core.quarantined).toBe(false);
    expect(c.core.appliedIndex).toBe(meta.index);
  });

  it('refuses a snapshot older than its own, since the entries after it may be gone', () => {
    const made = quarantinedGroup();
    const old = made.core('a').snapshotMeta(2);
    made.get('c').compact();
    expect(made.core('c').rebuildFrom(old)).toBe('tooOld');
    expect(made.core('c').quarantined).toBe(true);
  });
});
