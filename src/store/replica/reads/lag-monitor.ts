// Detects whether this member is lagging behind the leader. A lagging member refuses clients, since
// other members can serve them.
//
// The monitor requests a read index as a probe, and measures how long it takes to apply that index.
// After a process pause or a leaderless period, the lag is unknown. Writes are then held until a
// probe completes, because a forwarded write can only be answered once this member has applied it.

import { BEHIND_MS } from '../../../base/protocol/conditions.js';
import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/time/clock.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import type { Machine } from '../../machine/machine.js';
import type { RaftCore } from '../../raft/core.js';

export interface LagMonitorDeps {
  readonly core: Pick<RaftCore<LoggedRecord>, 'leader' | 'role' | 'lastIndex' | 'readIndex'>;
  readonly machine: Pick<Machine, 'appliedIndex'>;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Called when the member starts refusing clients. */
  readonly onBehind: () => void;
  /** Schedules a turn, which releases held writes. */
  readonly schedule: () => void;
}

/** After this long without a leader or a turn, the lag is unknown. */
const OUT_OF_CONTACT_MS = 2000;
/** A lagging member has caught up once it reaches a read index within this time. */
const CAUGHT_UP_MS = 250;
/** The stricter lag limit that applies while the lag is unknown. */
const UNSURE_MS_MAX = 500;
/** Caps the time counted per turn, because a long command delays all members equally. */
const TURN_MS_MAX = 100;
/** The normal probe interval, and the retry delay after a refusal. */
const PROBE_MS = 250;
const PROBE_RETRY_MS = 20;
/** Added to the interval under light load, where probes would be a large part of all messages. */
const QUIET_PROBE_DELAY_MS = 1750;
/** A probe that is unanswered for this long is considered lost. */
const PROBE_TIMEOUT_MS = 2000;

type LagState = 'level' | 'unsure' | 'behind';

export class LagMonitor {
  readonly #deps: LagMonitorDeps;
  #state: LagState = 'unsure';
  /** When a leader was last known at the beginning of a turn, monotonic ms. */
  #leaderSeenAt = Number.NEGATIVE_INFINITY;
  /** ID of the last probe. IDs are negative, to distinguish them from those in reads.ts. */
  #probeId = 0;
  /** When the next probe is due, in monotonic ms. */
  #probeAt = 0;
  /** The read index still to be reached (0 for none), and the time spent on it so far. */
  #targetIndex = 0;
  #catchUpMs = 0;
  #lastTurnAt = 0;
  #stateEnteredAt = 0;
  #lastIndexAtProbe = 0;

  constructor(deps: LagMonitorDeps) {
    this.#deps = deps;
  }

  /** True while the member is lagging and refuses clients. */
  get behind(): boolean {
    return this.#state === 'behind';
  }

  /** It is not known yet whether this member is behind: writes wait. */
  get unsure(): boolean {
    return this.#state === 'unsure';
  }

  /** To be called at the beginning of each turn, before writes are given to the leader. */
  turn(now: number, isQuiet = false): void {
    const { core } = this.#deps;
    this.#catchUpMs += Math.min(now - this.#lastTurnAt, TURN_MS_MAX);
    this.#lastTurnAt = now;
    if (core.leader === '') return;
    const wasAway = now - this.#leaderSeenAt > OUT_OF_CONTACT_MS;
    this.#leaderSeenAt = now;
    const delayMs = isQuiet && this.#state === 'level' ? QUIET_PROBE_DELAY_MS : 0;
    if (wasAway) {
      if (this.#state !== 'behind') this.#enterState('unsure', now);
      this.#sendProbe(now);
    } else if (this.#targetIndex > 0) {
      this.#checkProgress(now);
    } else if (now >= this.#probeAt + delayMs && !this.#canSkipProbe) {
      this.#sendProbe(now);
    }
  }

  /** Handles a probe's result. `index` is -1 if the probe was refused. */
  answered(probeId: number, index: number): void {
    if (probeId !== this.#probeId) return;
    const now = this.#deps.clock.monotonic();
    if (index < 0) {
      this.#probeAt = now + PROBE_RETRY_MS;
      return;
    }
    this.#targetIndex = index;
    this.#catchUpMs = 0;
    this.#checkProgress(now);
  }

  /** Probes again if the read index to be reached is above `index`. */
  retryAbove(index: number): void {
    if (this.#targetIndex <= index) return;
    this.#targetIndex = 0;
    this.#probeAt = 0;
  }

  /** True if no probe is needed: the member is caught up, and leads or has no new entries. */
  get #canSkipProbe(): boolean {
    const { role, lastIndex } = this.#deps.core;
    return this.#state === 'level' && (role === 'leader' || lastIndex === this.#lastIndexAtProbe);
  }

  #sendProbe(now: number): void {
    const { core } = this.#deps;
    this.#targetIndex = 0;
    this.#probeAt = now + PROBE_TIMEOUT_MS;
    this.#lastIndexAtProbe = core.lastIndex;
    core.readIndex(--this.#probeId);
  }

  #checkProgress(now: number): void {
    const { core, machine } = this.#deps;
    const limitMs = this.#state === 'unsure' ? UNSURE_MS_MAX : BEHIND_MS;
    // A leader never counts as lagging, because no other member could serve its clients sooner.
    if (machine.appliedIndex >= this.#targetIndex || core.role === 'leader') {
      this.#probeAt = now + PROBE_MS;
      this.#targetIndex = 0;
      if (this.#state !== 'level') this.#markCaughtUp(now);
    } else if (this.#state === 'behind') {
      if (this.#catchUpMs > CAUGHT_UP_MS) this.#sendProbe(now);
    } else if (this.#catchUpMs > limitMs) {
      this.#markBehind(now);
    }
  }

  #markBehind(now: number): void {
    const { logger, onBehind } = this.#deps;
    logger.warn('This member is lagging; refusing clients until it has caught up');
    this.#enterState('behind', now);
    onBehind();
  }

  #markCaughtUp(now: number): void {
    const { logger, schedule } = this.#deps;
    const ms = Math.round(now - this.#stateEnteredAt);
    if (this.#state === 'behind') logger.info('Caught up: clients are served again', { ms });
    this.#enterState('level', now);
    // Release the held writes.
    schedule();
  }

  #enterState(state: LagState, now: number): void {
    this.#state = state;
    this.#stateEnteredAt = now;
  }
}
