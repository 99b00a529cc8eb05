// A command that this node sends through the log itself rather than for the request of a client: an
// eviction, or an attempt of a command that answers later.

import { encodeTransaction } from '../machine/payload.js';
import type { PendingWrite } from '../replica/group.js';
import { ErrorReply, type Reply } from '../resp/reply.js';
import { encodeCommand } from '../resp/request.js';

export class InternalWrite implements PendingWrite {
  readonly chunk: Buffer;
  readonly start = 0;
  readonly end: number;
  readonly db: number;
  readonly endDb: number;
  readonly watchIndex: number;
  readonly user: number;
  readonly patient: boolean;
  readonly #onEnd: (reply: Reply, applied: boolean) => void;

  /**
   * `command`: its arguments, or the bytes of a transaction. `user`: as in WriteRun. `onEnd` is
   * called once, with the result or with the error of a write that was lost. `patient`: as in
   * PendingWrite. `watchIndex`: as in WriteBytes.
   */
  constructor(
    command: readonly string[] | Buffer,
    db: number,
    user: number,
    onEnd: (reply: Reply, applied: boolean) => void,
    patient = false,
    watchIndex = 0,
  ) {
    this.chunk = Buffer.isBuffer(command) ? command : encodeCommand(command);
    this.end = this.chunk.length;
    this.db = db;
    this.endDb = db;
    this.user = user;
    this.patient = patient;
    this.watchIndex = watchIndex;
    this.#onEnd = onEnd;
  }

  beforeApply(): void {}

  onApplied(reply: Reply): void {
    this.#onEnd(reply, true);
  }

  onFailed(error: ErrorReply): void {
    this.#onEnd(error, false);
  }
}

/** Commands that take effect together. `onEnd` gets the first error, or null. */
export function internalTransaction(
  commands: readonly (readonly string[])[],
  user: number,
  onEnd: (error: ErrorReply | null) => void,
): InternalWrite {
  const [first = [], ...others] = commands;
  const isOne = others.length === 0;
  const write = isOne ? first : encodeTransaction(null, null, commands.map(encodeCommand));
  return new InternalWrite(write, 0, user, (reply) => {
    const replies = Array.isArray(reply) ? reply : [reply];
    onEnd(replies.find((each) => each instanceof ErrorReply) ?? null);
  });
}
