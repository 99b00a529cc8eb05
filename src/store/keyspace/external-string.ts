// External strings are mail bodies and envelopes that a member may keep on disk. Whether a string
// is external depends only on its key and length, so all members agree. Where its bytes are at any
// moment is local to each member (external-values.ts), and never affects a result.
//
// Code that keeps a handle beyond one command must retain it, as a snapshot does. Otherwise the
// next value can reuse its place in the file or in memory. A failed read exits the process.

import { STORED_VALUE_BYTES_MAX, type ValueLocation } from '../base/value-storage.js';

const EXTERNAL_BYTES_MIN = 1001;

export function isExternalLength(length: number): boolean {
  return length >= EXTERNAL_BYTES_MIN && length <= STORED_VALUE_BYTES_MAX;
}

interface ContentReader {
  read(value: ExternalString): Buffer;
}

/**
 * An immutable handle, which keys and snapshots can share. Once its key is deleted, it is readable
 * only until the next external string is stored, unless the caller has retained it.
 */
export class ExternalString {
  readonly type = 'string';
  readonly packed = null;
  readonly length: number;
  /** See MutableValue.accounted. */
  accounted = 0;
  // Only ExternalValues changes the next three fields.
  references = 0;
  /** The content while it is in memory. */
  content: string | Buffer | null = null;
  location: ValueLocation | null = null;
  readonly #reader: ContentReader;

  constructor(reader: ContentReader, length: number) {
    this.#reader = reader;
    this.length = length;
  }

  get bytes(): number {
    return this.length;
  }

  /** Throws UnreadableValueError. */
  toString(): string {
    return typeof this.content === 'string' ? this.content : this.view().latin1Slice();
  }

  /** Reads the whole value, because the checksum covers all of it. */
  slice(start: number, end: number): string {
    return this.toString().slice(start, end);
  }

  /** Like `toString`, but valid only until another external string is read or stored. */
  view(): Buffer {
    if (typeof this.content === 'string') return Buffer.from(this.content, 'latin1');
    return this.content ?? this.#reader.read(this);
  }
}
