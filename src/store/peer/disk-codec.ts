// The frame that reports the state of a member's disk: u8 flags (1 full, 2 stalled, 4 low), with a
// CRC. Sent on each change and on each new connection, so the last one received is valid while
// connected.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface DiskState {
  /** Writes that need more space must be refused. */
  readonly full: boolean;
  /** Writes do not complete. */
  readonly stalled: boolean;
  /** More data would leave no room for a snapshot. Only set from LOW_DISK_LEVEL on. */
  readonly low: boolean;
}

const FULL_FLAG = 1;
const STALLED_FLAG = 2;
const LOW_FLAG = 4;
const ALL_FLAGS = FULL_FLAG | STALLED_FLAG | LOW_FLAG;

export function encodeDiskState({ full, stalled, low }: DiskState): Buffer {
  const flags = (full ? FULL_FLAG : 0) | (stalled ? STALLED_FLAG : 0) | (low ? LOW_FLAG : 0);
  return crcFrame(FrameKind.diskState, 1, (writer) => writer.u8(flags));
}

export function decodeDiskState(body: Buffer): DiskState | string {
  const reader = openCrcFrame('disk state', body, 1);
  if (typeof reader === 'string') return reader;
  const flags = reader.u8();
  if (flags > ALL_FLAGS) return `disk state with flags ${flags}, expected 0 to ${ALL_FLAGS}`;
  return {
    full: (flags & FULL_FLAG) !== 0,
    stalled: (flags & STALLED_FLAG) !== 0,
    low: (flags & LOW_FLAG) !== 0,
  };
}
