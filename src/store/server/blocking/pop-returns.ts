// Puts back what an early pop has taken for a client that no longer waits. Such a pop is sent
// before its push has committed, so a stall can keep it pending beyond a client's timeout.

import { NODE } from '../../machine/acl/users.js';
import { Undecided } from '../../machine/sharding/slot-guard.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';

interface PopReturn {
  readonly db: number;
  readonly args: readonly string[];
}

export class PopReturns {
  /** True if `reliable_pops` has kept the current pop. Its settlement then returns it. */
  #isKept = false;
  readonly #group: Server['group'];
  readonly #due: PopReturn[] = [];
  readonly #refused: PopReturn[] = [];

  constructor(group: Server['group']) {
    this.#group = group;
    group.machine.on('popKept', () => (this.#isKept = true));
  }

  beforePop(): void {
    this.#isKept = false;
  }

  add(db: number, args: readonly string[]): void {
    if (!this.#isKept) this.#due.push({ db, args });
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
      if (!(reply instanceof ErrorReply) || reply.code === 'UNKNOWN') return;
      const isTemporary = !applied || reply instanceof Undecided || reply.code === 'OOM';
      if (isTemporary) this.#refused.push(popReturn);
    };
    this.#group.write(new InternalWrite(popReturn.args, popReturn.db, NODE, onEnd, true));
  }
}
