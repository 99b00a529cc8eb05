// Frames between the node that received writes from its clients and the leader:
//
//   propose          number term, number deadline, u32 incarnation, u32 run count, per run {number
//                    firstSeq, u32 count, number watchIndex, number user}, u32 CRC-32 of all that
//                    and the payload, payload
//   proposeNack      u8 reason, number expectedSeq, with a CRC
//   proposalExpired  number clusterTime, with a CRC
//
// A payload starts and ends in database 0, so payloads can be joined.

import { crc32 } from '../../platform/crypto/checksum.js';
import type { WriteRun } from '../base/log-entry.js';
import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FieldReader, FieldWriter } from './fields.js';
import { BODY_OFFSET, FrameKind, frameHead } from './frame.js';

/** A leader accepts the proposal only in this term, and up to this cluster time in Unix ms. */
export interface ProposalExpiry {
  readonly term: number;
  readonly deadline: number;
}

export interface ForwardedBatch {
  readonly expiry: ProposalExpiry;
  readonly incarnation: number;
  readonly runs: readonly WriteRun[];
  readonly payload: Buffer;
}

/** A batch to send. Its payload is the concatenation of `chunks`. */
export interface OutgoingBatch extends Omit<ForwardedBatch, 'payload'> {
  readonly chunks: readonly Buffer[];
}

/** Why a leader refused a proposal. `gap`: it lacks earlier writes of the sender. */
export const NackReason = { gap: 3 } as const;

export interface ProposeNack {
  readonly reason: number;
  /** For `gap`: the next sequence number that the leader expects. */
  readonly expectedSeq: number;
}

const RUN_BYTES = 28;
const NACK_BYTES = 9;
const EXPIRY_BYTES = 16;
const TIME_BYTES = 8;

export function encodeProposal(proposal: OutgoingBatch): Buffer[] {
  const { expiry } = proposal;
  const fixed = EXPIRY_BYTES + 8 + RUN_BYTES * proposal.runs.length + 4;
  const bodyBytes = proposal.chunks.reduce((bytes, chunk) => bytes + chunk.length, fixed);
  const head = frameHead(FrameKind.propose, bodyBytes, fixed);
  const writer = new FieldWriter(head, BODY_OFFSET);
  writer.number(expiry.term);
  writer.number(expiry.deadline);
  writer.u32(proposal.incarnation);
  writer.u32(proposal.runs.length);
  for (const run of proposal.runs) {
    writer.number(run.firstSeq);
    writer.u32(run.count);
    writer.number(run.watchIndex);
    writer.number(run.user);
  }
  const own = crc32(head.subarray(BODY_OFFSET, writer.at));
  writer.u32(proposal.chunks.reduce((sum, chunk) => crc32(chunk, sum), own));
  return [head, ...proposal.chunks];
}

export function decodeProposal(body: Buffer): ForwardedBatch | string {
  const reader = new FieldReader(body);
  const expiry = { term: reader.number(), deadline: reader.number() };
  const incarnation = reader.u32();
  const count = reader.u32();
  if (count * RUN_BYTES > reader.left) return `proposal claims ${count} runs`;
  const runs: WriteRun[] = [];
  for (let i = 0; i < count; i++) {
    const firstSeq = reader.number();
    const writes = reader.u32();
    const watchIndex = reader.number();
    const user = reader.number();
    const inRange = firstSeq >= 1 && writes >= 1 && watchIndex >= 0 && user >= 0;
    if (!inRange || (watchIndex > 0 && writes !== 1)) return 'proposal with a run out of range';
    runs.push({ firstSeq, count: writes, watchIndex, user });
  }
  const own = reader.at;
  const sum = reader.u32();
  const payload = reader.rest();
  if (!reader.ok || count === 0) return 'truncated proposal';
  // The payload is covered too: nothing else would detect damage to a client's write.
  if (sum !== crc32(payload, crc32(body.subarray(0, own)))) return 'proposal with a wrong CRC';
  return { expiry, incarnation, runs, payload };
}

export function encodeNack(nack: ProposeNack): Buffer {
  return crcFrame(FrameKind.proposeNack, NACK_BYTES, (writer) => {
    writer.u8(nack.reason);
    writer.number(nack.expectedSeq);
  });
}

export function decodeNack(body: Buffer): ProposeNack | string {
  const reader = openCrcFrame('nack', body, NACK_BYTES);
  if (typeof reader === 'string') return reader;
  const nack = { reason: reader.u8(), expectedSeq: reader.number() };
  return reader.ok ? nack : 'nack with a number out of range';
}

/** Refuses an expired proposal. The leader's `clusterTime` lets the origin set a valid deadline. */
export function encodeProposalExpired(clusterTime: number): Buffer {
  return crcFrame(FrameKind.proposalExpired, TIME_BYTES, (writer) => writer.number(clusterTime));
}

export function decodeProposalExpired(body: Buffer): number | string {
  const reader = openCrcFrame('expiry notice', body, TIME_BYTES);
  if (typeof reader === 'string') return reader;
  const clusterTime = reader.number();
  return reader.ok ? clusterTime : 'expiry notice with a time out of range';
}
