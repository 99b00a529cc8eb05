// Compares the members' clocks, so that cluster time follows a quorum and not only the leader. All
// members probe each other continuously, so a new leader already has measurements. Each measurement
// stays valid until it is replaced.

import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { Machine } from '../machine/machine.js';
import { type ClockAnswer, encodeClockAnswer, encodeClockProbe } from '../peer/clock-codec.js';
import type { PeerLinks } from '../peer/links.js';
import type { RaftCore } from '../raft/core.js';
import { allMembers } from '../raft/membership.js';
import { majority } from '../raft/quorum.js';
import type { ClusterTime } from './cluster-time.js';
import type { SavedClockLag } from './saved-clock-lag.js';

export interface VoterClocksDeps {
  readonly core: Pick<RaftCore<LoggedRecord>, 'id' | 'role' | 'term' | 'leader' | 'membership'>;
  readonly links: Pick<PeerLinks, 'isUp' | 'sendFrame'>;
  readonly clock: Pick<Clock, 'now' | 'monotonic' | 'slept'>;
  readonly time: ClusterTime;
  readonly savedLag: SavedClockLag;
  readonly machine: Pick<Machine, 'clocksAhead'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

interface OffsetSample {
  /** Offset of the member's wall clock from the local monotonic clock, in ms. */
  readonly offsetMs: number;
  /** Round-trip time. The offset is accurate to half of it. */
  tripMs: number;
}

/** The normal probe interval, and the shorter interval while writes wait for the result. */
const PROBE_MS = 1000;
const URGENT_PROBE_MS = 100;
/** How long a new leader waits for all reachable voters to answer. */
const REPLY_WAIT_MS = 500;
/** How long a new log waits for the missing voters, if the known clocks disagree. */
const TIE_WAIT_MS = 3000;
/** Slower replies are too imprecise to use. */
const TRIP_MS_MAX = 1000;
/** A larger forward step of the clock may indicate a system suspend. */
const SUSPEND_MS_MIN = 1000;
/** Members report their clocks in whole milliseconds. */
const RESOLUTION_MS = 1;
/** Each newer sample multiplies the stored sample's uncertainty by this factor. */
const SAMPLE_AGING_FACTOR = 1.2;
/** A clock this far behind cluster time is considered faulty. */
const FAULTY_CLOCK_MS = 1000;
/** Clock differences of at least this size are logged. */
const WARN_SKEW_MS = 1000;

export class VoterClocks {
  readonly #deps: VoterClocksDeps;
  readonly #peerOffsets = new Map<string, OffsetSample>();
  /** When the next probe is due, in monotonic ms. */
  #probeAt = 0;
  #leaderAtLastProbe = '';
  /** When this node became the leader, in monotonic ms; null if it is not the leader. */
  #leaderSince: number | null = null;
  #canProbeQuorum = false;
  #isSkewed = false;
  #clocksDisagree = false;
  /** Offset of the wall clock from the monotonic clock at the last poll, in ms. */
  #wallOffsetMs: number;
  /** The last value of Clock.slept(). */
  #suspendedMs: number;

  constructor(deps: VoterClocksDeps) {
    this.#deps = deps;
    const { clock } = deps;
    this.#wallOffsetMs = clock.now() - clock.monotonic();
    this.#suspendedMs = clock.slept?.() ?? 0;
  }

  /**
   * True while a new leader is establishing cluster time. Writes wait, because a step in time could
   * expire their keys early.
   */
  get awaited(): boolean {
    return this.#canProbeQuorum && !this.#deps.time.isCurrent;
  }

  /** The network round trip to the nearest quorum of connected voters; 0 if it is unknown. */
  get quorumTripMs(): number {
    const { core, links } = this.#deps;
    const { voters } = core.membership;
    const trips = voters.flatMap((id) => {
      if (id === core.id) return 0;
      const known = this.#peerOffsets.get(id);
      return known !== undefined && links.isUp(id) ? known.tripMs - RESOLUTION_MS : [];
    });
    return trips.sort((a, b) => a - b)[majority(voters.length) - 1] ?? 0;
  }

  /** To be called often, and when the role or the leader has changed. */
  poll(): void {
    const { core, clock } = this.#deps;
    this.#detectSuspend();
    const now = clock.monotonic();
    if (now >= this.#probeAt || core.leader !== this.#leaderAtLastProbe) {
      this.#probeAt = now + (core.role === 'leader' && this.awaited ? URGENT_PROBE_MS : PROBE_MS);
      this.#leaderAtLastProbe = core.leader;
      for (const id of allMembers(core.membership)) this.ask(id);
    }
    this.#updateClusterTime();
  }

  /** Advances cluster time after a system suspend, but not after the clock was merely set. */
  #detectSuspend(): void {
    const { clock, time } = this.#deps;
    const ahead = clock.now() - clock.monotonic();
    const step = ahead - this.#wallOffsetMs;
    this.#wallOffsetMs = ahead;
    if (step < SUSPEND_MS_MIN || clock.slept === undefined) return;
    const slept = clock.slept();
    const ms = Math.min(step, slept - this.#suspendedMs);
    this.#suspendedMs = slept;
    if (ms >= SUSPEND_MS_MIN) time.skip(ms);
  }

  ask(id: string): void {
    const { core, links, clock } = this.#deps;
    if (id === core.id || !this.#deps.links.isUp(id)) return;
    links.sendFrame(id, encodeClockProbe(Math.round(clock.monotonic() * 1000)));
  }

  onQuestion(from: string, askedAt: number): void {
    const { core, links, clock, time, savedLag } = this.#deps;
    if (!links.isUp(from)) return;
    // Report only an established time: the peer adopts it, and keeps it if it becomes the leader.
    const leads = core.role === 'leader' && time.isCurrent;
    const log = { time: leads ? time.forEntry() : -1, goal: leads ? Math.floor(time.goal) : -1 };
    const own = { clock: Math.max(0, clock.now()), lag: savedLag.lag };
    links.sendFrame(from, encodeClockAnswer({ askedAt, ...own, ...log }));
  }

  onAnswer(from: string, { askedAt, clock, time, goal, lag }: ClockAnswer): void {
    const { core } = this.#deps;
    const now = this.#deps.clock.monotonic();
    const tripMs = Math.max(0, now - askedAt / 1000);
    if (tripMs > TRIP_MS_MAX) return;
    this.#deps.time.noteLag(lag);
    if (from === core.leader && time >= 0) this.#deps.time.syncWithLeader(time, goal, tripMs);
    const offsetMs = clock + tripMs / 2 - now;
    const known = this.#peerOffsets.get(from);
    // Prefer the sample with the shorter round trip, unless the peer's clock has stepped.
    const agrees =
      Math.abs(offsetMs - (known?.offsetMs ?? 0)) <= (tripMs + (known?.tripMs ?? 0)) / 2;
    if (known === undefined || !agrees || tripMs <= known.tripMs) {
      this.#peerOffsets.set(from, { offsetMs, tripMs: tripMs + RESOLUTION_MS });
    } else {
      known.tripMs *= SAMPLE_AGING_FACTOR;
    }
    this.#updateClusterTime();
  }

  #updateClusterTime(): void {
    const { core, time, savedLag, machine } = this.#deps;
    const { voters } = core.membership;
    const able = voters.filter((id) => id === core.id || this.#deps.links.isUp(id));
    this.#canProbeQuorum = able.length >= majority(voters.length);
    if (core.role === 'leader') {
      if (!time.isCurrent) this.#initializeTime(able);
      const spread = this.#quorumSpreadMs();
      time.lead(this.#medianOffsetMs(), spread);
      if (time.isCurrent) this.#logDisagreement(spread);
    } else {
      this.#clocksDisagree = false;
      this.#leaderSince = null;
      time.follow();
    }
    machine.clocksAhead = time.clocksAhead;
    // Without a leader the lag is only extrapolated, and must not supersede a real measurement.
    const isMeasured = core.leader !== '' && time.isCurrent && time.goal >= 0;
    if (isMeasured) savedLag.update(machine.clocksAhead);
    this.#logSkew(machine.clocksAhead);
  }

  #initializeTime(able: readonly string[]): void {
    const { core, time, clock } = this.#deps;
    const now = clock.monotonic();
    this.#leaderSince ??= now;
    const isComplete = able.every((id) => id === core.id || this.#peerOffsets.has(id));
    const isLate = now - this.#leaderSince > REPLY_WAIT_MS;
    if (!this.#canProbeQuorum) {
      // Without a quorum of clocks, a new log starts from the local clock.
      time.begin(time.hasBegun ? null : 0);
    } else if (!time.hasBegun) {
      if (isComplete || isLate) this.#beginNewLog(now - this.#leaderSince);
    } else if (isComplete || isLate) {
      const ahead = this.#medianOffsetMs(time.forEntry() - now - FAULTY_CLOCK_MS);
      if (ahead !== null || isComplete) time.begin(ahead);
    }
  }

  /**
   * A new log has no time by which to recognize a faulty clock. If it started from a slow one, the
   * next full restart would step forward and expire keys early. So missing voters get time to
   * settle a disagreement, and after that the known clocks decide among themselves.
   */
  #beginNewLog(waitedMs: number): void {
    const { core, time, clock } = this.#deps;
    const own = clock.now() - clock.monotonic();
    const known = this.#knownClocks(own);
    const { voters } = core.membership;
    if (known.length < majority(voters.length)) return;
    const isDisputed = known.length < voters.length && this.#quorumSpreadMs() >= FAULTY_CLOCK_MS;
    if (isDisputed && waitedMs < TIE_WAIT_MS) return;
    time.begin(known[majority(known.length) - 1]! - own);
  }

  /**
   * Offset of the voters' (lower) median clock from the local clock, in ms; null without a quorum.
   * Clocks whose `offsetMs` is below `least` are faulty: they count towards the quorum, but not the
   * median.
   */
  #medianOffsetMs(least = Number.NEGATIVE_INFINITY): number | null {
    const { core, clock } = this.#deps;
    const { voters } = core.membership;
    const own = clock.now() - clock.monotonic();
    const known = this.#knownClocks(own);
    const clocks = known.filter((offsetMs) => offsetMs >= least);
    const wrong = known.length - clocks.length;
    const needed = majority(voters.length);
    if (known.length < needed || wrong >= needed) return null;
    const place = Math.min(majority(voters.length - wrong), clocks.length);
    return clocks[place - 1]! - own;
  }

  /** The voters' clock offsets from the local monotonic clock, in descending order. */
  #knownClocks(own: number): readonly number[] {
    const { core } = this.#deps;
    return core.membership.voters
      .flatMap((id) => (id === core.id ? own : (this.#peerOffsets.get(id)?.offsetMs ?? [])))
      .sort((a, b) => b - a);
  }

  /**
   * The width of the range in which no quorum of all voters is ahead and none is behind, ms. It is
   * 0 if the number of voters is odd and all their clocks are known.
   */
  #quorumSpreadMs(): number {
    const { core, clock } = this.#deps;
    const clocks = this.#knownClocks(clock.now() - clock.monotonic());
    const quorum = majority(core.membership.voters.length);
    return clocks.length < quorum ? 0 : clocks.at(-quorum)! - clocks[quorum - 1]!;
  }

  #logDisagreement(spread: number): void {
    const { logger } = this.#deps;
    const isDisputed = spread >= (this.#clocksDisagree ? WARN_SKEW_MS / 2 : WARN_SKEW_MS);
    if (isDisputed === this.#clocksDisagree) return;
    this.#clocksDisagree = isDisputed;
    if (isDisputed) {
      logger.warn('No quorum of clocks agrees; cluster time runs at monotonic speed', {
        differenceMs: Math.round(spread),
      });
    } else {
      logger.info('A quorum of clocks agrees again');
    }
  }

  #logSkew(clocksAheadMs: number): void {
    const { core, logger } = this.#deps;
    const isSkewed = core.role === 'leader' && Math.abs(clocksAheadMs) >= WARN_SKEW_MS;
    if (isSkewed === this.#isSkewed) return;
    this.#isSkewed = isSkewed;
    if (isSkewed) {
      const keysLive = clocksAheadMs > 0 ? 'half as long' : 'twice as long';
      logger.warn('Cluster time differs from the system clocks', { clocksAheadMs, keysLive });
    } else if (core.role === 'leader') {
      logger.info('Cluster time matches the system clocks again');
    }
  }
}
