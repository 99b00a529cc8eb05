// The command stream for Redis replicas, with its byte offset and a backlog for partial resyncs.

import type { Deletion } from '../../commands/spec.js';
import type { DeletionCause, EffectsListener, PropagatedCommand } from '../../machine/effects.js';
import { encodeReply } from '../../resp/encoder.js';

/** Pending text is converted to a buffer once it reaches this length. */
const CHUNK_CHARS = 256 * 1024;

interface BacklogChunk {
  readonly bytes: Buffer;
  /** Stream offset at the end of this chunk. */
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
  readonly #backlog: BacklogChunk[] = [];
  #pendingChunks: Buffer[] = [];
  #pendingText = '';
  /** The database selected; -1 for none. */
  #db = -1;
  /** The bytes of the control commands since the last write. */
  #trailingControlBytes = 0;

  constructor(id: string, deletionFor: EffectsListener['deletionFor']) {
    this.id = id;
    this.deletionFor = deletionFor;
  }

  /** The end of the last write, which is as far as a replica's AOF gets. Valid after `take`. */
  get writtenOffset(): number {
    return this.offset - this.#trailingControlBytes;
  }

  changed(commands: readonly PropagatedCommand[]): void {
    this.#trailingControlBytes = 0;
    if (this.#pendingText === '' && this.#pendingChunks.length === 0) this.onFirst();
    if (commands.length > 1) this.#appendCommand(['MULTI']);
    for (const command of commands) {
      this.#select(command.db);
      this.#appendCommand(command.args);
    }
    if (commands.length > 1) this.#appendCommand(['EXEC']);
  }

  lost(why: string): void {
    this.onLost(why);
  }

  /** Adds a command that changes no data, such as a keep-alive PING. */
  control(...args: readonly string[]): void {
    if (this.#pendingText === '' && this.#pendingChunks.length === 0) this.onFirst();
    this.#appendCommand(args);
    this.#trailingControlBytes += encodeReply(args, 2).length;
  }

  /** Forces a SELECT before the next command, because a new replica starts here. */
  forceSelect(): void {
    this.#db = -1;
  }

  /** Returns the bytes added since the last call, and trims the backlog to `keptMax`. */
  take(keptMax: number): readonly Buffer[] {
    this.#finishChunk();
    const parts = this.#pendingChunks;
    this.#pendingChunks = [];
    for (const bytes of parts) {
      this.offset += bytes.length;
      this.keptBytes += bytes.length;
      this.#backlog.push({ bytes, end: this.offset });
    }
    while (this.keptBytes > keptMax && this.#backlog.length > 0) {
      this.keptBytes -= this.#backlog.shift()!.bytes.length;
    }
    return parts;
  }

  /** Returns the backlog after `offset`, or null if the offset is outside it. */
  after(offset: number): readonly Buffer[] | null {
    if (offset > this.offset || offset < this.offset - this.keptBytes) return null;
    return this.#backlog
      .filter(({ end }) => end > offset)
      .map(({ bytes, end }) => bytes.subarray(Math.max(0, bytes.length - (end - offset))));
  }

  #select(db: number): void {
    if (db === this.#db) return;
    this.#db = db;
    this.#appendCommand(['SELECT', String(db)]);
  }

  #appendCommand(args: readonly string[]): void {
    this.#pendingText += encodeReply(args, 2);
    if (this.#pendingText.length >= CHUNK_CHARS) this.#finishChunk();
  }

  #finishChunk(): void {
    if (this.#pendingText !== '')
      this.#pendingChunks.push(Buffer.from(this.#pendingText, 'latin1'));
    this.#pendingText = '';
  }
}
