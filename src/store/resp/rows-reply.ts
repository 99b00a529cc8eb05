// A long reply whose rows are encoded as they are found. A million rows as arrays and strings would
// take several times as long, most of it in the garbage collector.

import { encodeReply } from './encoder.js';
import { EncodedList } from './reply.js';

/** Values that have the same encoding in RESP2 and RESP3. */
export type Row = string | number | readonly Row[];

const FLUSH_THRESHOLD_CHARS = 64 * 1024;

export class RowsReply extends EncodedList {
  readonly #parts: Buffer[] = [];
  /** Encoded rows not yet moved to #parts. */
  #pendingText = '';

  push(row: Row): void {
    this.#pendingText += encodeReply(row, 2);
    this.count++;
    if (this.#pendingText.length >= FLUSH_THRESHOLD_CHARS) this.#flushText();
  }

  get length(): number {
    return this.count;
  }

  get encoded(): readonly Buffer[] {
    if (this.#pendingText !== '') this.#flushText();
    return this.#parts;
  }

  #flushText(): void {
    this.#parts.push(Buffer.from(this.#pendingText, 'latin1'));
    this.#pendingText = '';
  }
}

/** Creates a container for result rows. Scripts need them unencoded. */
export function newRows(inScript: boolean): Row[] | RowsReply {
  return inScript ? [] : new RowsReply();
}
