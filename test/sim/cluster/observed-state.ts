// The last observed state of one node: the terms of its log by index, and its counters. Events that
// changed none of these need no checks.

import type { LoggedRecord } from '../../../src/store/base/log-entry.js';
import type { MemberComponents } from '../../../src/store/member/assemble.js';
import type { Entry, Membership, Role } from '../../../src/store/raft/types.js';

export class ObservedState {
  readonly terms = new Map<number, number>();
  role: Role = 'follower';
  term = 0;
  last = 0;
  lastTerm = 0;
  commit: number;
  applied: number;
  /** Index of its newest snapshot. */
  snapshot = 0;
  /** The membership in force when it was last seen as leader, and the committed one. */
  membership: Membership | null = null;
  committedMembership: Membership | null = null;
  #fresh = true;
  /** Kept because a node can commit, apply and discard entries in one event. */
  #uncommitted: readonly Entry<LoggedRecord>[] = [];

  constructor(commit: number, applied: number) {
    this.commit = commit;
    this.applied = applied;
  }

  hasChanged({ core, machine }: MemberComponents): boolean {
    return (
      this.#fresh ||
      core.role !== this.role ||
      core.term !== this.term ||
      core.lastIndex !== this.last ||
      core.lastTerm !== this.lastTerm ||
      core.commitIndex !== this.commit ||
      machine.appliedIndex !== this.applied
    );
  }

  update({ core, machine }: MemberComponents): void {
    this.#fresh = false;
    this.role = core.role;
    this.term = core.term;
    this.last = core.lastIndex;
    this.lastTerm = core.lastTerm;
    this.commit = core.commitIndex;
    this.applied = machine.appliedIndex;
    const tail = core.tailFrom(core.commitIndex + 1);
    // A follower's entries of earlier terms may still be replaced.
    this.#uncommitted =
      core.role === 'leader' ? tail : tail.filter(({ term }) => term === core.term);
  }

  /** The entries after the last commit that was noted. */
  afterCommit({ core }: MemberComponents): readonly Entry<LoggedRecord>[] {
    // The leader of a later term may have replaced the entries.
    const kept = core.term === this.term ? this.#uncommitted : [];
    const forgotten = kept.filter(({ index }) => index < core.firstIndex);
    return [...forgotten, ...core.tailFrom(this.commit + 1)];
  }

  /** Removes the entries after `last`. */
  truncateTo(last: number): void {
    for (let index = this.last; index > last; index--) this.terms.delete(index);
  }

  describe(): string {
    return `${this.term} ${this.commit} ${this.applied}`;
  }
}
