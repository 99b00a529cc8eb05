// A long reply whose rows are encoded as they are found. A million rows as arrays and strings would
// take several times as long, most of it in the garbage collector.

import { encodeReply } from './encoder.js';
import { EncodedList } from './reply.js';

/** Values that have the same encoding in RESP2 and RESP3. */
export type Row = string | number | readonly Row[];

const PART_CHARS = 64 * 1024;

export class RowsReply extends EncodedList {
  readonly #parts: Buffer[] = [];
  /** Encoded rows not yet moved to #parts. */
  #text = '';

  push(row: Row): void {
    this.#text += encodeReply(row, 2);
    this.count++;
    if (this.#text.length >= PART_CHARS) this.#endPart();
  }

  get length(): number {
    return this.count;
  }

  get encoded(): readonly Buffer[] {
    if (this.#text !== '') this.#endPart();
    return this.#parts;
  }

  #endPart(): void {
    this.#parts.push(Buffer.from(this.#text, 'latin1'));
    this.#text = '';
  }
}

/** Creates a container for result rows. Scripts need them unencoded. */
export function newRows(inScript: boolean): Row[] | RowsReply {
  return inScript ? [] : new RowsReply();
}
