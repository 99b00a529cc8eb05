// The feature level that a member offers: the highest that it supports, unless `max_feature_level`
// is lower. The leader raises the cluster's level only as far as every member offers.
//
// The offer is part of the handshake. An offer that changes later is sent over the open links,
// because reconnecting would look like a failure to the peers.

import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import {
  type HandshakeRefusal,
  type MemberIdentity,
  type MemberProfile,
  refusalOf,
} from '../../peer/handshake.js';
import { allMembers } from '../../raft/membership.js';
import type { Config } from '../../settings/load.js';
import type { SupervisionContext } from '../context.js';

/** `offer LEVEL` has no response. */
export const OFFER_REQUEST = 'offer';

const ANNOUNCE_INTERVAL_MS = 500;

type OfferProfile = Pick<MemberProfile, 'maxLevel'>;

export function offerProfile(maxFeatureLevel: number | null): OfferProfile {
  return { maxLevel: maxFeatureLevel?.toString() };
}

/** A missing or invalid cap counts as none. */
export function offeredLevel(supported: number, { maxLevel = '' }: OfferProfile): number {
  return /^[1-9]\d*$/.test(maxLevel) ? Math.min(supported, Number(maxLevel)) : supported;
}

/**
 * Refuses a peer whose program is too old for a cluster at `clusterLevel`. An admitted member only
 * needs the floor: above that, it reads the level from the log, and exits with E_FEATURE_LEVEL.
 */
export function levelRefusal(
  { nodeId, level, standing }: Pick<MemberIdentity, 'nodeId' | 'level' | 'standing'>,
  clusterLevel: number,
): HandshakeRefusal | null {
  const needed = standing === 'admitted' ? FLOOR_LEVEL : Math.max(FLOOR_LEVEL, clusterLevel);
  if (level >= needed) return null;
  const remedy =
    clusterLevel < FLOOR_LEVEL
      ? 'stop all members, then start them with the new version'
      : `upgrade ${nodeId}`;
  const reason = `${nodeId} supports feature level ${level}, and ${needed} is required: ${remedy}`;
  return refusalOf(reason, '', 'version');
}

export interface LevelOfferDeps extends SupervisionContext {
  /** The highest feature level this node supports. */
  readonly level: number;
  /** The settings at start-up. `profile` has the present cap. */
  readonly config: Pick<Config, 'maxFeatureLevel'>;
  readonly profile: OfferProfile;
  readonly notify: (to: string, words: readonly string[]) => void;
}

export class LevelOffer {
  readonly #deps: LevelOfferDeps;
  #offered: number;
  /** Set once a peer may have seen another offer. */
  #hasChanged = false;
  #nextAnnouncementAt = 0;

  constructor(deps: LevelOfferDeps) {
    this.#deps = deps;
    this.#offered = offeredLevel(deps.level, offerProfile(deps.config.maxFeatureLevel));
  }

  poll(): void {
    const { core, clock, level, profile } = this.#deps;
    const offered = offeredLevel(level, profile);
    if (offered !== this.#offered) {
      this.#offered = offered;
      this.#hasChanged = true;
      this.#nextAnnouncementAt = 0;
    }
    // The announcement is repeated, because a handshake with the old offer may arrive after it.
    if (!this.#hasChanged || core.membership.roster.level >= level) return;
    if (clock.monotonic() < this.#nextAnnouncementAt) return;
    this.#nextAnnouncementAt = clock.monotonic() + ANNOUNCE_INTERVAL_MS;
    this.#announce();
  }

  /** All members are told, because any of them may be the next leader. */
  #announce(): void {
    const { core, links, notify } = this.#deps;
    for (const id of allMembers(core.membership)) {
      if (links.isUp(id)) notify(id, [OFFER_REQUEST, String(this.#offered)]);
    }
  }
}
