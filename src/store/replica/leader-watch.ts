// This node's contact with its leader or, as the leader, with a quorum.

import type { RoleChange } from '../raft/types.js';
import type { GroupContext } from './group-context.js';
import { QuorumContact } from './quorum-contact.js';

export interface LeaderWatchDeps extends Pick<GroupContext, 'core' | 'clock'> {
  readonly requestTimeoutMs: number;
  /** Called once when the node becomes `leaderless`. */
  readonly onLeaderless: () => void;
}

export class LeaderWatch {
  /** Ms a client waits for a write or a linearizable read before it gets an error. */
  requestTimeoutMs: number;
  /** Elections this node has started. */
  elections = 0;
  /** Ticks since the last Raft message from another member. */
  silentTicks = 0;
  readonly quorumContact: QuorumContact;
  readonly #deps: LeaderWatchDeps;
  /** When this node noticed that it has no leader, in monotonic ms; Infinity while it has one. */
  #leaderLostAt: number;
  #wasLeaderless = false;

  constructor(deps: LeaderWatchDeps) {
    this.#deps = deps;
    this.requestTimeoutMs = deps.requestTimeoutMs;
    this.quorumContact = new QuorumContact(deps.core);
    this.#leaderLostAt = deps.clock.monotonic();
  }

  /** No leader has been known for longer than a client waits. */
  get leaderless(): boolean {
    const { core, clock } = this.#deps;
    return core.leader === '' && clock.monotonic() - this.#leaderLostAt > this.requestTimeoutMs;
  }

  roleChanged({ role, leader }: RoleChange): void {
    if (role === 'candidate') this.elections++;
    this.quorumContact.reset();
    this.#leaderLostAt =
      leader === '' ? Math.min(this.#leaderLostAt, this.#deps.clock.monotonic()) : Infinity;
  }

  poll(): void {
    const { leaderless } = this;
    if (leaderless && !this.#wasLeaderless) this.#deps.onLeaderless();
    this.#wasLeaderless = leaderless;
  }
}
