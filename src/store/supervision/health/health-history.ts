// The leader's view of each member over time: its lag, and how long it has been lost or
// healthy. These times restart with each term and after a pause of this node, so a leader never
// acts on old observations.

import { BEHIND_MS } from '../../../base/protocol/conditions.js';
import type { PeerStatus } from '../../raft/types.js';
import type { SupervisionContext } from '../context.js';
import { LogAges } from '../membership/log-ages.js';
import type { GroupHealth } from './group-health.js';

/** A member must be healthy for this long before it gets leadership or a voter's place. */
export const STEADY_MS = 3000;
/** A health report is valid for this long; see placement-reporter.ts. */
const REPORT_TTL_MS = 1500;
/** A longer gap between two observations means that this node was paused. */
const GAP_MS_MAX = 2000;

/** Each is the time for which a state has lasted, or null if the member is not in that state. */
export interface HealthTimes {
  /** The member acknowledges nothing, while a quorum does. */
  readonly lostMs: number | null;
  /** The member follows the log with little lag. */
  readonly keepsUpMs: number | null;
  /** The member keeps up and reports good health. */
  readonly healthyMs: number | null;
}

/** All times are in monotonic ms. */
interface MemberTimestamps {
  readonly since: number;
  /** The member's last acknowledged entry at the previous observation. */
  match: number;
  lostSince: number | null;
  keepsUpSince: number | null;
  healthySince: number | null;
  reportExpiresAt: number;
}

export class HealthHistory {
  readonly #context: SupervisionContext;
  readonly #health: GroupHealth;
  readonly #logAges = new LogAges();
  readonly #members = new Map<string, MemberTimestamps>();
  #term = 0;
  #observedAt = 0;

  constructor(context: SupervisionContext, health: GroupHealth) {
    this.#health = health;
    this.#context = context;
  }

  /** Called periodically on every node. `peers` is empty unless this node leads. */
  observe(peers: readonly PeerStatus[]): void {
    const { core, clock } = this.#context;
    const now = clock.monotonic();
    this.#logAges.record(core.lastIndex, now);
    if (core.term !== this.#term || now - this.#observedAt > GAP_MS_MAX) this.#members.clear();
    this.#term = core.term;
    this.#observedAt = now;
    for (const id of this.#members.keys()) {
      if (!peers.some((peer) => peer.id === id)) this.#members.delete(id);
    }
    const hasQuorum = this.#health.isQuorum(this.#health.votersWithout(0));
    for (const peer of peers) this.#observePeer(peer, now, hasQuorum);
  }

  onReport(id: string, isHealthy: boolean): void {
    const member = this.#members.get(id);
    if (member === undefined) return;
    member.reportExpiresAt = isHealthy ? this.#context.clock.monotonic() + REPORT_TTL_MS : 0;
    if (!isHealthy) member.healthySince = null;
  }

  timesOf(id: string): HealthTimes {
    const member = this.#members.get(id);
    const elapsed = (since: number | null = null): number | null =>
      since === null ? null : this.#observedAt - since;
    return {
      lostMs: elapsed(member?.lostSince),
      keepsUpMs: elapsed(member?.keepsUpSince),
      healthyMs: elapsed(member?.healthySince),
    };
  }

  /** Age of the oldest entry that the member lacks. */
  lagMs({ id, match }: PeerStatus): number {
    const { clock, links } = this.#context;
    const now = clock.monotonic();
    if (match > 0) return Math.round(this.#logAges.ageAfter(match, now));
    // The member has acknowledged nothing in this term, so its position is unknown.
    const waited = now - (this.#members.get(id)?.since ?? now);
    const silence = links.silenceOf(id);
    return Math.round(Number.isFinite(silence) ? Math.max(silence, waited) : waited);
  }

  #observePeer(
    { id, alive, state, admitted, match }: PeerStatus,
    now: number,
    hasQuorum: boolean,
  ): void {
    const member = this.#members.get(id) ?? {
      since: now,
      match,
      lostSince: null,
      keepsUpSince: null,
      healthySince: null,
      reportExpiresAt: 0,
    };
    this.#members.set(id, member);
    const { acknowledges } = this.#health.fitnessOf(id, alive);
    const follows = acknowledges && admitted && state === 'replicate';
    const keepsUp = follows && this.#logAges.ageAfter(match, now) <= BEHIND_MS;
    const isHealthy = keepsUp && now < member.reportExpiresAt;
    // The member may have returned and failed again between two observations.
    if (match > member.match) member.lostSince = null;
    member.match = match;
    member.lostSince = acknowledges || !hasQuorum ? null : (member.lostSince ?? now);
    member.keepsUpSince = keepsUp ? (member.keepsUpSince ?? now) : null;
    member.healthySince = isHealthy ? (member.healthySince ?? now) : null;
  }
}
