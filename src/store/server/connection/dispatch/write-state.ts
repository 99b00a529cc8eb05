// What a connection remembers about the write that is being applied, or being tried as a read.

import type { PendingRead } from '../../../replica/group.js';
import type { ErrorReply, Reply } from '../../../resp/reply.js';

export class WriteState {
  /** The reply slot of the proposal that was applied last. */
  slot = 0;
  /** The write that is being tried as a read, while it waits for a read index. */
  optimisticRead: PendingRead | null = null;
  #replacement: ErrorReply | null = null;

  beginApply(slot: number): void {
    this.slot = slot;
  }

  /** The client gets `error` instead of the result of the write that is being applied. */
  replaceReply(error: ErrorReply): void {
    this.#replacement = error;
  }

  /** Returns the reply for the client. */
  endApply(result: Reply): Reply {
    const reply = this.#replacement ?? result;
    this.#replacement = null;
    return reply;
  }

  beginOptimisticRead(read: PendingRead): void {
    this.optimisticRead = read;
  }

  /** False if the read has ended already, because its client was dismissed. */
  endOptimisticRead(read: PendingRead): boolean {
    if (this.optimisticRead !== read) return false;
    this.optimisticRead = null;
    return true;
  }
}
