// The frame that reports the state of a member's disk: u8 flags (1 full, 2 stalled, 4 low), with a
// CRC. Sent on each change and on each new connection, so the last one received is valid while
// connected. Members that support DISK_HEALTH_LEVEL also get u32 flushMs and u8 failure.

import { DISK_HEALTH_LEVEL } from '../../base/feature-levels.js';
import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export type DiskFailure = 'disk-error' | 'disk-read-only' | 'directory-deleted';

export interface DiskState {
  /** Writes that need more space must be refused. */
  readonly full: boolean;
  /** Writes do not complete. */
  readonly stalled: boolean;
  /** More data would leave no room for a snapshot. Only set from LOW_DISK_LEVEL on. */
  readonly low: boolean;
  /** The recent duration of a flush; 0 if it is negligible. Missing before version 0.6.0. */
  readonly flushMs?: number;
  /** Set in the last frame before the member exits. */
  readonly failure?: DiskFailure | undefined;
}

const FULL_FLAG = 1;
const STALLED_FLAG = 2;
const LOW_FLAG = 4;
const ALL_FLAGS = FULL_FLAG | STALLED_FLAG | LOW_FLAG;

const BASIC_BYTES = 1;
const EXTENDED_BYTES = 6;
/** By their code in the frame. */
const FAILURES: readonly (DiskFailure | undefined)[] = [
  undefined,
  'disk-error',
  'disk-read-only',
  'directory-deleted',
];

/** `peerLevel` is the feature level that the receiver supports. */
export function encodeDiskState(state: DiskState, peerLevel = 0): Buffer {
  const { full, stalled, low, flushMs = 0, failure } = state;
  const flags = (full ? FULL_FLAG : 0) | (stalled ? STALLED_FLAG : 0) | (low ? LOW_FLAG : 0);
  const isExtended = peerLevel >= DISK_HEALTH_LEVEL;
  return crcFrame(FrameKind.diskState, isExtended ? EXTENDED_BYTES : BASIC_BYTES, (writer) => {
    writer.u8(flags);
    if (!isExtended) return;
    writer.u32(Math.min(flushMs, 2 ** 32 - 1));
    writer.u8(FAILURES.indexOf(failure));
  });
}

export function decodeDiskState(body: Buffer): DiskState | string {
  const extended = openCrcFrame('disk state', body, EXTENDED_BYTES);
  const reader =
    typeof extended === 'string' ? openCrcFrame('disk state', body, BASIC_BYTES) : extended;
  if (typeof reader === 'string') return reader;
  const flags = reader.u8();
  if (flags > ALL_FLAGS) return `disk state with flags ${flags}, expected 0 to ${ALL_FLAGS}`;
  const state = {
    full: (flags & FULL_FLAG) !== 0,
    stalled: (flags & STALLED_FLAG) !== 0,
    low: (flags & LOW_FLAG) !== 0,
  };
  return reader.left === 0
    ? state
    : { ...state, flushMs: reader.u32(), failure: FAILURES[reader.u8()] };
}
