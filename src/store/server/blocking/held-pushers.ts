// Withholds the reply to a push whose early pop is left without a client. Such a pop is sent before
// its push has committed, so it can span a whole stall. Until its elements are back, they exist
// only in this node's memory. If they cannot return, the pusher's connection is closed.

import { ErrorReply, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { PopReturns } from './pop-returns.js';
import type { PendingPop } from './waiter.js';

export class HeldPushers {
  readonly #returns: PopReturns;
  /** For each abandoned pop: the clients that wait, and the functions that release their replies. */
  readonly #abandoned = new Map<PendingPop, Map<Client, () => void>>();

  constructor(returns: PopReturns) {
    this.#returns = returns;
  }

  /** Call when a waiter ends before its pop. */
  abandon(pop: PendingPop): void {
    if (pop.isUndoable) this.#abandoned.set(pop, new Map());
  }

  /** Call when a push is applied, before its reply. */
  notePush(pusher: Client, db: number, key: string): void {
    for (const [{ queue }, pushers] of this.#abandoned) {
      if (queue.db !== db || queue.key !== key || pushers.has(pusher)) continue;
      pushers.set(pusher, pusher.withholdOutput());
    }
  }

  /** Call with the result of an abandoned pop. */
  afterPop(pop: PendingPop, reply: Reply): void {
    const pushers = this.#abandoned.get(pop);
    if (pushers === undefined) return;
    this.#abandoned.delete(pop);
    const end = (isSafe: boolean): void => {
      for (const [pusher, releaseOutput] of pushers) {
        if (isSafe) releaseOutput();
        else pusher.close('now');
      }
    };
    if (reply instanceof ErrorReply) end(reply.code !== 'UNKNOWN');
    else this.#returns.afterDue(end);
  }
}
