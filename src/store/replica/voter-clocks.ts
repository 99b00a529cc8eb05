// Compares this node's clock with those of the other members, so that the time of the log follows
// the clocks of a majority and not the leader's. All members ask each other all the time: a new
// leader knows the answers already. The last answer of a voter counts until there is another one.

import { CLOCK_QUERY_LEVEL } from '../../base/feature-levels.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import type { Machine } from '../machine/machine.js';
import { type ClockAnswer, encodeClockAnswer, encodeClockProbe } from '../peer/clock-codec.js';
import type { PeerLinks } from '../peer/links.js';
import type { RaftCore } from '../raft/core.js';
import { allMembers } from '../raft/membership.js';
import { majority } from '../raft/quorum.js';
import type { ClusterTime } from './cluster-time.js';

export interface VoterClocksParts {
  readonly core: Pick<RaftCore<LoggedRecord>, 'id' | 'role' | 'term' | 'leader' | 'membership'>;
  readonly links: Pick<PeerLinks, 'isUp' | 'identityOf' | 'sendFrame'>;
  readonly clock: Pick<Clock, 'now' | 'monotonic' | 'slept'>;
  readonly time: ClusterTime;
  readonly machine: Pick<Machine, 'clocksAhead'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

interface Comparison {
  /** What the member's clock shows when the monotonic clock here shows 0, ms since 1970. */
  readonly atZero: number;
  /** It may be wrong by half of this, ms. */
  tripMs: number;
}

/** Between two questions to a member, ms; while writes wait for the answers. */
const ASK_MS = 1000;
const HURRIED_MS = 100;
/** So long a new leader waits for the answers of all members that it reaches, ms. */
const PATIENCE_MS = 500;
/** An answer that took longer says little, ms. */
const TRIP_MS_MAX = 1000;
/** A clock that steps forward by more may show that the machine has slept, ms. */
const SLEEP_MS_MIN = 1000;
/** Members report their clocks in whole milliseconds. */
const RESOLUTION_MS = 1;
/** So much less a comparison is worth with each later one. */
const AGING = 1.2;
/** A clock that is so far behind the time of the log is wrong, and not just imprecise, ms. */
const WRONG_MS = 1000;
/** The operator is told when the time of the log is so far from the clocks, ms. */
const NOTED_MS = 1000;

export class VoterClocks {
  readonly #parts: VoterClocksParts;
  readonly #others = new Map<string, Comparison>();
  /** Monotonic ms. */
  #askAt = 0;
  #askedLeader = '';
  /** Monotonic ms; null while another member leads, or none. */
  #leadsSince: number | null = null;
  /** Enough voters can be asked. */
  #canKnow = false;
  #isFar = false;
  #isDisputed = false;
  /** How far the clock was ahead of the monotonic one at the last look, ms. */
  #ahead: number;
  /** See Clock. */
  #slept: number;

  constructor(parts: VoterClocksParts) {
    this.#parts = parts;
    const { clock } = parts;
    this.#ahead = clock.now() - clock.monotonic();
    this.#slept = clock.slept?.() ?? 0;
  }

  /**
   * A new leader will soon know the time. Entries with writes wait until then: keys that they set
   * could die when it steps.
   */
  get awaited(): boolean {
    return this.#canKnow && !this.#parts.time.isCurrent;
  }

  /** The network round trip to the nearest quorum of connected voters; 0 if it is unknown. */
  get quorumTripMs(): number {
    const { core, links } = this.#parts;
    const { voters } = core.membership;
    const trips = voters.flatMap((id) => {
      if (id === core.id) return 0;
      const known = this.#others.get(id);
      return known !== undefined && links.isUp(id) ? known.tripMs - RESOLUTION_MS : [];
    });
    return trips.sort((a, b) => a - b)[majority(voters.length) - 1] ?? 0;
  }

  /** To be called often, and when the role or the leader has changed. */
  poll(): void {
    const { core, clock } = this.#parts;
    this.#noticeSleep();
    const now = clock.monotonic();
    if (now >= this.#askAt || core.leader !== this.#askedLeader) {
      this.#askAt = now + (core.role === 'leader' && this.awaited ? HURRIED_MS : ASK_MS);
      this.#askedLeader = core.leader;
      for (const id of allMembers(core.membership)) this.ask(id);
    }
    this.#compare();
  }

  /**
   * The time that a laptop slept has passed for clients too. A clock that was set shows nothing.
   */
  #noticeSleep(): void {
    const { clock, time } = this.#parts;
    const ahead = clock.now() - clock.monotonic();
    const step = ahead - this.#ahead;
    this.#ahead = ahead;
    if (step < SLEEP_MS_MIN || clock.slept === undefined) return;
    const slept = clock.slept();
    const ms = Math.min(step, slept - this.#slept);
    this.#slept = slept;
    if (ms >= SLEEP_MS_MIN) time.skip(ms);
  }

  ask(id: string): void {
    const { core, links, clock } = this.#parts;
    if (id === core.id || !this.#answers(id)) return;
    links.sendFrame(id, encodeClockProbe(Math.round(clock.monotonic() * 1000)));
  }

  onQuestion(from: string, askedAt: number): void {
    const { core, links, clock, time } = this.#parts;
    if (!links.isUp(from)) return;
    // Who is told takes it for the time of the log, also as the next leader.
    const leads = core.role === 'leader' && time.isCurrent;
    const log = { time: leads ? time.forEntry() : -1, goal: leads ? Math.floor(time.goal) : -1 };
    links.sendFrame(from, encodeClockAnswer({ askedAt, clock: Math.max(0, clock.now()), ...log }));
  }

  onAnswer(from: string, { askedAt, clock, time, goal }: ClockAnswer): void {
    const { core } = this.#parts;
    const now = this.#parts.clock.monotonic();
    const tripMs = Math.max(0, now - askedAt / 1000);
    if (tripMs > TRIP_MS_MAX) return;
    if (from === core.leader && time >= 0) this.#parts.time.told(time, goal, tripMs);
    const atZero = clock + tripMs / 2 - now;
    const known = this.#others.get(from);
    // The one with the shorter way is more precise, unless the clock has been set meanwhile.
    const agrees = Math.abs(atZero - (known?.atZero ?? 0)) <= (tripMs + (known?.tripMs ?? 0)) / 2;
    if (known === undefined || !agrees || tripMs <= known.tripMs) {
      this.#others.set(from, { atZero, tripMs: tripMs + RESOLUTION_MS });
    } else {
      known.tripMs *= AGING;
    }
    this.#compare();
  }

  #compare(): void {
    const { core, time, machine } = this.#parts;
    const { voters } = core.membership;
    const able = voters.filter((id) => id === core.id || this.#answers(id));
    this.#canKnow = able.length >= majority(voters.length);
    if (core.role === 'leader') {
      if (!time.isCurrent) this.#begin(able);
      const spread = this.#spread();
      time.lead(this.#majorityAhead(), spread);
      if (time.isCurrent) this.#reportDispute(spread);
    } else {
      this.#isDisputed = false;
      this.#leadsSince = null;
      time.follow();
    }
    machine.clocksAhead = time.clocksAhead;
    this.#tellOperator(machine.clocksAhead);
  }

  #begin(able: readonly string[]): void {
    const { core, time, clock } = this.#parts;
    const now = clock.monotonic();
    this.#leadsSince ??= now;
    const isComplete = able.every((id) => id === core.id || this.#others.has(id));
    const isLate = now - this.#leadsSince > PATIENCE_MS;
    if (!this.#canKnow) {
      // Without the others a new log can only begin with the clock here.
      time.begin(time.hasBegun ? null : 0);
    } else if (isComplete || isLate) {
      const ahead = this.#majorityAhead(time.forEntry() - now - WRONG_MS);
      if (ahead !== null || isComplete) time.begin(ahead);
    }
  }

  /**
   * How far the latest time that the clocks of a majority have reached is ahead of the clock here,
   * ms: the median, of an even number the lower middle. Null if too few are known. Clocks that were
   * earlier than `least` when the monotonic clock showed 0 are wrong: they help to make a majority
   * of known ones, and the middle is that of the others.
   */
  #majorityAhead(least = Number.NEGATIVE_INFINITY): number | null {
    const { core, clock } = this.#parts;
    const { voters } = core.membership;
    const own = clock.now() - clock.monotonic();
    const known = this.#knownClocks(own);
    const clocks = known.filter((atZero) => atZero >= least);
    const wrong = known.length - clocks.length;
    const needed = majority(voters.length);
    if (known.length < needed || wrong >= needed) return null;
    const place = Math.min(majority(voters.length - wrong), clocks.length);
    return clocks[place - 1]! - own;
  }

  /** What the voters' clocks showed when the monotonic clock here showed 0, latest first. */
  #knownClocks(own: number): readonly number[] {
    const { core } = this.#parts;
    return core.membership.voters
      .flatMap((id) => (id === core.id ? own : (this.#others.get(id)?.atZero ?? [])))
      .sort((a, b) => b - a);
  }

  /**
   * The width of the range in which no quorum of all voters is ahead and none is behind, ms. It is
   * 0 if the number of voters is odd and all their clocks are known.
   */
  #spread(): number {
    const { core, clock } = this.#parts;
    const clocks = this.#knownClocks(clock.now() - clock.monotonic());
    const quorum = majority(core.membership.voters.length);
    return clocks.length < quorum ? 0 : clocks.at(-quorum)! - clocks[quorum - 1]!;
  }

  #reportDispute(spread: number): void {
    const { logger } = this.#parts;
    const isDisputed = spread >= (this.#isDisputed ? NOTED_MS / 2 : NOTED_MS);
    if (isDisputed === this.#isDisputed) return;
    this.#isDisputed = isDisputed;
    if (isDisputed) {
      logger.warn('No quorum of clocks agrees; cluster time runs at monotonic speed', {
        differenceMs: Math.round(spread),
      });
    } else {
      logger.info('A quorum of clocks agrees again');
    }
  }

  #tellOperator(clocksAheadMs: number): void {
    const { core, logger } = this.#parts;
    const isFar = core.role === 'leader' && Math.abs(clocksAheadMs) >= NOTED_MS;
    if (isFar === this.#isFar) return;
    this.#isFar = isFar;
    if (isFar) {
      const keysLive = clocksAheadMs > 0 ? 'half as long' : 'twice as long';
      logger.warn('Cluster time differs from the system clocks', { clocksAheadMs, keysLive });
    } else if (core.role === 'leader') {
      logger.info('Cluster time matches the system clocks again');
    }
  }

  /** A member that can be asked. */
  #answers(id: string): boolean {
    const { links } = this.#parts;
    return links.isUp(id) && (links.identityOf(id)?.level ?? 0) >= CLOCK_QUERY_LEVEL;
  }
}
