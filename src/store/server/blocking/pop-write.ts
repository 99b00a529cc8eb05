// The write that pops for a waiter. Its client gets notifications about the change after the reply.

import type { ErrorReply, Reply } from '../../resp/reply.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import type { KeyWaiter } from './waiter.js';

export class PopWrite extends InternalWrite {
  /** Each reply goes to another socket. */
  readonly cost = 1;
  readonly isQuick = true;
  readonly #server: Server;
  readonly #waiter: KeyWaiter;

  constructor(
    server: Server,
    waiter: KeyWaiter,
    args: readonly string[],
    onEnd: (reply: Reply, applied: boolean) => void,
  ) {
    super(args, waiter.db, waiter.client.user.number, onEnd, true);
    this.#server = server;
    this.#waiter = waiter;
  }

  get isCancelled(): boolean {
    return this.#waiter.state === 'ended' || this.#waiter.deferred?.cancelsPop === true;
  }

  override beforeApply(): void {
    if (this.#waiter.state !== 'ended') this.#server.writer = this.#waiter.client;
  }

  override onApplied(reply: Reply): void {
    this.#server.writer = null;
    super.onApplied(reply);
  }

  override onFailed(error: ErrorReply): void {
    // A cancelled attempt fails after `beforeApply` if a no-op has replaced it.
    this.#server.writer = null;
    super.onFailed(error);
  }
}
