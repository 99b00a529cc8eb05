// What the replicas of this node are sent: the effects of all writes as commands, and how many
// bytes that were. The last ones are kept, so that a replica can go on after a broken connection.

import type { Deletion } from '../../commands/spec.js';
import type { DeletionCause, EffectsListener, ToldCommand } from '../../machine/effects.js';
import { encodeReply } from '../../resp/encoder.js';

/** Characters that become bytes before the end of the turn. */
const PART_CHARS = 256 * 1024;

interface Part {
  readonly bytes: Buffer;
  /** Offset behind it. */
  readonly end: number;
}

export class ReplicationStream implements EffectsListener {
  /** 40 hexadecimal digits. Offsets of another stream mean nothing here. */
  readonly id: string;
  readonly deletionFor: (cause: DeletionCause) => Deletion;
  /** Called with the first command after `take`. */
  onFirst: () => void = () => {};
  /** The stream has a gap. */
  onLost: (why: string) => void = () => {};
  /** Bytes of the stream so far. Redis counts from 1. */
  offset = 1;
  /** Bytes that are kept. */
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

  changed(commands: readonly ToldCommand[]): void {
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

  /** Lets replicas know that this node lives. */
  ping(): void {
    if (this.#text === '' && this.#parts.length === 0) this.onFirst();
    this.#add(['PING']);
  }

  /** The next command comes with its database: a replica begins here. */
  beginAnew(): void {
    this.#db = -1;
  }

  /** The bytes since the last call. `keptMax`: how many are kept. */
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

  /** The bytes after the first `offset`; null if they are not kept any more, or do not exist. */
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
