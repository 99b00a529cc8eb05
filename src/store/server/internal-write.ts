// A write that the node proposes itself, such as an eviction or a blocking command's pop attempt.

import { encodeTransaction } from '../machine/payload.js';
import type { PendingWrite, WriteSource } from '../replica/group.js';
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
  source: WriteSource | undefined;
  readonly #onEnd: (reply: Reply, applied: boolean) => void;

  /**
   * `command` is an argument list or an encoded transaction. `onEnd` is called once, with the
   * result or the failure. See PendingWrite for the other parameters.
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

  /** Marks the write as a client's command, so that it is abandoned like that client's writes. */
  onBehalfOf(source: WriteSource): this {
    this.source = source;
    return this;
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
