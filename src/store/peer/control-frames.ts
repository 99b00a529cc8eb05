// Decodes the frames of a `raft` connection that are neither Raft messages nor proposals.

import { decodeAdminRequest, decodeAdminResponse } from './admin-codec.js';
import { decodeClockAnswer, decodeClockProbe } from './clock-codec.js';
import { decodeDigest, decodeSnapshotWanted } from './digest-codec.js';
import { FrameKind } from './frame.js';
import { decodeHealth } from './health-codec.js';
import { decodeTermHistory } from './history-codec.js';
import { decodeNack, decodeProposalExpired } from './proposal-codec.js';
import { decodeSubscribers } from './subscribers-codec.js';

const DECODERS = {
  [FrameKind.proposeNack]: decodeNack,
  [FrameKind.proposalExpired]: decodeProposalExpired,
  [FrameKind.digest]: decodeDigest,
  [FrameKind.snapshotWanted]: decodeSnapshotWanted,
  [FrameKind.diskState]: decodeHealth,
  [FrameKind.termHistory]: decodeTermHistory,
  [FrameKind.subscribers]: decodeSubscribers,
  [FrameKind.clockProbe]: decodeClockProbe,
  [FrameKind.clockAnswer]: decodeClockAnswer,
  [FrameKind.adminRequest]: decodeAdminRequest,
  [FrameKind.adminResponse]: decodeAdminResponse,
};

type ControlKind = keyof typeof DECODERS;

/** A frame's kind, with the result of that kind's decoder. */
export type ControlFrame = {
  [Kind in ControlKind]: {
    readonly kind: Kind;
    readonly value: Exclude<ReturnType<(typeof DECODERS)[Kind]>, string>;
  };
}[ControlKind];

/** Decodes a frame body, or returns an error message. */
export function decodeControlFrame(kind: number, body: Buffer): ControlFrame | string {
  if (!(kind in DECODERS)) return `unexpected frame kind ${kind}`;
  const value = DECODERS[kind as ControlKind](body);
  return typeof value === 'string' ? value : ({ kind, value } as ControlFrame);
}
