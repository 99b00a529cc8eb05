// What this node finds out about the members by asking the leader, who alone knows how far each of
// them is. For RAFT.LISTPEERS, and for WAIT: how many other members have a write on disk.

import type { Clock } from '../../../platform/clock.js';
import type { Group, MemberInfo } from '../../replica/group.js';

/** Time between two questions while somebody waits, ms. It doubles from question to question. */
const PAUSE_MIN = 5;
const PAUSE_MAX = 100;

export class MemberWatch {
  readonly #group: Group;
  readonly #clock: Clock;
  /** Called with each answer until they return true. All share the questions. */
  readonly #watchers = new Set<(members: readonly MemberInfo[]) => boolean>();
  #asking = false;
  #pause = PAUSE_MIN;

  constructor(group: Group, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /** As the leader sees them, or as this node does if there is no leader. */
  async list(): Promise<readonly MemberInfo[]> {
    const { outcome, text } = await this.#group.administer(['listpeers']);
    const listed = outcome === 'done' ? membersIn(text) : null;
    return listed ?? this.#group.membership().members;
  }

  /**
   * Calls `run` with the number of other members that have the entry at `index` on disk, and again
   * when it may have changed, until `run` returns true. This node has applied the entry.
   */
  followHolders(index: number, run: (holders: number) => boolean): void {
    this.#watchers.add((members) => run(this.holders(index, members)));
    this.#pause = PAUSE_MIN;
    if (this.#asking) return;
    this.#asking = true;
    void this.#ask();
  }

  /** The same as far as is known at once: a majority has what is applied, and maybe more. */
  holders(index: number, asked: readonly MemberInfo[] | null = null): number {
    const { uuid: own, members } = this.#group.membership();
    const known = (asked ?? members).filter(({ uuid, match }) => uuid !== own && match >= index);
    const voters = members.filter(({ role }) => role !== 'learner');
    return Math.max(Math.floor(voters.length / 2), known.length);
  }

  async #ask(): Promise<void> {
    const members = await this.list();
    for (const watcher of this.#watchers) if (watcher(members)) this.#watchers.delete(watcher);
    this.#asking = this.#watchers.size > 0;
    if (!this.#asking) return;
    this.#clock.after(this.#pause, () => void this.#ask());
    this.#pause = Math.min(2 * this.#pause, PAUSE_MAX);
  }
}

/** Null if another version of the leader sent something else. */
function membersIn(text: string): readonly MemberInfo[] | null {
  try {
    const members: unknown = JSON.parse(text);
    return Array.isArray(members) && members.every((each) => each !== null) ? members : null;
  } catch {
    return null;
  }
}
