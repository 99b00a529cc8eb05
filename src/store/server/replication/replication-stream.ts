// The command stream for Redis replicas, with its byte offset and a backlog for partial resyncs.

import type { Deletion } from '../../commands/spec.js';
import type { DeletionCause, EffectsListener, PropagatedCommand } from '../../machine/effects.js';
import { encodeReply } from '../../resp/encoder.js';

/** Pending text is converted to a buffer once it reaches this length. */
const PART_CHARS = 256 * 1024;

interface Part {
  readonly bytes: Buffer;
  /** Stream offset at the end of this part. */
  readonly end: number;
}

export class ReplicationStream implements EffectsListener {
  /** The replication ID, as 40 hex digits. Offsets are valid only with the same ID. */
  readonly id: string;
  readonly deletionFor: (cause: DeletionCause) => Deletion;
  /** Called with the first command after `take`. */
  onFirst: () => void = () => {};
  /** Called when the stream has a gap. */
  onLost: (why: string) => void = () => {};
  /** Bytes of the stream so far. Redis counts from 1. */
  offset = 1;
  /** Size of the backlog. */
  keptBytes = 0;
  readonly #kept: Part[] = [];
  #parts: Buffer[] = [];
  #text = '';
  /** The database selected; -1 for none. */
  #db = -1;

  constructor(id: string, deletionFor: EffectsListener['deletionFor']) {
    this.id = id;
    this.deletionFor = deletionFor;
  }

  changed(commands: readonly PropagatedCommand[]): void {
    if (this.#text === '' && this.#parts.length === 0) this.onFirst();
    if (commands.length > 1) this.#add(['MULTI']);
    for (const command of commands) {
      this.#select(command.db);
      this.#add(command.args);
    }
    if (commands.length > 1) this.#add(['EXEC']);
  }

  lost(why: string): void {
    this.onLost(why);
  }

  /** Adds a keep-alive PING to the stream. */
  ping(): void {
    if (this.#text === '' && this.#parts.length === 0) this.onFirst();
    this.#add(['PING']);
  }

  /** Forces a SELECT before the next command, because a new replica starts here. */
  forceSelect(): void {
    this.#db = -1;
  }

  /** Returns the bytes added since the last call, and trims the backlog to `keptMax`. */
  take(keptMax: number): readonly Buffer[] {
    this.#endPart();
    const parts = this.#parts;
    this.#parts = [];
    for (const bytes of parts) {
      this.offset += bytes.length;
      this.keptBytes += bytes.length;
      this.#kept.push({ bytes, end: this.offset });
    }
    while (this.keptBytes > keptMax && this.#kept.length > 0) {
      this.keptBytes -= this.#kept.shift()!.bytes.length;
    }
    return parts;
  }

  /** Returns the backlog after `offset`, or null if the offset is outside it. */
  after(offset: number): readonly Buffer[] | null {
    if (offset > this.offset || offset < this.offset - this.keptBytes) return null;
    return this.#kept
      .filter(({ end }) => end > offset)
      .map(({ bytes, end }) => bytes.subarray(Math.max(0, bytes.length - (end - offset))));
  }

  #select(db: number): void {
    if (db === this.#db) return;
    this.#db = db;
    this.#add(['SELECT', String(db)]);
  }

  #add(args: readonly string[]): void {
    this.#text += encodeReply(args, 2);
    if (this.#text.length >= PART_CHARS) this.#endPart();
  }

  #endPart(): void {
    if (this.#text !== '') this.#parts.push(Buffer.from(this.#text, 'latin1'));
    this.#text = '';
  }
}
