// The bytes that a string had when a savepoint first touched it. A piece is copied before its first
// edit.

import { type ByteSpan, copyBytes } from '../../../base/text/latin1.js';
import type { ByteArena } from './byte-arena.js';

const PIECE_BYTES = 512;

export class OldBytes {
  readonly length: number;
  readonly #arena: ByteArena;
  /** By the offset of the piece. */
  readonly #pieces = new Map<number, ByteSpan>();

  constructor(length: number, arena: ByteArena) {
    this.length = length;
    this.#arena = arena;
  }

  /** Call before the bytes [start, end) change. */
  save(bytes: Buffer, start: number, end: number): void {
    const { length } = this;
    if (start >= length) return;
    for (let at = start - (start % PIECE_BYTES); at < end && at < length; at += PIECE_BYTES) {
      if (this.#pieces.has(at)) continue;
      this.#pieces.set(at, this.#arena.copyRange(bytes, at, Math.min(length, at + PIECE_BYTES)));
    }
  }

  restore(target: Buffer): void {
    for (const [at, { bytes, start, end }] of this.#pieces)
      copyBytes(bytes, start, end, target, at);
  }
}
