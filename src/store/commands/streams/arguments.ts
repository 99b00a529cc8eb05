// Ids and intervals of ids in the arguments of stream commands. Error texts are those of Redis 7.2.

import { parseInt64, toNumberIfSafe } from '../../../base/text/numbers.js';
import {
  ID_MAX,
  ID_MIN,
  idAfter,
  idBefore,
  type StreamId,
  UINT64_MAX,
  type Uint64,
} from '../../keyspace/stream-id.js';
import { ErrorReply } from '../../resp/reply.js';

export const INVALID_ID = new ErrorReply(
  'ERR Invalid stream ID specified as stream command argument',
);
const INVALID_START = new ErrorReply('ERR invalid start ID for the interval');
const INVALID_END = new ErrorReply('ERR invalid end ID for the interval');

const ID_LENGTH_MAX = 127;
/** What strtoull accepts besides the canonical form. */
const LOOSE_INTEGER = /^[\t-\r ]*([+-]?)([0-9]+)$/;

/** Returns null if the text is not an unsigned 64-bit integer. */
export function parseUint64(text: string): Uint64 | null {
  const canonical = parseInt64(text);
  if (canonical !== null) return canonical < 0 ? null : canonical;
  const parts = LOOSE_INTEGER.exec(text);
  if (parts === null) return null;
  const value = BigInt(parts[2]!);
  if (value > UINT64_MAX) return null;
  return toNumberIfSafe(BigInt.asUintN(64, parts[1] === '-' ? -value : value));
}

/** Parses `ms-seq`, or `ms` with the default sequence number `seq`. Null if it is invalid. */
export function parseId(text: string, seq: Uint64 = 0): StreamId | null {
  if (text.length > ID_LENGTH_MAX) return null;
  const dash = text.indexOf('-');
  const first = parseUint64(dash < 0 ? text : text.slice(0, dash));
  const second = dash < 0 ? seq : parseUint64(text.slice(dash + 1));
  return first === null || second === null ? null : { ms: first, seq: second };
}

export function streamId(text: string, seq?: Uint64): StreamId {
  const id = parseId(text, seq);
  if (id === null) throw INVALID_ID;
  return id;
}

export function streamIds(args: readonly string[], from: number): StreamId[] {
  const ids: StreamId[] = [];
  for (let i = from; i < args.length; i++) ids.push(streamId(args[i]!));
  return ids;
}

/** The ids of XCLAIM, which end at the first argument that is not an id. */
export function claimedIds(args: readonly string[]): StreamId[] {
  const ids: StreamId[] = [];
  for (let id = parseId(args[5]!); id !== null; id = parseId(args[5 + ids.length] ?? '')) {
    ids.push(id);
  }
  return ids;
}

/** As streamId, with `-` and `+` for the first and the last id. */
export function idOrEdge(text: string, seq?: Uint64): StreamId {
  if (text === '-') return ID_MIN;
  return text === '+' ? ID_MAX : streamId(text, seq);
}

function isExclusive(text: string): boolean {
  return text.length > 1 && text.startsWith('(');
}

/** The first id of an interval. */
export function intervalStart(text: string): StreamId {
  if (!isExclusive(text)) return idOrEdge(text);
  const id = idAfter(streamId(text.slice(1)));
  if (id === null) throw INVALID_START;
  return id;
}

/** The last id of an interval. */
export function intervalEnd(text: string): StreamId {
  if (!isExclusive(text)) return idOrEdge(text, UINT64_MAX);
  const id = idBefore(streamId(text.slice(1), UINT64_MAX));
  if (id === null) throw INVALID_END;
  return id;
}
