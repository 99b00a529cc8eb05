// Stream entries as the rows of a reply. Clients get a copy of the stored bytes, and scripts get
// arrays of strings.

import { putInteger } from '../../../base/latin1.js';
import type { EntryLocation, EntryRange, StreamEntry, StreamValue } from '../../keyspace/stream.js';
import { formatId, type StreamId } from '../../keyspace/stream-id.js';
import { newRows, type ReplyRows, type Row, RowsReply } from '../../resp/rows-reply.js';

/** Holds two 64-bit integers and a dash. */
const idBytes = Buffer.allocUnsafeSlow(41);
const DASH = 45;

/** The new entries of XREADGROUP, with the ids that its effects need. */
export class DeliveredRows extends RowsReply {
  readonly ids: readonly StreamId[];

  constructor(ids: readonly StreamId[]) {
    super();
    this.ids = ids;
  }
}

export function entryRow({ id, items }: StreamEntry): Row {
  return [formatId(id), items];
}

export function pushEntry(rows: ReplyRows, id: StreamId, { node, at }: EntryLocation): void {
  if (Array.isArray(rows)) {
    rows.push(entryRow({ id, items: node.itemsAt(at) }));
    return;
  }
  const dash = putInteger(idBytes, 0, id.ms);
  idBytes[dash] = DASH;
  const wire = rows.addElement();
  wire.writeArrayHeader(2);
  wire.writeBulkBytes(idBytes, 0, putInteger(idBytes, dash + 1, id.seq));
  wire.writeArrayHeader(node.itemCountAt(at));
  node.writeItems(at, wire);
}

export function rowsInRange(stream: StreamValue, range: EntryRange, inScript: boolean): ReplyRows {
  const rows = newRows(inScript);
  stream.locateRange(range, (id, location) => pushEntry(rows, id, location));
  return rows;
}
