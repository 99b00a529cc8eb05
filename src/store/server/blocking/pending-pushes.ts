// The pushes of this node's clients that are not applied yet. A node's writes enter the log in
// order, so a pop can follow such a push at once, and share its commit. That is only a hint: the
// push may fail. An early pop would always beat the waiters of other nodes, so their keys get none.

import type { Machine } from '../../machine/machine.js';
import type { Client } from '../client.js';
import type { HeldPushers } from './held-pushers.js';
import type { WaitQueues } from './wait-queues.js';
import type { WaitedKeys } from './waited-keys.js';
import type { WaitQueue } from './waiter.js';

export interface ExpectedElements {
  count: number;
  /** How the names of the wait queues that these elements serve begin. */
  readonly queue: string;
  lastPusher: Client;
}

export type PushEnd = (isApplied: boolean) => void;

export class PendingPushes {
  /** The queues that may have gained a push or a waiter. */
  readonly due = new Set<WaitQueue>();
  /** Call after the pushes of a write. Their pops then precede the client's next command. */
  readonly serve: () => void;
  readonly #queues: WaitQueues;
  readonly #waited: WaitedKeys;
  readonly #pushers: HeldPushers;
  readonly #byKey: Map<string, ExpectedElements>[];

  constructor(
    machine: Machine,
    queues: WaitQueues,
    waited: WaitedKeys,
    pushers: HeldPushers,
    serve: () => void,
  ) {
    this.serve = serve;
    this.#queues = queues;
    this.#waited = waited;
    this.#pushers = pushers;
    this.#byKey = machine.keyspace.databases.map(() => new Map());
  }

  get isListening(): boolean {
    return !this.#waited.isEmpty;
  }

  /** May return a function to call when the push is applied or has failed. */
  add(pusher: Client, db: number, key: string, queue: string, count: number): PushEnd | null {
    if (!this.#waited.isOnlyLocal(db, key)) return null;
    const byKey = this.#byKey[db]!;
    const expected = byKey.get(key) ?? { count: 0, queue, lastPusher: pusher };
    byKey.set(key, expected);
    expected.count += count;
    expected.lastPusher = pusher;
    for (let each = this.#queues.firstOf(db, key); each !== null; each = each.sibling) {
      this.recheck(each);
    }
    return (isApplied) => {
      if (isApplied) this.#pushers.notePush(pusher, db, key);
      expected.count -= count;
      if (expected.count === 0) byKey.delete(key);
    };
  }

  recheck(queue: WaitQueue): void {
    if (this.expectedBy(queue) !== null) this.due.add(queue);
  }

  expectedBy({ db, key, name }: WaitQueue): ExpectedElements | null {
    const expected = this.#byKey[db]!.get(key);
    return expected !== undefined && name.startsWith(expected.queue) ? expected : null;
  }
}
