// Decides whether this member is behind: whether it takes long to apply what the leader has
// committed. A member that is behind refuses its clients, since the others can serve them.
//
// It asks the leader for a read index, as for a client's read, and watches how long the machine
// takes to reach it. After a pause of the process, or a time without a leader, a member cannot know
// where it is. Then writes wait until it has asked: a write that the leader has got can only be
// answered when this member has applied it.

import type { LoggedRecord } from '../../base/log-entry.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import type { Machine } from '../machine/machine.js';
import type { RaftCore } from '../raft/core.js';

export interface LagMonitorParts {
  readonly core: Pick<RaftCore<LoggedRecord>, 'leader' | 'role' | 'lastIndex' | 'readIndex'>;
  readonly machine: Pick<Machine, 'appliedIndex'>;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Clients are refused from now on. */
  readonly onBehind: () => void;
  /** Writes that waited can go on. */
  readonly schedule: () => void;
}

/** Without a leader, or without a turn, for longer than this the member may be behind, ms. */
const AWAY_MS = 2000;
/** It is behind if it takes longer than this to reach a read index, ms. */
const LATE_MS = 1000;
/** After it was behind, it serves clients again when it takes less than this, ms. */
const SOON_MS = 250;
/** After it was away, it is behind if it takes longer than this to reach a read index, ms. */
const UNSURE_MS_MAX = 500;
/** One turn counts as so much at most, ms: a long command holds up all members alike. */
const TURN_MS_MAX = 100;
/** Between two questions, ms: if all is well, and after a refusal. */
const ASK_MS = 250;
const ASK_AGAIN_MS = 20;
/** A question without an answer for so long was lost, ms. */
const LOST_MS = 2000;

type State = 'level' | 'unsure' | 'behind';

export class LagMonitor {
  readonly #parts: LagMonitorParts;
  #state: State = 'unsure';
  /** When a leader was last known at the beginning of a turn, monotonic ms. */
  #inTouchAt = Number.NEGATIVE_INFINITY;
  /** The last question; they are numbered downwards, apart from those of reads.ts. */
  #question = 0;
  /** When the next question is due, monotonic ms. */
  #askAt = 0;
  /** The answer that the machine has not reached, or 0, and the time it has had for it, ms. */
  #index = 0;
  #spentMs = 0;
  /** When the last turn began, monotonic ms. */
  #turnAt = 0;
  /** When the present state began, monotonic ms. */
  #since = 0;
  /** The end of the log at the last question. */
  #lastIndex = 0;

  constructor(parts: LagMonitorParts) {
    this.#parts = parts;
  }

  /** Clients are refused. */
  get behind(): boolean {
    return this.#state === 'behind';
  }

  /** It is not known yet whether this member is behind: writes wait. */
  get unsure(): boolean {
    return this.#state === 'unsure';
  }

  /** To be called at the beginning of each turn, before writes are given to the leader. */
  turn(now: number): void {
    const { core } = this.#parts;
    this.#spentMs += Math.min(now - this.#turnAt, TURN_MS_MAX);
    this.#turnAt = now;
    if (core.leader === '') return;
    const wasAway = now - this.#inTouchAt > AWAY_MS;
    this.#inTouchAt = now;
    if (wasAway) {
      if (this.#state !== 'behind') this.#enter('unsure', now);
      this.#ask(now);
    } else if (this.#index > 0) {
      this.#compare(now);
    } else if (now >= this.#askAt && !this.#quiet) {
      this.#ask(now);
    }
  }

  /** The answer to a question; -1 if it was refused. */
  answered(question: number, index: number): void {
    if (question !== this.#question) return;
    const now = this.#parts.clock.monotonic();
    if (index < 0) {
      this.#askAt = now + ASK_AGAIN_MS;
      return;
    }
    this.#index = index;
    this.#spentMs = 0;
    this.#compare(now);
  }

  /** All is well, and there is nothing new to apply. */
  get #quiet(): boolean {
    const { role, lastIndex } = this.#parts.core;
    return this.#state === 'level' && (role === 'leader' || lastIndex === this.#lastIndex);
  }

  #ask(now: number): void {
    const { core } = this.#parts;
    this.#index = 0;
    this.#askAt = now + LOST_MS;
    this.#lastIndex = core.lastIndex;
    core.readIndex(--this.#question);
  }

  #compare(now: number): void {
    const { core, machine } = this.#parts;
    const limitMs = this.#state === 'unsure' ? UNSURE_MS_MAX : LATE_MS;
    // Nobody else could serve the clients of a leader sooner.
    if (machine.appliedIndex >= this.#index || core.role === 'leader') {
      this.#askAt = now + ASK_MS;
      this.#index = 0;
      if (this.#state !== 'level') this.#caughtUp(now);
    } else if (this.#state === 'behind') {
      if (this.#spentMs > SOON_MS) this.#ask(now);
    } else if (this.#spentMs > limitMs) {
      this.#fellBehind(now);
    }
  }

  #fellBehind(now: number): void {
    const { logger, onBehind } = this.#parts;
    logger.warn('This member is lagging; refusing clients until it has caught up');
    this.#enter('behind', now);
    onBehind();
  }

  #caughtUp(now: number): void {
    const { logger, schedule } = this.#parts;
    const ms = Math.round(now - this.#since);
    if (this.#state === 'behind') logger.info('Caught up: clients are served again', { ms });
    this.#enter('level', now);
    // Writes have waited for this.
    schedule();
  }

  #enter(state: State, now: number): void {
    this.#state = state;
    this.#since = now;
  }
}
