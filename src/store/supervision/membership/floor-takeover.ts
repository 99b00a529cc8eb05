// A leader of 0.13.0 keeps its cluster below FLOOR_LEVEL while a member is absent. This node serves
// no client there, so it asks for the leadership, and then raises the level itself.

import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import type { AdminOutcome } from '../../peer/admin-codec.js';
import { allMembers } from '../../raft/membership.js';
import type { SupervisionContext } from '../context.js';
import type { PeerCheck } from './peer-check.js';

/** A leader that can raise the level does so within this time. Also the retry interval. */
const PATIENCE_MS = 2000;

export interface FloorTakeoverDeps extends SupervisionContext {
  readonly peerCheck: Pick<PeerCheck, 'lastGreeting'>;
  readonly askLeader: (words: readonly string[]) => Promise<AdminOutcome>;
}

export class FloorTakeover {
  readonly #deps: FloorTakeoverDeps;
  /** Monotonic ms. Null while there is nothing to take over. */
  #askAt: number | null = null;
  #isAsking = false;
  #loggedObstacle = '';

  constructor(deps: FloorTakeoverDeps) {
    this.#deps = deps;
  }

  poll(): void {
    const { core, clock } = this.#deps;
    const isFollowing = core.role === 'follower' && core.leader !== '';
    if (core.membership.roster.level >= FLOOR_LEVEL || !isFollowing || this.#isAsking) {
      this.#askAt = null;
      return;
    }
    this.#askAt ??= clock.monotonic() + PATIENCE_MS;
    if (clock.monotonic() >= this.#askAt) void this.#askForLeadership();
  }

  async #askForLeadership(): Promise<void> {
    const { core, logger } = this.#deps;
    this.#isAsking = true;
    const obstacle = this.#obstacle() ?? (await this.#transfer());
    this.#isAsking = false;
    this.#askAt = null;
    const { level } = core.membership.roster;
    if (obstacle === null || obstacle === this.#loggedObstacle || level >= FLOOR_LEVEL) return;
    this.#loggedObstacle = obstacle;
    logger.warn(`Serving no clients until the feature level is ${FLOOR_LEVEL}`, {
      featureLevel: level,
      reason: obstacle,
    });
  }

  #obstacle(): string | null {
    const { core, nodeId, links, peerCheck } = this.#deps;
    const capped = allMembers(core.membership).filter(
      (id) =>
        links.isUp(id) && (peerCheck.lastGreeting(id)?.offeredLevel ?? FLOOR_LEVEL) < FLOOR_LEVEL,
    );
    if (capped.length > 0) return `remove max_feature_level on ${capped.join(', ')}, and reload`;
    if (core.membership.voters.includes(nodeId)) return null;
    return 'this node is not a voter: upgrade a voter, which raises the level';
  }

  async #transfer(): Promise<string | null> {
    const { outcome, text } = await this.#deps.askLeader(['transfer', this.#deps.nodeId]);
    return outcome === 'done' ? null : `the leader did not transfer leadership: ${text}`;
  }
}
