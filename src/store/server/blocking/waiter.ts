// One pending blocking command, and the states that it goes through:
//
//   state        the waiter                                 next states, besides `ended`
//   checking     joins its queues and looks at its keys     confirming, popping, waiting
//   confirming   needs a read index to trust what it saw    checking, popping
//   waiting      is idle until a key changes                popping
//   popping      has proposed a pop                         waiting
//   ended        was answered, or has disconnected
//
// Only an idle waiter can time out at once. In the other states, the reply is deferred until the
// check or the pop has found nothing. This class holds the state, and blocked-clients.ts drives it.

import { assert } from '../../../base/assert.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { KeyWait } from '../../commands/key-wait.js';
import type { Command } from '../../commands/spec.js';
import type { Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { KeyQueue, QueueLink } from './key-queue.js';
import type { ReadHold } from './read-hold.js';

export type WaitQueue = KeyQueue<KeyWaiter>;
export type WaitLink = QueueLink<KeyWaiter>;

/** A pop that has been proposed for a waiter. */
export interface PendingPop {
  /** The queue whose key prompted the pop. */
  readonly queue: WaitQueue;
  /** Holds the reads of the client that has changed the key, if that client is known. */
  readonly hold: ReadHold | null;
  /** True for an early pop whose elements return if its waiter ends first (held-pushers.ts). */
  readonly isUndoable?: boolean;
}

/** Ends a wait without data: a timeout, CLIENT UNBLOCK, a redirect or an unavailable node. */
export interface Interruption {
  readonly reply: Reply;
  /** True if the client may be gone, so that its pop must not be sent or resent. */
  readonly cancelsPop: boolean;
}

type WaiterState =
  | { readonly tag: 'checking' | 'confirming'; readonly deferred: Interruption | null }
  | { readonly tag: 'waiting'; readonly timeout: Timer }
  | {
      readonly tag: 'popping';
      readonly pop: PendingPop;
      /** Null during the first attempt, because the timeout starts with the wait. */
      readonly timeout: Timer | null;
      readonly deferred: Interruption | null;
    }
  | { readonly tag: 'ended' };

const NO_TIMEOUT: Timer = { cancel() {} };

export class KeyWaiter {
  readonly client: Client;
  readonly command: Command;
  readonly args: readonly string[];
  readonly db: number;
  /** True if attempts are local reads (XREAD) instead of pops. */
  readonly reads: boolean;
  /** When the command arrived, in monotonic ms. */
  readonly arrivedAt: number;
  readonly places: WaitLink[] = [];
  /** Queues to recheck, because they had data while this waiter was busy or not yet first. */
  readonly missed = new Set<WaitQueue>();
  /** Starts an attempt at the wait's `dueAt`. */
  dueTimer: Timer | null = null;
  #wait: KeyWait;
  #state: WaiterState = { tag: 'checking', deferred: null };

  constructor(
    client: Client,
    command: Command,
    args: readonly string[],
    wait: KeyWait,
    arrivedAt: number,
  ) {
    this.client = client;
    this.command = command;
    this.args = args;
    this.db = client.db;
    this.reads = command.flags.includes('readonly');
    this.arrivedAt = arrivedAt;
    this.#wait = wait;
  }

  get wait(): KeyWait {
    return this.#wait;
  }

  get state(): WaiterState['tag'] {
    return this.#state.tag;
  }

  get pop(): PendingPop | null {
    return this.#state.tag === 'popping' ? this.#state.pop : null;
  }

  get deferred(): Interruption | null {
    return 'deferred' in this.#state ? this.#state.deferred : null;
  }

  /** True once the first attempt has found nothing, until the waiter ends. */
  get hasWaited(): boolean {
    return this.#timeout !== null;
  }

  get #timeout(): Timer | null {
    return 'timeout' in this.#state ? this.#state.timeout : null;
  }

  awaitReadIndex(): void {
    assert(this.state === 'checking', 'only the first check needs a read index');
    this.#state = { tag: 'confirming', deferred: this.deferred };
  }

  /** `wait` reflects the confirmed data, in which the `$` of XREAD may be a later ID. */
  checkAgain(wait: KeyWait): void {
    assert(this.state === 'confirming', 'a second check follows a read index');
    this.#wait = wait;
    this.#state = { tag: 'checking', deferred: this.deferred };
  }

  startPop(pop: PendingPop): void {
    assert(!this.reads, 'a reader does not pop');
    assert(this.state !== 'popping', 'a waiter has one pop at a time');
    assert(this.state !== 'ended', 'an ended waiter does not pop');
    this.#state = { tag: 'popping', pop, timeout: this.#timeout, deferred: this.deferred };
  }

  /** An attempt has found nothing. The first call starts the timeout. */
  keepWaiting(clock: Clock, onTimeout: () => void): void {
    assert(this.state !== 'confirming' && this.state !== 'ended', 'a wait follows an attempt');
    assert(this.deferred === null, 'an interrupted waiter does not wait again');
    const ms = this.#wait.timeout;
    const timeout = this.#timeout ?? (ms === 0 ? NO_TIMEOUT : clock.after(ms, onTimeout));
    this.#state = { tag: 'waiting', timeout };
  }

  /** The latest reply takes precedence. A cancelled pop stays so: a no-op may have replaced it. */
  defer({ reply, cancelsPop }: Interruption): void {
    const state = this.#state;
    assert('deferred' in state, 'only a check or a pop defers a reply');
    const wasCancelled = state.deferred?.cancelsPop === true;
    this.#state = { ...state, deferred: { reply, cancelsPop: cancelsPop || wasCancelled } };
  }

  end(): void {
    assert(this.state !== 'ended', 'a waiter ends once');
    this.#timeout?.cancel();
    this.dueTimer?.cancel();
    this.#state = { tag: 'ended' };
  }
}
