// Notices that this member was frozen or partitioned. Its clients may have given up meanwhile and
// written newer values through other members, while their old commands still wait here. After an
// absence, the member therefore holds its writes until it has read which connections have ended.

import type { Clock } from '../../../platform/time/clock.js';

export interface AbsenceDeps {
  readonly core: {
    readonly role: string;
    readonly term: number;
    readonly leader: string;
    readonly isAlone: boolean;
  };
  readonly clock: Pick<Clock, 'monotonic' | 'endOfTurn'>;
  /** The number of client connections that this node has accepted. */
  readonly acceptedConnections: () => number;
  /** True while a quorum is known to have no leader. */
  readonly isQuorumElecting: () => boolean;
  /** Schedules a turn. */
  readonly schedule: () => void;
  /**
   * Called before writes are released, if the cluster has continued without this member: the term
   * changed, or a follower was absent for longer than the write timeout.
   */
  readonly onReturn: (absentMs: number) => void;
}

/** A longer time without a turn or contact is an absence. An idle replica has turns more often. */
const ABSENCE_MS_MIN = 800;
/** A resumed member learns of a new term within this time, or loses contact with its leader. */
const NEW_TERM_MS_MAX = 5000;
/** Node accepts one connection per event-loop iteration, and a listener's backlog holds 511. */
const READING_ITERATIONS = 520;
/** If iterations are slow, the reading ends after this time, as soon as the backlog is empty. */
const READING_MS_MAX = 500;
/** The last accepted connection needs this many iterations to show that it has ended. */
const SETTLING_ITERATIONS = 4;

interface InputReading {
  readonly startedAt: number;
  readonly reportsReturn: boolean;
  iterations: number;
  /** The last iteration that accepted a connection. */
  acceptedIn: number;
  isComplete: boolean;
}

export class Absence {
  readonly #deps: AbsenceDeps;
  /** The last turn with a leader or in an election, in monotonic ms, and the last leader's term. */
  #contactAt = Number.POSITIVE_INFINITY;
  #term = 0;
  /** When the last absence ended, and its length. */
  #endedAt = Number.NEGATIVE_INFINITY;
  #absentMs = 0;
  /** When the last absence ended that a script does not explain. */
  #faultEndedAt = Number.NEGATIVE_INFINITY;
  #ranLongScript = false;
  /** The long scripts after which the event loop has not read all sockets yet. */
  #scriptsAwaitingInput = 0;
  #reading: InputReading | null = null;

  constructor(deps: AbsenceDeps) {
    this.#deps = deps;
  }

  /** True while writes must be neither sent nor resent. */
  get holdsWrites(): boolean {
    return this.#reading !== null;
  }

  /** The time since the last absence ended; 0 during one. `now`: monotonic ms. */
  msSinceEnd(now: number): number {
    return this.#isAbsent(now) ? 0 : now - this.#endedAt;
  }

  /**
   * The time since a client could last disconnect unnoticed. A freeze or partition can delay the
   * end of a connection. After a script, that end is in the kernel, and the next read finds it.
   */
  msSinceUnnoticedEnds(now: number): number {
    const hasUnreadInput = this.#scriptsAwaitingInput > 0 && this.#isRecent(now);
    return this.#isAbsent(now) || hasUnreadInput ? 0 : now - this.#faultEndedAt;
  }

  /** A long script stalls all members alike, so the cluster does not continue without this one. */
  noteLongScript(): void {
    const { clock } = this.#deps;
    this.#ranLongScript = true;
    this.#scriptsAwaitingInput++;
    clock.endOfTurn(() => clock.endOfTurn(() => this.#scriptsAwaitingInput--));
  }

  /** Call at the beginning of each turn, before writes are given to the leader. */
  turn(now: number, writeTimeoutMs: number): void {
    if (this.#deps.core.leader !== '') this.#noteContact(now, writeTimeoutMs);
    else if (this.#takesPartInElection(now)) this.#contactAt = Math.max(this.#contactAt, now);
    this.#ranLongScript = false;
    const reading = this.#reading;
    if (reading === null || !reading.isComplete) return;
    this.#reading = null;
    if (reading.reportsReturn) this.#deps.onReturn(this.#absentMs);
  }

  /** However slow an election is, the cluster does not continue meanwhile. It ends no absence. */
  #takesPartInElection(now: number): boolean {
    const wasAbsent = now - this.#contactAt > ABSENCE_MS_MIN || this.#isRecent(now);
    return !wasAbsent && this.#deps.isQuorumElecting();
  }

  #noteContact(now: number, writeTimeoutMs: number): void {
    const { core } = this.#deps;
    const gapMs = now - this.#contactAt;
    this.#contactAt = now;
    if (gapMs > ABSENCE_MS_MIN && !core.isAlone) {
      this.#absentMs = Math.max(gapMs, this.#isRecent(now - gapMs) ? this.#absentMs : 0);
      this.#endedAt = now;
      if (!this.#ranLongScript) this.#faultEndedAt = now;
      // Even a short absence needs the input: it shows which blocked clients have disconnected.
      if (core.role !== 'leader' && !this.#ranLongScript) this.#read(now, gapMs > writeTimeoutMs);
    }
    if (core.term === this.#term) return;
    this.#term = core.term;
    if (!this.#isRecent(now)) return;
    this.#faultEndedAt = this.#endedAt;
    this.#read(now, true);
  }

  #isAbsent(now: number): boolean {
    return this.holdsWrites || now - this.#contactAt > ABSENCE_MS_MIN;
  }

  #isRecent(now: number): boolean {
    return now - this.#endedAt < NEW_TERM_MS_MAX;
  }

  #read(now: number, reportsReturn: boolean): void {
    // Repeated short stalls must not hold the writes indefinitely.
    if (this.#reading !== null && !reportsReturn) return;
    this.#reading = {
      startedAt: now,
      reportsReturn,
      iterations: 0,
      acceptedIn: 0,
      isComplete: false,
    };
    this.#awaitIteration(this.#reading);
  }

  /** Counts iterations rather than turns, because each completed disk write adds a turn. */
  #awaitIteration(reading: InputReading): void {
    const { clock, acceptedConnections, schedule } = this.#deps;
    const accepted = acceptedConnections();
    clock.endOfTurn(() => {
      reading.iterations++;
      if (acceptedConnections() !== accepted) reading.acceptedIn = reading.iterations;
      const isSlow = clock.monotonic() - reading.startedAt > READING_MS_MAX;
      const isSettled = reading.iterations - reading.acceptedIn >= SETTLING_ITERATIONS;
      reading.isComplete = reading.iterations >= READING_ITERATIONS || (isSlow && isSettled);
      if (!reading.isComplete && reading === this.#reading) this.#awaitIteration(reading);
      schedule();
    });
  }
}
