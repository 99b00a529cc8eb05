// Encodes Raft messages: u8 type; the term and the fields of LAYOUTS, with numbers as float64,
// flags as u8, and words as u8 length and latin1 characters; for an append, the number of entries
// and their lengths (u32 each); then a CRC-32 of all that. The records of an append follow
// unchanged and are not copied; each has its own CRC. Sender and receiver are known from the
// handshake.
//
// TCP's checksum misses one damaged segment in 65,536, and a wrong commit index would apply entries
// that are not committed.

import { assert } from '../../base/assert.js';
import { crc32Within } from '../../platform/crypto/checksum.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type {
  Append,
  Message,
  MessageOf,
  MessageType,
  VoteRequest,
  VoteResponse,
} from '../raft/messages.js';
import type { Entry } from '../raft/types.js';
import { CRC_BYTES } from './crc-frame.js';
import { FieldReader, FieldWriter } from './fields.js';
import { BODY_OFFSET, FrameKind, frameHead } from './frame.js';

export type PeerMessage = Message<LoggedRecord>;
type PeerEntry = Entry<LoggedRecord>;

type WireMessageType = Exclude<MessageType, 'snapshot'>;
type Field = number | boolean | string;

/** `read` must consume the fields in the order that `fields` returns them. */
interface Layout<M> {
  readonly code: number;
  fields(message: M): readonly Field[];
  read(reader: FieldReader, from: string, to: string, term: number): M;
}

/** A `snapshot` is never sent: the receiver's driver creates it when a snapshot has arrived. */
const LAYOUTS: { readonly [type in WireMessageType]: Layout<MessageOf<LoggedRecord, type>> } = {
  vote: voteLayout(1, 'vote'),
  preVote: voteLayout(2, 'preVote'),
  voteResponse: voteResponseLayout(3, 'voteResponse'),
  preVoteResponse: voteResponseLayout(4, 'preVoteResponse'),
  append: {
    code: 5,
    fields: (m) => [m.prevIndex, m.prevTerm, m.commitIndex],
    read(r, from, to, term) {
      const prevIndex = r.number();
      const prevTerm = r.number();
      const commitIndex = r.number();
      return { type: 'append', from, to, term, prevIndex, prevTerm, commitIndex, entries: [] };
    },
  },
  appendResponse: {
    code: 6,
    fields: (m) => [m.index, m.hintIndex, m.hintTerm, m.accepted],
    read(r, from, to, term) {
      const index = r.number();
      const hintIndex = r.number();
      const hintTerm = r.number();
      const accepted = r.flag();
      return { type: 'appendResponse', from, to, term, index, hintIndex, hintTerm, accepted };
    },
  },
  heartbeat: {
    code: 7,
    fields: (m) => [m.commitIndex, m.readRound],
    read(r, from, to, term) {
      return { type: 'heartbeat', from, to, term, commitIndex: r.number(), readRound: r.number() };
    },
  },
  heartbeatResponse: {
    code: 8,
    fields: (m) => [m.readRound, m.promised, m.admitted],
    read(r, from, to, term) {
      const readRound = r.number();
      const promised = r.flag();
      const admitted = r.flag();
      return { type: 'heartbeatResponse', from, to, term, readRound, promised, admitted };
    },
  },
  readIndex: {
    code: 9,
    fields: (m) => [m.id],
    read: (r, from, to, term) => ({ type: 'readIndex', from, to, term, id: r.number() }),
  },
  readIndexResponse: {
    code: 10,
    fields: (m) => [m.id, m.index],
    read(r, from, to, term) {
      return { type: 'readIndexResponse', from, to, term, id: r.number(), index: r.number() };
    },
  },
  timeoutNow: {
    code: 11,
    fields: (m) => [m.lastIndex, m.lastTerm],
    read(r, from, to, term) {
      return { type: 'timeoutNow', from, to, term, lastIndex: r.number(), lastTerm: r.number() };
    },
  },
  announcement: {
    code: 12,
    fields: (m) => [m.index, m.voterUuid],
    read(r, from, to, term) {
      return { type: 'announcement', from, to, term, index: r.number(), voterUuid: r.word() };
    },
  },
};

function voteLayout<T extends VoteRequest['type']>(
  code: number,
  type: T,
): Layout<VoteRequest & { readonly type: T }> {
  return {
    code,
    fields: (m) => [m.lastIndex, m.lastTerm, m.transfer, m.voterUuid],
    read(r, from, to, term) {
      const lastIndex = r.number();
      const lastTerm = r.number();
      return { type, from, to, term, lastIndex, lastTerm, transfer: r.flag(), voterUuid: r.word() };
    },
  };
}

function voteResponseLayout<T extends VoteResponse['type']>(
  code: number,
  type: T,
): Layout<VoteResponse & { readonly type: T }> {
  return {
    code,
    fields: (m) => [m.granted],
    read: (r, from, to, term) => ({ type, from, to, term, granted: r.flag() }),
  };
}

const LAYOUT_BY_CODE: Layout<PeerMessage>[] = [];
for (const layout of Object.values(LAYOUTS)) LAYOUT_BY_CODE[layout.code] = layout;

/** The frame of a message, as buffers to write in order. */
export function encodeRaft(message: PeerMessage): Buffer[] {
  assert(message.type !== 'snapshot', 'snapshots must use a bulk connection');
  const layout: Layout<PeerMessage> = LAYOUTS[message.type];
  const fields = layout.fields(message);
  const entries = message.type === 'append' ? message.entries : [];
  let fixed = 9 + (message.type === 'append' ? 4 + 4 * entries.length : 0) + CRC_BYTES;
  for (const field of fields) fixed += encodedSizeOf(field);
  let recordBytes = 0;
  for (const entry of entries) recordBytes += entry.body.bytes.length;
  const head = frameHead(FrameKind.raft, fixed + recordBytes, fixed);
  const writer = new FieldWriter(head, BODY_OFFSET);
  writer.u8(layout.code);
  writer.number(message.term);
  for (const field of fields) {
    if (typeof field === 'number') writer.number(field);
    else if (typeof field === 'boolean') writer.u8(field ? 1 : 0);
    else writer.word(field);
  }
  if (message.type === 'append') {
    writer.u32(entries.length);
    for (const entry of entries) writer.u32(entry.body.bytes.length);
  }
  writer.u32(crc32Within(head, BODY_OFFSET, writer.at));
  const buffers: Buffer[] = [head];
  for (const entry of entries) buffers.push(entry.body.bytes);
  return buffers;
}

function encodedSizeOf(field: Field): number {
  if (typeof field === 'number') return 8;
  return typeof field === 'boolean' ? 1 : 1 + field.length;
}

/** Decodes one record to an entry, or returns an error message. */
export type EntryDecoder = (bytes: Buffer) => PeerEntry | string;

/** Decodes a frame body, or returns an error message. */
export function decodeRaft(
  body: Buffer,
  from: string,
  to: string,
  decodeEntry: EntryDecoder,
): PeerMessage | string {
  const reader = new FieldReader(body);
  const layout = LAYOUT_BY_CODE[reader.u8()];
  if (layout === undefined) return `unknown message type ${body[0] ?? 'none'}`;
  const message = layout.read(reader, from, to, reader.number());
  const { type } = message;
  const lengths = type === 'append' ? decodeLengths(reader) : [];
  if (typeof lengths === 'string') return lengths;
  const end = reader.at;
  const sum = reader.u32();
  if (reader.ok && sum !== crc32Within(body, 0, end)) return `${type} message with a wrong CRC`;
  if (type === 'append') {
    const entries = decodeEntries(reader, lengths, decodeEntry);
    if (typeof entries === 'string') return entries;
    const fault = checkAppend(Object.assign(message, { entries }));
    if (fault !== null) return fault;
  }
  if (!reader.ok) return `${type} message is truncated or has a number out of range`;
  if (reader.left > 0) return `${type} message has ${reader.left} trailing bytes`;
  return message;
}

function decodeLengths(reader: FieldReader): number[] | string {
  const count = reader.u32();
  if (count * 4 > reader.left) return `append claims ${count} entries`;
  const lengths: number[] = [];
  for (let i = 0; i < count; i++) lengths.push(reader.u32());
  return lengths;
}

function decodeEntries(
  reader: FieldReader,
  lengths: readonly number[],
  decodeEntry: EntryDecoder,
): PeerEntry[] | string {
  const entries: PeerEntry[] = [];
  for (const length of lengths) {
    const entry = decodeEntry(reader.bytes(length));
    if (!reader.ok) return 'append with truncated entries';
    if (typeof entry === 'string') return `append with a damaged entry: ${entry}`;
    entries.push(entry);
  }
  return entries;
}

/** Entries must have no gaps, and terms must not decrease. */
function checkAppend(message: Append<LoggedRecord>): string | null {
  let index = message.prevIndex;
  let term = message.prevTerm;
  for (const entry of message.entries) {
    if (entry.index !== index + 1) return `append with entry ${entry.index} after ${index}`;
    if (entry.term < term || entry.term > message.term) return `append with term ${entry.term}`;
    index = entry.index;
    term = entry.term;
  }
  return null;
}
