// The clients that wait for the same condition on one key, in FIFO order.

import type { Client } from '../client.js';
import type { ReadHold } from './read-hold.js';

/** A node of a wait queue's linked list. */
export class QueueLink<Waiter> {
  readonly waiter: Waiter;
  readonly queue: KeyQueue<Waiter>;
  before: QueueLink<Waiter> | null;
  after: QueueLink<Waiter> | null = null;

  constructor(waiter: Waiter, queue: KeyQueue<Waiter>) {
    this.waiter = waiter;
    this.queue = queue;
    this.before = queue.last;
  }
}

export class KeyQueue<Waiter> {
  readonly db: number;
  readonly key: string;
  /** Distinguishes the queues of one key, for example by consumer group. */
  readonly name: string;
  /** True if its clients take elements, and so compete with those of other nodes. */
  pops = false;
  /** The next queue of the same key. */
  sibling: KeyQueue<Waiter> | null;
  first: QueueLink<Waiter> | null = null;
  last: QueueLink<Waiter> | null = null;
  size = 0;
  /** Attempts under way that are made because of this key. */
  attempts = 0;
  /** The writes that last created and changed the key, by Machine.writeNumber; 0 if none has. */
  createdBy = 0;
  changedBy = 0;
  /** Fairness delay: `later` while other nodes go first, and `now` once the delay has ended. */
  turn: 'open' | 'later' | 'now' = 'open';
  /** The client or pop attempt that last changed the key, if known. */
  cause: Client | ReadHold | null = null;

  constructor(db: number, key: string, name: string, sibling: KeyQueue<Waiter> | null) {
    this.db = db;
    this.key = key;
    this.name = name;
    this.sibling = sibling;
  }

  add(waiter: Waiter): QueueLink<Waiter> {
    const place = new QueueLink(waiter, this);
    if (this.last === null) this.first = place;
    else this.last.after = place;
    this.last = place;
    this.size++;
    return place;
  }

  /** The removed link keeps its `after` pointer, so that iteration can continue. */
  remove({ before, after }: QueueLink<Waiter>): void {
    if (before === null) this.first = after;
    else before.after = after;
    if (after === null) this.last = before;
    else after.before = before;
    this.size--;
  }
}
