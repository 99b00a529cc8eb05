// Lets a program exit once it has closed its store. A store is in one of three states:
//
//   open       connected, or reconnecting
//   suspended  disconnected, but the program may connect it again. The libraries keep running,
//              without blocking connections, and their timers do not keep the process alive.
//   closed     the libraries stop, and pending waits settle
//
// A suspended store closes when the event loop runs empty, because nothing can connect it then.

import type { Clock } from '../../platform/time/clock.js';
import { onceBeforeExit, TimerGroup } from '../platform/event-loop.js';
import { WeakList } from './weak-list.js';

/** The view that the libraries have of their store's state. */
export interface CloseNotifier {
  readonly isClosed: boolean;
  /**
   * Calls `stop` when the store closes, unless `owner` was garbage collected: a program may create
   * a queue for each request. Each owner has one callback.
   */
  onClose(owner: object, stop: () => void): void;
}

export const NEVER_CLOSED: CloseNotifier = { isClosed: false, onClose: () => {} };

const onceSuspended = new WeakList<StoreLifecycle>();

function closeSuspended(): void {
  for (const lifecycle of onceSuspended.toArray()) if (!lifecycle.isOpen) lifecycle.close();
}

export class StoreLifecycle implements CloseNotifier {
  /** The functions that close the store's blocking connections. */
  readonly connections = new Set<() => void>();
  readonly #timers = new TimerGroup();
  readonly #owners = new WeakList<object>();
  readonly #stops = new WeakMap<object, () => void>();
  #state: 'open' | 'suspended' | 'closed' = 'open';

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** The clock that the store gives to its libraries. */
  libraryClock(clock: Clock): Clock {
    return this.#timers.adopt(clock);
  }

  onClose(owner: object, stop: () => void): void {
    this.#owners.add(owner);
    this.#stops.set(owner, stop);
  }

  open(): void {
    if (this.isOpen) return;
    this.#state = 'open';
    this.#timers.keepAlive(true);
  }

  suspend(): void {
    if (!this.isOpen) return;
    this.#state = 'suspended';
    this.#timers.keepAlive(false);
    for (const close of this.connections) close();
    onceSuspended.add(this);
    onceBeforeExit(closeSuspended);
  }

  close(): void {
    if (this.isClosed) return;
    this.#state = 'closed';
    // The remaining timers settle promises that the program may await.
    this.#timers.keepAlive(true);
    for (const close of this.connections) close();
    for (const owner of this.#owners.toArray()) this.#stops.get(owner)?.();
  }
}
