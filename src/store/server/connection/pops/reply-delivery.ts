// Follows the reply to a kept pop until the kernel has accepted it, or its client is gone.
//
// The kernel also accepts a reply for a client that has given up. A client has done so if it
// half-closed during a long wait, or during an absence of this node. After a freeze or a partition
// that end may still be on its way, so a reply is in doubt: it counts as sent only if the
// connection is still open a little later.

import type { Absence } from '../../../replica/writes/absence.js';
import type { Session } from '../session.js';

export type AbsenceTimes = Pick<Absence, 'msSinceEnd' | 'msSinceUnnoticedEnds'>;

export type ReplyOutcome = 'pending' | 'sent' | 'lost';

/** How long the end of a connection, or the reset that a reply provokes, may take to arrive. */
export const WATCH_MS = 40;
/** After an absence, its connections are in doubt for this long. */
const DOUBT_MS = 5000;
/** Connections from the listener's backlog are accepted within this time after an absence. */
const BACKLOG_MS = 500;
/**
 * A half-close after a longer wait is a timeout, rather than the end of a piped input. The wait is
 * in cluster time, which runs slowly during a correction, so this is half of a short timeout.
 */
const TIMEOUT_MS_MIN = 250;

export class ReplyDelivery {
  readonly #session: Session;
  readonly #absence: Absence;
  readonly #slot: number;
  readonly #isSuppressed: boolean;
  readonly #hasTimedOut: boolean;
  /** If a stopping node closed the connection, it would take its own close for the client's. */
  readonly #keepsConnectionOpen: boolean;
  /** The connection's count of output bytes after the reply; null until the reply is encoded. */
  #endOffset: number | null = null;
  /** Set once a reply in doubt has been sent, in monotonic ms. */
  #watchUntil: number | null = null;

  /** Call while the session's write is being applied. */
  constructor(session: Session, absence: Absence) {
    const { server, writeSlot } = session;
    const now = server.clock.monotonic();
    this.#session = session;
    this.#absence = absence;
    this.#slot = writeSlot;
    this.#isSuppressed = wantsNoReply(session);
    this.#hasTimedOut = hasGivenUp(session, absence);
    this.#keepsConnectionOpen = this.#isInDoubt(now);
    if (this.#keepsConnectionOpen) session.lifecycle.beginDoubt();
  }

  /** Call until the outcome is no longer pending. `now`: monotonic ms. */
  check(now: number): ReplyOutcome {
    const outcome = this.#outcome(now);
    if (outcome !== 'pending' && this.#keepsConnectionOpen) this.#session.lifecycle.endDoubt();
    return outcome;
  }

  #outcome(now: number): ReplyOutcome {
    if (this.#isSuppressed) return 'sent';
    if (this.#hasTimedOut) return 'lost';
    if (this.#watchUntil === null) {
      const outcome = this.#progress();
      if (outcome !== 'sent' || !this.#isInDoubt(now)) return outcome;
      this.#watchUntil = now + WATCH_MS;
    }
    if (this.#session.hasEnded) return 'lost';
    return now < this.#watchUntil ? 'pending' : 'sent';
  }

  #progress(): ReplyOutcome {
    const { closed, lifecycle, replies, connection, sentBytes, outputOffset } = this.#session;
    if (connection.isBroken === true) return 'lost';
    if (this.#endOffset === null) {
      if (replies.firstSlot <= this.#slot) return closed ? 'lost' : 'pending';
      if (closed && !lifecycle.wasFlushedAtClose) return 'lost';
      this.#endOffset = outputOffset;
    }
    if (sentBytes - connection.pendingBytes >= this.#endOffset) return 'sent';
    return closed && sentBytes < this.#endOffset ? 'lost' : 'pending';
  }

  #isInDoubt(now: number): boolean {
    return wasOpenInAbsence(this.#session, this.#absence.msSinceUnnoticedEnds(now));
  }
}

/** True if the client has turned off the reply to the write that is being applied. */
export function wantsNoReply(session: Session): boolean {
  const { sending } = session.replyMode;
  if (sending !== 'skip') return sending === 'off';
  return session.replies.firstSlot === session.writeSlot;
}

/** True if the client ended its connection during a long wait, or during an absence. */
export function hasGivenUp(session: Session, absence: AbsenceTimes): boolean {
  if (!session.hasEnded) return false;
  const { clock, group } = session.server;
  if (group.now() - session.activity.lastActiveAt > TIMEOUT_MS_MIN) return true;
  return wasOpenInAbsence(session, absence.msSinceEnd(clock.monotonic()));
}

export function wasOpenInAbsence(
  { server, connectedAt }: Session,
  sinceAbsenceMs: number,
): boolean {
  if (sinceAbsenceMs > DOUBT_MS) return false;
  return server.group.now() - connectedAt > sinceAbsenceMs - BACKLOG_MS;
}
