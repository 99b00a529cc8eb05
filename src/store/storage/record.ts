// Encodes and decodes one log record, on disk and on the network.
//
//   #HELIOS/3 crc=1a2b3c4d batch index=5 term=2 time=1700000000000 seed=77 oom=0 len=31
//   sum=9f8e7d6c runs=1 node-1:3:8:1\r\n
//   *3\r\n$3\r\nSET\r\n...
//
// The payload is `len` bytes of RESP; `sum` is its CRC-32. `crc` is the CRC-32 of the header after
// the crc field, including CRLFs. The header has its own checksum so that a damaged length is not
// mistaken for a torn write. A run is node:incarnation:firstSeq:count, followed by :watchIndex:user
// unless both are 0. A line that would exceed LINE_MAX ends with " +" and continues in the next
// line after "#+ ". A config record has len=0 and its JSON in "#= " lines of the header, because
// Redis skips every line that starts with "#".
// Memory limits are written as a first run without writes, memory:refuseAbove:hard:0. Version 0.3.0
// can parse that, so it reports the feature level instead of treating the log as damaged.
// A disk limit other than 0 extends that run with :disk:0.
// The commit index is written the same way, as a last run: commit:index:0:0.
// Invariants: every line is shorter than 1024 bytes including CRLF (the size of Redis' buffer for
// annotations); a record never ends with a zero byte. Decoding never throws, and never uses a
// length before its checksum was verified.

import { assert } from '../../base/assert.js';
import { isCount } from '../../base/text/numbers.js';
import { crc32 } from '../../platform/crypto/checksum.js';
import type { EntryKind, LogRecord, OriginRun } from '../base/log-entry.js';
import { DATA_FORMAT, FIRST_FORMAT } from './data-format.js';
import { HeaderReader } from './record-header.js';

/** Length of a header line without CRLF. */
const LINE_MAX = 1000;
const NODE_ID_MAX = 200;
const PREFIX = prefixOf(DATA_FORMAT);
/** Offset of the part covered by `crc`. */
const CRC_START = PREFIX.length + 8;
const LIMITS_RUN = 'memory';
const COMMIT_RUN = 'commit';
const LINE_CONTINUATION = ' +\r\n';
const KINDS: readonly EntryKind[] = ['batch', 'noop', 'config', 'tick', 'checkpoint'];
const EMPTY: Uint8Array = Buffer.alloc(0);

/** `corrupt` describes the error. */
export interface CorruptRecord {
  readonly corrupt: string;
}

export interface DecodedRecord {
  readonly record: LogRecord;
  /** Offset after the record. */
  readonly end: number;
}

/** Encodes a record, copying its payload from `payloadChunks` instead of `record.payload`. */
export function encodeRecord(
  record: LogRecord,
  payloadChunks: readonly Uint8Array[],
  allocate: (length: number) => Buffer = Buffer.allocUnsafe,
): Buffer {
  let length = 0;
  let sum = 0;
  for (const chunk of payloadChunks) {
    length += chunk.length;
    sum = crc32(chunk, sum);
  }
  const inHeader = record.kind === 'config';
  assert(length === 0 || inHeader || record.kind === 'batch', 'only batch and config have payload');
  const runs = withCommitRun(runsWithLimits(record), record.commitIndex);
  let header = `${fixedFields(record, inHeader ? 0 : length, sum)} runs=${runs.length}`;
  if (runs.length > 0) header = withRuns(header, runs);
  if (inHeader) header = withJson(header, payloadChunks);
  header += '\r\n';
  const body = header.length;
  const bytes = allocate(inHeader ? body : body + length);
  bytes.latin1Write(header, 0, body);
  const crc = crc32(bytes.subarray(CRC_START, body));
  bytes.latin1Write(hex8(crc), PREFIX.length, 8);
  if (inHeader) return bytes;
  let at = body;
  for (const chunk of payloadChunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

/**
 * Decodes the record at `offset` of a file in `format`. Returns 'incomplete' if the buffer ends
 * inside the record. The payload is a view into `buffer` (a copy for `config`).
 */
export function decodeRecord(
  buffer: Buffer,
  offset: number,
  format = DATA_FORMAT,
): DecodedRecord | 'incomplete' | CorruptRecord {
  const isFirst = format === FIRST_FORMAT;
  const state = beginHeader(buffer, offset, format);
  if (state === 'incomplete') return 'incomplete';
  if (state !== 'whole') return corrupt(state);
  const body = header.end;
  const crc = header.hexAt(offset + PREFIX.length);
  if (crc !== crc32(buffer.subarray(offset + CRC_START, body))) {
    return corrupt('header checksum does not match');
  }
  header.at = offset + CRC_START;
  const kind = header.word();
  const index = header.field(' index=');
  const term = header.field(' term=');
  const time = header.field(' time=');
  const seed = header.field(' seed=');
  const outOfMemory = isFirst ? 0 : header.field(' oom=');
  const length = header.field(' len=');
  const sum = header.hexField(' sum=');
  const count = header.field(' runs=');
  const runs = readRuns(count, !isFirst);
  const commitIndex = popCommitRun(runs);
  const json = kind === 'config' ? header.json() : EMPTY;
  const valid = !header.failed && header.at === body - 2;
  if (!valid || !isKind(kind) || index < 1 || term < 1 || outOfMemory > 1) {
    return corrupt('header has an unexpected form');
  }
  if (length > 0 && kind !== 'batch') return corrupt(`a ${kind} record cannot have a payload`);
  const end = body + length;
  if (end > buffer.length) return 'incomplete';
  const payload = kind === 'config' ? json : buffer.subarray(body, end);
  if (crc32(payload) !== sum) return corrupt('payload checksum does not match');
  const record = {
    index,
    term,
    kind,
    time,
    seed,
    outOfMemory: outOfMemory === 1,
    commitIndex,
    runs,
    payload,
  };
  return { record: withLimitsFromRuns(record), end };
}

function withCommitRun(runs: readonly OriginRun[], commitIndex?: number): readonly OriginRun[] {
  if (commitIndex === undefined) return runs;
  return [
    ...runs,
    { node: COMMIT_RUN, incarnation: commitIndex, firstSeq: 0, count: 0, watchIndex: 0, user: 0 },
  ];
}

function popCommitRun(runs: OriginRun[]): number | undefined {
  const last = runs.at(-1);
  return last?.count === 0 && last.node === COMMIT_RUN ? runs.pop()!.incarnation : undefined;
}

function runsWithLimits({ runs, memoryLimits }: LogRecord): readonly OriginRun[] {
  if (memoryLimits === undefined) return runs;
  const { refuseAbove: incarnation, hard: firstSeq, disk: watchIndex = 0 } = memoryLimits;
  return [{ node: LIMITS_RUN, incarnation, firstSeq, count: 0, watchIndex, user: 0 }, ...runs];
}

function withLimitsFromRuns(record: LogRecord): LogRecord {
  const first = record.runs[0];
  if (first?.count !== 0 || first.node !== LIMITS_RUN) return record;
  const { index, term, kind, time, seed, outOfMemory, commitIndex, payload } = record;
  const { incarnation: refuseAbove, firstSeq: hard, watchIndex: disk } = first;
  const memoryLimits = disk === 0 ? { refuseAbove, hard } : { refuseAbove, hard, disk };
  const runs = record.runs.slice(1);
  return { index, term, kind, time, seed, outOfMemory, memoryLimits, commitIndex, runs, payload };
}

/** Whether the record at `offset` has a valid header, and the buffer ends inside its payload. */
export function isPayloadCut(buffer: Buffer, offset: number, format: number): boolean {
  if (decodeRecord(buffer, offset, format) !== 'incomplete') return false;
  return beginHeader(buffer, offset, format) === 'whole';
}

/** The checksum in the header of a valid record, which covers the payload too: eight digits. */
export function crcOf(record: Buffer): string {
  return record.latin1Slice(PREFIX.length, PREFIX.length + 8);
}

/** Shared by all calls: decoding is synchronous and keeps no state between calls. */
const header = new HeaderReader();

function beginHeader(buffer: Buffer, offset: number, format: number): string {
  return header.begin(buffer, offset, format === FIRST_FORMAT ? prefixOf(format) : PREFIX);
}

function prefixOf(format: number): string {
  return `#HELIOS/${format} crc=`;
}

function readRuns(count: number, hasUsers: boolean): OriginRun[] {
  const runs: OriginRun[] = [];
  while (runs.length < count && !header.failed) {
    header.continueLine('#+');
    header.literal(' ');
    const node = header.escapedWord();
    const incarnation = header.field(':');
    const firstSeq = header.field(':');
    const size = header.field(':');
    const more = header.peek() === 58;
    const watchIndex = more ? header.field(':') : 0;
    const user = more && hasUsers ? header.field(':') : 0;
    runs.push({ node, incarnation, firstSeq, count: size, watchIndex, user });
  }
  return runs;
}

function isKind(word: string): word is EntryKind {
  return (KINDS as readonly string[]).includes(word);
}

function corrupt(reason: string): CorruptRecord {
  return { corrupt: reason };
}

function fixedFields(record: LogRecord, length: number, sum: number): string {
  const { index, term, time, seed } = record;
  const valid = isCount(index) && isCount(term) && isCount(time) && isCount(seed);
  assert(valid && index > 0 && term > 0, 'record numbers are safe integers');
  return (
    `${PREFIX}00000000 ${record.kind} index=${index} term=${term} time=${time} seed=${seed}` +
    ` oom=${record.outOfMemory ? 1 : 0} len=${length} sum=${hex8(sum)}`
  );
}

function withRuns(start: string, runs: readonly OriginRun[]): string {
  let text = start;
  let lineStart = 0;
  for (const run of runs) {
    const { incarnation, firstSeq, count, watchIndex, user } = run;
    const valid = isCount(incarnation) && isCount(firstSeq) && isCount(count);
    assert(valid && isCount(watchIndex) && isCount(user), 'run numbers are safe integers');
    const more = watchIndex === 0 && user === 0 ? '' : `:${watchIndex}:${user}`;
    const item = ` ${escapeWord(run.node)}:${incarnation}:${firstSeq}:${count}${more}`;
    if (text.length - lineStart + item.length + 2 > LINE_MAX) {
      text += LINE_CONTINUATION;
      lineStart = text.length;
      text += '#+';
    }
    text += item;
  }
  return text;
}

function withJson(start: string, chunks: readonly Uint8Array[]): string {
  const json = Buffer.concat(chunks).latin1Slice();
  assert(json.length > 0 && !/[\r\n]/.test(json), 'membership JSON is one line');
  const room = LINE_MAX - 8;
  let text = start;
  for (let at = 0; at < json.length; at += room) {
    text += `${LINE_CONTINUATION}#= ${json.slice(at, at + room)}`;
  }
  assert(!text.endsWith(' +'), 'membership JSON ends with a bracket');
  return text;
}

/** toString(16) treats a 32-bit number as a float, which is slow. */
const HEX_BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

function hex8(value: number): string {
  const byte = (shift: number): string => HEX_BYTES[(value >>> shift) & 0xff]!;
  return byte(24) + byte(16) + byte(8) + byte(0);
}

/** Keeps letters, digits, dot, dash and underscore; any other character becomes %xx. */
function escapeWord(word: string): string {
  assert(word.length > 0 && word.length <= NODE_ID_MAX, 'node id has 1 to 200 characters');
  for (let i = 0; i < word.length; i++) {
    if (!isSafeCharacter(word.charCodeAt(i))) return percentEncode(word);
  }
  return word;
}

function isSafeCharacter(code: number): boolean {
  const letter = (code | 32) >= 97 && (code | 32) <= 122;
  return letter || (code >= 48 && code <= 57) || code === 45 || code === 46 || code === 95;
}

function percentEncode(word: string): string {
  let text = '';
  for (let i = 0; i < word.length; i++) {
    const code = word.charCodeAt(i);
    assert(code < 256, 'node id is a byte string');
    text += isSafeCharacter(code) ? word[i]! : `%${code.toString(16).padStart(2, '0')}`;
  }
  assert(text.length < LINE_MAX - 100, 'node id fits a line');
  return text;
}
