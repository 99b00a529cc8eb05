// The history's index. A segment covers consecutive events and holds the sorted hashes of their
// search terms, so a search reads only the segments that may match. This costs about 20 bytes per
// message, where a sorted set would cost 100 bytes and a command for each term.

import type { MailEvent } from './history-types.js';
import { LOGIN_TERM, type TermConditions } from './message-filter.js';
import { idTerm, termsOf } from './query.js';
import type { HistoryEntry } from './streams.js';

export const SEGMENT_EVENTS = 128;
/** Over a million events, about one search in ten reads a segment needlessly. */
const HASH_BYTES = 3;
/** Memory that a stream needs for an entry besides its text. */
const ENTRY_OVERHEAD_BYTES = 45;
const HAS_ALL_TERMS = 'all';

export interface IndexSegment {
  readonly firstId: string;
  /** Also the segment's own ID in the index, so one ID trims both streams. */
  readonly lastId: string;
  /** Running totals of the history's memory before and after this segment. */
  readonly startBytes: number;
  readonly endBytes: number;
  readonly hashes: Buffer;
  /** False for a segment of 0.11.0 or earlier, which lacks logins and local parts. */
  readonly hasAllTerms: boolean;
  /** See queueIdHashes(). Not stored; a reader sets it once it has read the events. */
  queueIds?: Int32Array;
}

/** `events` are the decoded `entries`. */
export function buildSegment(
  entries: readonly HistoryEntry[],
  events: readonly MailEvent[],
  startBytes: number,
): IndexSegment {
  const sorted = Uint32Array.from(new Set(events.flatMap(termsOf)), hashOf).sort();
  const hashes = Buffer.alloc(sorted.length * HASH_BYTES);
  for (const [at, hash] of sorted.entries()) hashes.writeUIntBE(hash, at * HASH_BYTES, HASH_BYTES);
  let endBytes = startBytes + (hashes.length * 4) / 3;
  for (const { text } of entries) endBytes += Buffer.byteLength(text) + ENTRY_OVERHEAD_BYTES;
  return {
    firstId: entries[0]!.id,
    lastId: entries.at(-1)!.id,
    startBytes,
    endBytes,
    hashes,
    hasAllTerms: true,
  };
}

export function encodeSegment({ firstId, startBytes, endBytes, hashes }: IndexSegment): string {
  return `${firstId} ${startBytes} ${endBytes} ${hashes.toString('base64')} ${HAS_ALL_TERMS}`;
}

export function decodeSegment({ id, text }: HistoryEntry): IndexSegment {
  const [firstId = id, start, end, hashes = '', mark] = text.split(' ');
  return {
    firstId,
    lastId: id,
    startBytes: Number(start),
    endBytes: Number(end),
    hashes: Buffer.from(hashes, 'base64'),
    hasAllTerms: mark === HAS_ALL_TERMS,
  };
}

/** The test has false positives, but no false negatives. */
export function segmentMatcher(conditions: TermConditions): (segment: IndexSegment) => boolean {
  const hashed = conditions.map((terms) => ({
    wanted: terms.map(hashOf),
    needsAllTerms: terms.some((term) => term.startsWith(LOGIN_TERM) || term.endsWith('@')),
  }));
  return ({ hashes, hasAllTerms }) =>
    hashed.every(
      ({ wanted, needsAllTerms }) =>
        (needsAllTerms && !hasAllTerms) || wanted.some((hash) => contains(hashes, hash)),
    );
}

/**
 * Longer hashes than the index has. A walk through millions of events looks up so many messages
 * that it would otherwise read each segment many times, for false positives.
 */
export function queueIdHashes(events: readonly MailEvent[]): Int32Array {
  const ids = new Set(events.map(({ queueId }) => queueId));
  return Int32Array.from(ids, (id) => fullHashOf(idTerm(id)));
}

/** Like segmentMatcher(), for any of many messages. Its cost does not depend on their number. */
export function queueIdMatcher(ids: readonly string[]): (segment: IndexSegment) => boolean {
  const wanted = new Set(ids.map(idTerm).flatMap((term) => [hashOf(term), fullHashOf(term)]));
  // This table rejects most hashes much faster than the set.
  const hasLowBits = new Uint8Array(0x10000);
  for (const hash of wanted) hasLowBits[hash & 0xffff] = 1;
  const isWanted = (hash: number): boolean => hasLowBits[hash & 0xffff] === 1 && wanted.has(hash);
  return ({ hashes, queueIds }) => {
    if (queueIds !== undefined) return queueIds.some(isWanted);
    for (let at = 0; at + HASH_BYTES <= hashes.length; at += HASH_BYTES) {
      if (isWanted((hashes[at]! << 16) | (hashes[at + 1]! << 8) | hashes[at + 2]!)) return true;
    }
    return false;
  };
}

function contains(hashes: Buffer, wanted: number): boolean {
  let low = 0;
  let high = Math.floor(hashes.length / HASH_BYTES);
  while (low < high) {
    const middle = (low + high) >>> 1;
    const hash = hashes.readUIntBE(middle * HASH_BYTES, HASH_BYTES);
    if (hash === wanted) return true;
    if (hash < wanted) low = middle + 1;
    else high = middle;
  }
  return false;
}

/** FNV-1a, folded to 24 bits. Stored indexes depend on it. */
function hashOf(term: string): number {
  const hash = fullHashOf(term);
  return (hash ^ (hash >>> 24)) & 0xffffff;
}

function fullHashOf(term: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < term.length; at += 1)
    hash = Math.imul(hash ^ term.charCodeAt(at), 0x01000193);
  return hash;
}
