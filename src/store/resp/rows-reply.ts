// A long reply whose rows are encoded as they are found. A million rows as arrays and strings would
// take several times as long, most of it in the garbage collector.

import { EncodedList } from './reply.js';
import type { WireBuffer } from './wire-buffer.js';

/** Values that have the same encoding in RESP2 and RESP3. */
export type Row = string | number | readonly Row[];

export type ReplyRows = Row[] | RowsReply;

export class RowsReply extends EncodedList {
  push(row: Row): void {
    writeRow(this.addElement(), row);
  }

  get length(): number {
    return this.count;
  }
}

function writeRow(wire: WireBuffer, row: Row): void {
  if (typeof row === 'string') {
    wire.writeBulk(row);
  } else if (typeof row === 'number') {
    wire.writeInteger(row);
  } else {
    wire.writeArrayHeader(row.length);
    for (const item of row) writeRow(wire, item);
  }
}

/** Creates a container for result rows. Scripts need them unencoded. */
export function newRows(inScript: boolean): ReplyRows {
  return inScript ? [] : new RowsReply();
}
