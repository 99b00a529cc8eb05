// Writes and reads a JSON array of strings as one RDB string, without ever holding the whole text.

import type { Steps } from '../../base/steps.js';
import type { RdbInput } from './input.js';
import type { RdbOutput } from './output.js';

const PIECE_BYTES = 16 * 1024;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** The text of `JSON.stringify(items)`, in short pieces. The items are latin1. */
export function* jsonPieces(items: readonly string[]): IterableIterator<string> {
  let piece = '[';
  for (const [index, item] of items.entries()) {
    piece += index === 0 ? '"' : ',"';
    for (let at = 0; at < item.length; at += PIECE_BYTES) {
      piece += JSON.stringify(item.slice(at, at + PIECE_BYTES)).slice(1, -1);
      if (piece.length < PIECE_BYTES) continue;
      yield piece;
      piece = '';
    }
    piece += '"';
  }
  yield `${piece}]`;
}

export function* writeJsonList(out: RdbOutput, items: readonly string[]): Steps {
  let length = 0;
  for (const piece of jsonPieces(items)) {
    length += piece.length;
    yield;
  }
  out.length(length);
  for (const piece of jsonPieces(items)) {
    out.raw(piece);
    yield;
  }
}

export class JsonListReader {
  readonly items: string[] = [];
  readonly #input: RdbInput;
  readonly #keepsItems: boolean;
  #remainingBytes: number;
  /** The JSON of the current item from earlier pieces; null between items. */
  #partialItem: string | null = null;
  #isEscaped = false;

  /** Reads the length of the string. Without `keepsItems`, the reader only skips the list. */
  constructor(input: RdbInput, keepsItems: boolean) {
    this.#input = input;
    this.#keepsItems = keepsItems;
    this.#remainingBytes = input.count(1);
  }

  /** Reads one piece, or returns false if none is left. It can be repeated after NEED_MORE. */
  step(): boolean {
    if (this.#remainingBytes === 0) return false;
    const piece = this.#input.bytes(Math.min(this.#remainingBytes, PIECE_BYTES));
    this.#remainingBytes -= piece.length;
    if (this.#keepsItems) this.#extractItems(piece);
    return true;
  }

  #extractItems(piece: Buffer): void {
    let start = 0;
    for (let at = 0; at < piece.length; at++) {
      const isDelimiter = piece[at] === QUOTE && !this.#isEscaped;
      this.#isEscaped = piece[at] === BACKSLASH && !this.#isEscaped;
      if (!isDelimiter) continue;
      if (this.#partialItem === null) {
        this.#partialItem = '';
        start = at;
      } else {
        this.items.push(this.#parse(this.#partialItem + piece.latin1Slice(start, at + 1)));
        this.#partialItem = null;
      }
    }
    if (this.#partialItem !== null) this.#partialItem += piece.latin1Slice(start, piece.length);
  }

  #parse(json: string): string {
    try {
      return JSON.parse(json) as string;
    } catch {
      throw this.#input.fail('a list is not valid JSON');
    }
  }
}
