// Runs a script or transaction under the keyspace's savepoint, and rolls it back if Helios stops
// it. This adds what lies outside the keys: other replicated state, messages and Redis replicas.

import { ATOMIC_SCRIPTS_LEVEL } from '../../base/feature-levels.js';
import { UnreadableValueError } from '../base/value-storage.js';
import { StopReply } from '../commands/errors.js';
import type { Command } from '../commands/spec.js';
import type { Restorable, Savepoint } from '../keyspace/undo/savepoint.js';
import type { Reply } from '../resp/reply.js';
import type { StatePart } from './parts.js';

/** The estimated memory of a message that waits for the commit, besides its characters. */
const MESSAGE_BYTES = 256;

export interface AtomicWritesOptions {
  readonly savepoint: Savepoint;
  /** What commands in scripts and transactions can change besides keys, in the order of loading. */
  readonly parts: readonly StatePart[];
  /** Called first in each rollback. */
  readonly onRollBack: () => void;
}

export class AtomicWrites implements Restorable {
  /** False below ATOMIC_SCRIPTS_LEVEL, where a stopped write keeps what it has changed. */
  isEnabled = false;
  /** The replies of the running transaction so far; null outside a transaction. */
  replies: Reply[] | null = null;
  readonly #savepoint: Savepoint;
  readonly #parts: readonly StatePart[];
  readonly #onRollBack: () => void;

  constructor({ savepoint, parts, onRollBack }: AtomicWritesOptions) {
    this.#savepoint = savepoint;
    this.#parts = parts;
    this.#onRollBack = onRollBack;
  }

  set level(level: number) {
    this.isEnabled = level >= ATOMIC_SCRIPTS_LEVEL;
  }

  /** Commits what `write` does, unless it returns a StopReply. */
  run<A extends unknown[]>(write: (...args: A) => Reply, ...args: A): Reply {
    if (!this.isEnabled) return write(...args);
    this.#savepoint.begin();
    let reply: Reply;
    try {
      reply = write(...args);
    } catch (error) {
      // The member survives this error, and may load a snapshot into the same keyspace.
      if (error instanceof UnreadableValueError) this.#rollBack();
      throw error;
    }
    if (reply instanceof StopReply) this.#rollBack();
    else this.#savepoint.commit();
    return reply;
  }

  /** Call before each command other than a script, while the savepoint is open. */
  beforeCommand({ isWrite, logged, changesOnlyKeys }: Command): void {
    if (changesOnlyKeys || !(isWrite || logged)) return;
    this.#savepoint.protect(this);
  }

  /**
   * Sends a message of `length` bytes at the commit. Its number of receivers then replaces the
   * reply of the transaction's running command, unless that is a script.
   */
  deferMessage(send: () => number, length: number, inScript: boolean): void {
    const replies = inScript ? null : this.replies;
    const at = replies?.length ?? 0;
    this.#savepoint.defer(() => {
      const receivers = send();
      if (replies !== null) replies[at] = receivers;
    }, MESSAGE_BYTES + length);
  }

  save(): () => void {
    const dumps = this.#parts.map((part) => part.dump(0));
    return () => {
      for (const [at, part] of this.#parts.entries()) {
        // Loading notifies the part's listeners, so an unchanged part is left alone.
        if (JSON.stringify(part.dump(0)) !== JSON.stringify(dumps[at])) part.load(dumps[at]);
      }
    };
  }

  #rollBack(): void {
    this.#onRollBack();
    this.#savepoint.rollBack();
  }
}
