// The life of one connection: its states, and every transition between them.
//
// The other files of this folder decide which connections a change of the node affects, and report
// it here as an event: handover-hold.ts for a planned handover, dismissal.ts for a former primary,
// and quiesce.ts for a shutdown.
//
// This file also detects a client that gave up while the node was frozen or partitioned
// (replica/writes/absence.ts). Its kernel may retransmit a command and the FIN long after the node
// has returned. The first input after a return therefore waits briefly for a FIN.

import { assert } from '../../../../base/assert.js';
import type { Clock, Timer } from '../../../../platform/time/clock.js';
import { ErrorReply } from '../../../resp/reply.js';

type State =
  /** Runs its commands. */
  | 'serving'
  /** Runs its commands, and closes once they are answered. */
  | 'leaving'
  /** Waits for a planned handover. If the client disconnects, its commands are dropped. */
  | 'held'
  /** Held, and closes only after the hold, because its client may have to resend. */
  | 'heldLeaving'
  /** This node cannot serve the connection, which stays open until its next data command. */
  | 'dismissed'
  /** Refuses data commands, and closes once they are answered. */
  | 'refusing'
  /** The client gave up while this node was absent. Refuses all commands, and closes. */
  | 'abandoned'
  | 'closed';

type LifecycleEvent = 'hold' | 'release' | 'leave' | 'dismiss' | 'reinstate' | 'abandon';

/** A state ignores the events that it does not list. `close` applies in every open state. */
const TRANSITIONS: Readonly<Record<State, Partial<Record<LifecycleEvent, State>>>> = {
  serving: { hold: 'held', leave: 'leaving', dismiss: 'dismissed', abandon: 'abandoned' },
  leaving: { hold: 'heldLeaving', dismiss: 'refusing', abandon: 'abandoned' },
  held: { release: 'serving', leave: 'heldLeaving', abandon: 'abandoned' },
  heldLeaving: { release: 'leaving', abandon: 'abandoned' },
  dismissed: { hold: 'held', leave: 'refusing', reinstate: 'serving', abandon: 'abandoned' },
  refusing: { abandon: 'abandoned' },
  abandoned: {},
  closed: {},
};

export const CLIENT_LEFT = new ErrorReply(
  'CLUSTERDOWN This connection was interrupted while the node was out of contact with the ' +
    'cluster; the command was not executed',
);

/** How long a begun pipeline or transaction may delay the closing of its connection. */
export const FINISH_MS_MAX = 1000;
/** How long the first input after a return waits for a FIN. */
const END_WAIT_MS = 50;
/** Larger input stops waiting, because nothing else limits it meanwhile. */
const WAITING_BYTES_MAX = 2 ** 20;
/** TCP's exponential backoff delays a retransmission by up to the outage's length, or this cap. */
const RETRANSMISSION_MS_MAX = 120_000;
/** An outage begins about this long before the node notices it. */
const DETECTION_MS = 2000;

/** What Lifecycle needs from its connection. */
export interface LifecycleOwner {
  readonly isWatching: boolean;
  needsFlush(): void;
  /** Schedules the input that `delaysInput` has delayed. */
  admitInput(): void;
}

export class Lifecycle {
  isHalfClosed = false;
  /** True once a leaving connection has waited too long for the EXEC after its WATCH. */
  isWatchOverdue = false;
  /** True if the remaining replies were written before the close. */
  wasFlushedAtClose = false;
  /** True if the client may have chosen this node as the primary (dismissal.ts). */
  isPrimaryClient: boolean;
  readonly #owner: LifecycleOwner;
  readonly #clock: Clock;
  #state: State = 'serving';
  #watchTimer: Timer | null = null;
  #repliesInDoubt = 0;
  /** Set from a return until the first input has run. `until`: monotonic ms. */
  #suspicion: { readonly until: number; awaitsEnd: boolean } | null = null;

  constructor(owner: LifecycleOwner, clock: Clock, isPrimary: boolean) {
    this.isPrimaryClient = isPrimary;
    this.#owner = owner;
    this.#clock = clock;
  }

  get isServing(): boolean {
    return this.#state === 'serving';
  }

  get isHeld(): boolean {
    return this.#state === 'held' || this.#state === 'heldLeaving';
  }

  get isDismissed(): boolean {
    return this.#state === 'dismissed' || this.#state === 'refusing';
  }

  get isAbandoned(): boolean {
    return this.#state === 'abandoned';
  }

  get closesWhenAnswered(): boolean {
    return this.#state === 'leaving' || this.#state === 'refusing' || this.isAbandoned;
  }

  get hasEnded(): boolean {
    return this.isHalfClosed || this.isAbandoned || this.#state === 'closed';
  }

  /** True while a reply counts as lost if the connection ends (pops/reply-delivery.ts). */
  get isInDoubt(): boolean {
    return this.#repliesInDoubt > 0;
  }

  /** Keeps a leaving connection open until `endDoubt`. */
  beginDoubt(): void {
    this.#repliesInDoubt++;
  }

  endDoubt(): void {
    assert(this.isInDoubt, 'a reply in doubt is decided once');
    if (--this.#repliesInDoubt === 0 && this.closesWhenAnswered) this.#owner.needsFlush();
  }

  /** This node has become the leader. */
  noteLeadership(): void {
    this.isPrimaryClient = true;
  }

  handle(event: LifecycleEvent): void {
    if (event === 'hold') assert(!this.isHeld, 'one handover runs at a time');
    if (event === 'dismiss') assert(!this.isHeld, 'a handover ends before a dismissal');
    this.#state = TRANSITIONS[this.#state][event] ?? this.#state;
  }

  /** Ends the connection as soon as everything is answered, even if it is idle. */
  leave(): void {
    this.handle('leave');
    this.#owner.needsFlush();
    if (!this.#owner.isWatching) return;
    this.#watchTimer ??= this.#clock.after(FINISH_MS_MAX, () => {
      this.isWatchOverdue = true;
      this.#owner.needsFlush();
    });
  }

  close(wasFlushed: boolean): void {
    assert(this.#state !== 'closed', 'a connection closes once');
    this.#state = 'closed';
    this.wasFlushedAtClose = wasFlushed;
    this.#watchTimer?.cancel();
  }

  /** This node is back after an absence. `isOverdue`: the unread input is too old to run. */
  noteReturn(absentMs: number, isOverdue: boolean): void {
    if (this.hasEnded || isOverdue) this.handle('abandon');
    if (isOverdue) this.leave();
    const until =
      this.#clock.monotonic() + Math.min(absentMs + DETECTION_MS, RETRANSMISSION_MS_MAX);
    this.#suspicion = this.isAbandoned ? null : { until, awaitsEnd: false };
  }

  /** Call when the client's FIN arrives, before any delayed input runs. */
  noteEnd(): void {
    if (this.#suspicion?.awaitsEnd) this.handle('abandon');
  }

  /** Call after `noteEnd`, once the delayed input has run. */
  halfClose(): void {
    this.isHalfClosed = true;
  }

  /** Call when input arrives. True if the input must wait for a possible FIN. */
  delaysInput(bufferedBytes: number): boolean {
    if (this.#suspicion?.awaitsEnd === false) {
      if (this.#clock.monotonic() < this.#suspicion.until) this.#awaitEnd();
      else this.#suspicion = null;
    }
    return this.#suspicion !== null && bufferedBytes <= WAITING_BYTES_MAX;
  }

  #awaitEnd(): void {
    const suspicion = this.#suspicion!;
    suspicion.awaitsEnd = true;
    this.#clock.after(END_WAIT_MS, () =>
      this.#clock.endOfTurn(() => {
        if (this.#suspicion === suspicion) this.#suspicion = null;
        this.#owner.admitInput();
      }),
    );
  }
}
