// Queries the leader for the members' replication progress, for RAFT.LISTPEERS and WAITAOF.

import { nextBackoffMs } from '../../../base/async/backoff.js';
import type { Clock } from '../../../platform/time/clock.js';
import { within } from '../../../platform/time/deadline.js';
import type { Group, MemberInfo } from '../../replica/group.js';
import { AppliedWatch } from './applied-watch.js';

/** Bounds of the polling interval in ms, which doubles after each poll. */
const POLL_MS_MIN = 5;
const POLL_MS_MAX = 100;
/** Shorter than the time that `doctor` and `status` wait for a node. */
const LEADER_REPLY_MS = 1500;

export class MemberWatch {
  readonly applied: AppliedWatch;
  readonly #group: Group;
  readonly #clock: Clock;
  /** Callbacks that share each poll, until they return true. */
  readonly #watchers = new Set<(members: readonly MemberInfo[]) => boolean>();
  #isPolling = false;
  #pollIntervalMs = POLL_MS_MIN;

  constructor(group: Group, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
    this.applied = new AppliedWatch(group, clock);
  }

  /** Returns the leader's member list, or the local list if there is no leader. */
  async list(): Promise<readonly MemberInfo[]> {
    const { outcome, text } = await this.#group.services.administer(['listpeers']);
    const listed = outcome === 'done' ? parseMemberList(text) : null;
    return listed ?? this.#group.membership().members;
  }

  /** Like list(), but reports a stuck leader as unresponsive instead of waiting for it. */
  listPromptly(): Promise<readonly MemberInfo[]> {
    return within(this.#clock, this.list(), LEADER_REPLY_MS).catch(() =>
      this.#group
        .membership()
        .members.map((member) => ({ ...member, unresponsive: member.leader && member.connected })),
    );
  }

  /**
   * Calls `run` with the number of other members that have the entry at `index` on disk, and again
   * when it may have changed, until `run` returns true. This node has applied the entry.
   */
  followHolders(index: number, run: (holders: number) => boolean): void {
    this.#watchers.add((members) => run(this.holders(index, members)));
    this.#pollIntervalMs = POLL_MS_MIN;
    if (this.#isPolling) return;
    this.#isPolling = true;
    void this.#pollLeader();
  }

  /** A lower bound on the other members that have `index`. An applied entry is on a quorum. */
  holders(index: number, asked: readonly MemberInfo[] | null = null): number {
    const { uuid: own, members } = this.#group.membership();
    const known = (asked ?? members).filter(({ uuid, match }) => uuid !== own && match >= index);
    const voters = members.filter(({ role }) => role !== 'learner');
    return Math.max(Math.floor(voters.length / 2), known.length);
  }

  async #pollLeader(): Promise<void> {
    const members = await this.list();
    for (const watcher of this.#watchers) if (watcher(members)) this.#watchers.delete(watcher);
    this.#isPolling = this.#watchers.size > 0;
    if (!this.#isPolling) return;
    this.#clock.after(this.#pollIntervalMs, () => void this.#pollLeader());
    this.#pollIntervalMs = nextBackoffMs(this.#pollIntervalMs, POLL_MS_MIN, POLL_MS_MAX);
  }
}

/** Null if the text is not a member list, as might come from a different version. */
function parseMemberList(text: string): readonly MemberInfo[] | null {
  try {
    const members: unknown = JSON.parse(text);
    return Array.isArray(members) && members.every((each) => each !== null) ? members : null;
  } catch {
    return null;
  }
}
