// Finds the pops whose replies this node never sends, and has their elements returned. It must be
// certain, because a wrong return would repeat a job or double the token of a mutex. A reply of
// which any byte may have reached the socket therefore counts as sent; only `reliable_pops` goes
// further (pop-settler.ts).
//
// Where the client has probably given up, the node makes itself certain by not sending the reply.

import type { Timer } from '../../../../platform/time/clock.js';
import type { OwnPop } from '../../../machine/pops/own-pops.js';
import { waitUntil } from '../../../platform/wait-until.js';
import { ErrorReply } from '../../../resp/reply.js';
import { PopReturns } from '../../blocking/pop-returns.js';
import type { Session, SessionServer } from '../session.js';
import {
  type AbsenceTimes,
  hasGivenUp,
  type ReplyOutcome,
  WATCH_MS,
  wantsNoReply,
  wasOpenInAbsence,
} from './reply-delivery.js';

/** How long a planned stop waits for the last returns. */
const FINISH_MS_MAX = 2000;
/** If a turn takes this long, clients may have given up since their input was read. */
const LONG_TURN_MS = 250;

const POP_UNDONE = new ErrorReply(
  'ERR The connection was half-closed while this pop was delayed; its elements are put back',
);

interface UnsentReply {
  readonly pops: readonly OwnPop[];
  readonly session: Session;
  readonly slot: number;
  /** The connection's count of output bytes at or before the start of the reply. */
  startOffset: number;
  /** Set while the reply waits for a possible end of the connection. `until`: monotonic ms. */
  withheld: { readonly until: number; readonly release: () => void } | null;
}

export class UnsentPops {
  readonly returns: PopReturns;
  readonly #server: SessionServer;
  readonly #absence: AbsenceTimes;
  /** The replies of this turn, and those that were still pending after their turn. */
  #newReplies: UnsentReply[] = [];
  readonly #slowReplies: UnsentReply[] = [];
  /** When this turn's first pop was applied, in monotonic ms. */
  #firstPopAt = 0;
  /** True from that pop until the turn has ended, or has been found too long. */
  #watchesTurn = false;
  /** The time from when a client could last leave unnoticed until that pop. */
  #sinceAbsenceMs = 0;
  /** The sockets have been read since this time, in monotonic ms. */
  #inputReadAt = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(server: SessionServer, absence: AbsenceTimes) {
    this.#server = server;
    this.#absence = absence;
    this.returns = new PopReturns(server.group);
    server.group.machine.ownPops.onWrite = (pops) => this.#follow(pops);
  }

  /** Call after the replies of a turn have been written. */
  endTurn(): void {
    if (this.#newReplies.length > 0) {
      const replies = this.#newReplies;
      this.#newReplies = [];
      this.#watchesTurn = false;
      this.#check(replies);
    }
    this.returns.send();
  }

  /** Call before a planned stop closes the connections. */
  async finish(): Promise<void> {
    const isDone = (): boolean => this.returns.isIdle && this.#slowReplies.length === 0;
    if (!isDone()) await waitUntil(this.#server.clock, FINISH_MS_MAX, isDone);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #follow(pops: readonly OwnPop[]): void {
    const { writer: session, group, clock } = this.#server;
    // Without a writer, the client has disconnected or has already received an error.
    if (session === null || session.connection.isBroken === true) {
      this.returns.add(pops);
    } else if (wantsNoReply(session)) {
      group.machine.ownPops.release(pops);
    } else if (!session.answersLater && hasGivenUp(session, this.#absence)) {
      session.writeState.replaceReply(POP_UNDONE);
      this.returns.add(pops);
    } else {
      if (this.#newReplies.length === 0) {
        this.#firstPopAt = clock.monotonic();
        this.#sinceAbsenceMs = this.#absence.msSinceUnnoticedEnds(this.#firstPopAt);
        this.#watchesTurn = true;
      }
      const { outputOffset: startOffset, writeSlot: slot } = session;
      const reply = { pops, session, slot, startOffset, withheld: null };
      this.#newReplies.push(reply);
      const sinceMs = this.#sinceAbsenceMs;
      if (sinceMs < WATCH_MS && wasOpenInAbsence(session, sinceMs)) this.#withhold(reply);
    }
  }

  /** Call before each connection's flush: a freeze can fall between a pop and its reply. */
  beforeFlush(): void {
    if (!this.#watchesTurn) return;
    if (this.#server.clock.monotonic() - this.#firstPopAt < LONG_TURN_MS) return;
    this.#watchesTurn = false;
    for (const reply of this.#newReplies) {
      if (reply.withheld === null && !reply.session.hasEnded && !isSent(reply)) {
        this.#withhold(reply);
      }
    }
  }

  /** After a stall of this node, the end of the connection may still be unread. */
  #withhold(reply: UnsentReply): void {
    const until = this.#server.clock.monotonic() + WATCH_MS;
    reply.withheld = { until, release: reply.session.withholdOutput() };
  }

  #check(replies: readonly UnsentReply[]): void {
    const { group, clock } = this.#server;
    for (const reply of replies) {
      const outcome = this.#outcomeOf(reply);
      if (outcome === 'sent') group.machine.ownPops.release(reply.pops);
      else if (outcome === 'lost') this.returns.add(reply.pops);
      else this.#slowReplies.push(reply);
    }
    if (this.#slowReplies.length === 0 || this.#timer !== null || this.#isStopped) return;
    // Timers run before input is read, so the check waits for the end of the turn.
    this.#timer = clock.after(WATCH_MS, () => {
      const firedAt = clock.monotonic();
      clock.endOfTurn(() => this.#onTimer(firedAt));
    });
  }

  #onTimer(firedAt: number): void {
    this.#timer = null;
    this.#inputReadAt = firedAt;
    if (this.#isStopped) return;
    this.#check(this.#slowReplies.splice(0));
    this.returns.send();
  }

  #outcomeOf(reply: UnsentReply): ReplyOutcome {
    const { session, withheld } = reply;
    if (withheld !== null) {
      if (session.hasEnded || session.connection.isBroken === true) {
        session.close('now');
        return 'lost';
      }
      if (this.#inputReadAt < withheld.until) return 'pending';
      reply.withheld = null;
      withheld.release();
    }
    if (isSent(reply)) return 'sent';
    if (session.replies.firstSlot <= reply.slot) reply.startOffset = session.outputOffset;
    return session.closed ? 'lost' : 'pending';
  }
}

function isSent({ session, slot, startOffset }: UnsentReply): boolean {
  return session.replies.firstSlot > slot && session.sentBytes > startOffset;
}
