// Holds requests, and the replies to refused writes, until the migration of their slot is decided.
// That takes a few milliseconds unless a shard has no leader.

import type { Timer } from '../../../../platform/time/clock.js';
import { movedTo, type Undecided } from '../../../machine/sharding/slot-guard.js';
import type { ErrorReply } from '../../../resp/reply.js';
import type { Server } from '../../server.js';
import { asSeenByClient, type ConnectedClient } from '../../topology/client-port.js';

/** After this time, clients get TRYAGAIN. */
const WAIT_MS_MAX = 5000;

interface HeldReply {
  readonly refused: Undecided;
  readonly answer: (error: ErrorReply) => void;
}

export class UndecidedSlots {
  readonly #server: Server;
  #heldReplies: HeldReply[] = [];
  /** Limits the wait for a decision; null if no migration awaits one. */
  #timer: Timer | null = null;
  /** Set by the timer. The clock cannot tell, because a timer may fire slightly early. */
  #hasTimedOut = false;
  #isCheckScheduled = false;

  constructor(server: Server) {
    this.#server = server;
    const { slots } = server.group.machine;
    slots.onChange(() => this.#scheduleCheck());
    // A migration that was loaded from disk causes no change until it is decided.
    if (slots.isUndecided) this.#scheduleCheck();
  }

  get mayWait(): boolean {
    return !this.#hasTimedOut;
  }

  /** Holds the reply to a refused write until the slot's owner is known. The write never runs. */
  answerLater(refused: Undecided, answer: (error: ErrorReply) => void): void {
    this.#heldReplies.push({ refused, answer });
    if (!this.#server.group.machine.slots.isUndecided) this.#recheck();
  }

  /** Rewrites MOVED to name the host and port that this client can reach. */
  errorFor(client: ConnectedClient, error: ErrorReply): ErrorReply {
    const { settings, group } = this.#server;
    const { map } = group.machine.slots;
    if (map === null || error.code !== 'MOVED') return error;
    const slot = Number(error.text.split(' ')[1]);
    const member = map.shards.get(map.ownerOf(slot))?.members[0];
    if (member === undefined) return error;
    return movedTo(slot, asSeenByClient(client, settings, member));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Defers the check until the current entry has been applied. */
  #scheduleCheck(): void {
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    this.#server.clock.endOfTurn(() => this.#recheck());
  }

  #recheck(): void {
    this.#isCheckScheduled = false;
    const { clock, group, gates } = this.#server;
    const { slots } = group.machine;
    if (!slots.isUndecided) {
      this.#timer?.cancel();
      this.#timer = null;
      this.#hasTimedOut = false;
    } else {
      this.#timer ??= clock.after(WAIT_MS_MAX, () => {
        this.#hasTimedOut = true;
        this.#recheck();
      });
    }
    const waiting = this.#heldReplies;
    this.#heldReplies = [];
    for (const each of waiting) {
      const { slot } = each.refused;
      const isOpen = slot < 0 ? slots.isUndecided : slots.isFrozen(slot) || slots.isArriving(slot);
      if (isOpen && this.mayWait) this.#heldReplies.push(each);
      else each.answer((slot < 0 ? null : slots.guard.refusalOf(slot, false)) ?? each.refused);
    }
    gates.recheck('migration');
  }
}
