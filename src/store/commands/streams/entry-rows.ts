// Stream entries as the rows of a reply, and the memory that those rows take. Clients get a copy of
// the stored bytes, and scripts get arrays of strings.
//
// A read whose rows do not fit is refused. A write has changed its consumer group by then, so it
// returns a shorter batch instead. The sizes below therefore affect the result of `apply`.

import { putInteger } from '../../../base/text/latin1.js';
import type { EntryLocation, EntryRange, StreamEntry, StreamValue } from '../../keyspace/stream.js';
import { formatId, type StreamId } from '../../keyspace/stream-id.js';
import { newRows, type ReplyRows, type Row, RowsReply } from '../../resp/rows-reply.js';
import type { CommandContext } from '../spec.js';
import { admitReplyBytes, hasLevel7Estimates, limitsElements } from '../working-memory.js';

/** The memory of a row with its id, and of each further item besides its characters. */
const COPIED_ROW_BYTES = 64;
const COPIED_ITEM_BYTES = 8;
const STRING_ROW_BYTES = 192;
const STRING_ITEM_BYTES = 32;
/** A script holds each row as arrays with spare capacity, and again as Lua tables. */
const SCRIPT_ROW_FACTOR = 2.5;
const LEVEL_7_SCRIPT_ROW_FACTOR = 4;
/** A margin for the freed buffers of earlier replies, which the allocator keeps resident. */
const COPIED_ROW_FACTOR = 1.5;

/** Holds two 64-bit integers and a dash. */
const idBytes = Buffer.allocUnsafeSlow(41);
const DASH = 45;
const NO_NUMBERS: readonly number[] = [];

/** The claimed and new entries of XREADGROUP, with the ids that its effects need. */
export class DeliveredRows extends RowsReply {
  readonly ids: readonly StreamId[];

  constructor(ids: readonly StreamId[]) {
    super();
    this.ids = ids;
  }
}

/** The room in the reply of a write: half of what a script may copy. The last row may exceed it. */
export class BatchRoom {
  #bytes: number;

  constructor(context: CommandContext) {
    const { scriptCopyBytesMax } = context.memory;
    this.#bytes = limitsElements(context) ? scriptCopyBytesMax / 2 : Number.POSITIVE_INFINITY;
  }

  get isFull(): boolean {
    return this.#bytes <= 0;
  }

  take(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/** The memory of a row that consists of strings: an id and `items`. */
export function stringRowBytes(items: readonly string[] = []): number {
  return items.reduce((sum, { length }) => sum + STRING_ITEM_BYTES + length, STRING_ROW_BYTES);
}

export function entryRow({ id, items }: StreamEntry): Row {
  return [formatId(id), items];
}

/** Returns the memory that the new row takes. `numbers` are further columns. */
export function pushEntry(
  rows: ReplyRows,
  id: StreamId,
  { node, at }: EntryLocation,
  numbers = NO_NUMBERS,
): number {
  if (Array.isArray(rows)) {
    const items = node.itemsAt(at);
    rows.push([formatId(id), items, ...numbers]);
    return stringRowBytes(items);
  }
  const dash = putInteger(idBytes, 0, id.ms);
  idBytes[dash] = DASH;
  const wire = rows.addElement();
  const itemCount = node.itemCountAt(at);
  wire.writeArrayHeader(2 + numbers.length);
  wire.writeBulkBytes(idBytes, 0, putInteger(idBytes, dash + 1, id.seq));
  wire.writeArrayHeader(itemCount);
  const itemBytes = node.writeItems(at, wire);
  for (const number of numbers) wire.writeInteger(number);
  return COPIED_ROW_BYTES + itemCount * COPIED_ITEM_BYTES + itemBytes;
}

function admitRow(context: CommandContext, bytes: number): void {
  context.legacyAccounting?.admitBytes(context, bytes);
  const scriptFactor = hasLevel7Estimates(context) ? LEVEL_7_SCRIPT_ROW_FACTOR : SCRIPT_ROW_FACTOR;
  const factor = context.inScript ? scriptFactor : COPIED_ROW_FACTOR;
  admitReplyBytes(context, Math.floor(factor * bytes), bytes);
}

/** For reads of pending entries. Throws if another row does not fit into memory. */
export function admitPendingRow(context: CommandContext, consumer: string): void {
  admitRow(context, (context.inScript ? STRING_ROW_BYTES : COPIED_ROW_BYTES) + consumer.length);
}

/** For reads. Throws if the rows do not fit into memory. */
export function rowsInRange(
  context: CommandContext,
  stream: StreamValue,
  range: EntryRange,
): ReplyRows {
  const rows = newRows(context.inScript);
  stream.locateRange(range, (id, location) => {
    admitRow(context, pushEntry(rows, id, location));
    return true;
  });
  return rows;
}
