// Puts back what an early pop has taken for a client that has disconnected, or that an unavailable
// node has unblocked. Such a pop is sent before its push has committed, so it can span a whole
// stall. A return is a separate write, which other pops and a DEL can overtake.
//
// Until it is back, the element exists only in this node's memory. The push is therefore not
// acknowledged before that, and its connection is closed if the element cannot return.

import { NODE } from '../../machine/acl/users.js';
import { Undecided } from '../../machine/sharding/slot-guard.js';
import { ErrorReply, NULL_ARRAY, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import type { PendingPop } from './waiter.js';

/** The clients whose replies wait for a return, and the functions that release those replies. */
type HeldPushers = Map<Client, () => void>;

interface PopReturn {
  readonly db: number;
  readonly args: readonly string[];
  readonly pushers: HeldPushers;
}

export class PopReturns {
  /** True if `reliable_pops` has kept the current pop. Its settlement then returns it. */
  #isKept = false;
  readonly #group: Server['group'];
  /** The pending early pops whose clients have left. */
  readonly #abandoned = new Map<PendingPop, HeldPushers>();
  readonly #due: PopReturn[] = [];
  readonly #refused: PopReturn[] = [];

  constructor(group: Server['group']) {
    this.#group = group;
    group.machine.on('popKept', () => (this.#isKept = true));
  }

  /** Call when a waiter ends before its pop. */
  abandon(pop: PendingPop): void {
    if (pop.undo !== undefined) this.#abandoned.set(pop, new Map());
  }

  /** Call when a push is applied, before its reply. */
  notePush(pusher: Client, db: number, key: string): void {
    for (const [{ queue }, pushers] of this.#abandoned) {
      if (queue.db !== db || queue.key !== key || pushers.has(pusher)) continue;
      pushers.set(pusher, pusher.withholdOutput());
    }
  }

  beforePop(): void {
    this.#isKept = false;
  }

  /** Call with the result of an abandoned pop. */
  afterPop(pop: PendingPop, reply: Reply): void {
    if (pop.undo === undefined) return;
    const pushers = this.#abandoned.get(pop)!;
    this.#abandoned.delete(pop);
    const hasFailed = reply instanceof ErrorReply;
    if (hasFailed && reply.code === 'UNKNOWN') disconnect(pushers);
    else if (hasFailed || reply === null || reply === NULL_ARRAY || this.#isKept) release(pushers);
    else this.#due.push({ db: pop.queue.db, args: pop.undo(reply), pushers });
  }

  /** Call after applying entries. The latest pop is undone first, which restores the order. */
  send(): void {
    while (this.#due.length > 0) this.#write(this.#due.pop()!);
  }

  retryRefused(): void {
    if (this.#group.refusal() !== null) return;
    for (const each of this.#refused.splice(0)) this.#write(each);
  }

  #write(popReturn: PopReturn): void {
    const onEnd = (reply: Reply, applied: boolean): void => {
      if (!(reply instanceof ErrorReply)) {
        release(popReturn.pushers);
        return;
      }
      disconnect(popReturn.pushers);
      const isTemporary = !applied || reply instanceof Undecided || reply.code === 'OOM';
      if (isTemporary && reply.code !== 'UNKNOWN') this.#refused.push(popReturn);
    };
    this.#group.write(new InternalWrite(popReturn.args, popReturn.db, NODE, onEnd, true));
  }
}

function release(pushers: HeldPushers): void {
  for (const releaseOutput of pushers.values()) releaseOutput();
}

function disconnect(pushers: HeldPushers): void {
  for (const pusher of pushers.keys()) pusher.close('now');
}
