// The frame that reports a member's health: u8 flags of its disk (1 full, 2 stalled, 4 low), with a
// CRC. Members that support DISK_HEALTH_LEVEL also get u32 flushMs and u8 failure. From
// CONDITIONS_LEVEL on, the names of all conditions follow, separated by commas.

import {
  CONDITION,
  type ConditionSet,
  conditionNames,
  conditionSet,
  hasAny,
  RESIGNS,
} from '../../base/conditions.js';
import { CONDITIONS_LEVEL, DISK_HEALTH_LEVEL } from '../../base/feature-levels.js';
import { CRC_BYTES, crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export type DiskFailure = 'disk-error' | 'disk-read-only' | 'directory-deleted';

export interface HealthReport {
  readonly conditions: ConditionSet;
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
export function encodeHealth(report: HealthReport, peerLevel = 0): Buffer {
  const { conditions, flushMs = 0, failure } = report;
  const isExtended = peerLevel >= DISK_HEALTH_LEVEL;
  const names = peerLevel >= CONDITIONS_LEVEL ? conditionNames(conditions).join() : '';
  const bytes = isExtended ? EXTENDED_BYTES + names.length : BASIC_BYTES;
  return crcFrame(FrameKind.diskState, bytes, (writer) => {
    writer.u8(flagsOf(conditions));
    if (!isExtended) return;
    writer.u32(Math.min(flushMs, 2 ** 32 - 1));
    writer.u8(FAILURES.indexOf(failure));
    writer.latin1(names);
  });
}

export function decodeHealth(body: Buffer): HealthReport | string {
  const bytes = body.length - CRC_BYTES;
  const reader = openCrcFrame('health report', body, bytes < EXTENDED_BYTES ? BASIC_BYTES : bytes);
  if (typeof reader === 'string') return reader;
  const flags = reader.u8();
  if (flags > ALL_FLAGS) return `health report with flags ${flags}, expected 0 to ${ALL_FLAGS}`;
  if (reader.left === 0) return { conditions: conditionsIn(flags) };
  const flushMs = reader.u32();
  const failure = FAILURES[reader.u8()];
  const names = reader.rest().toString('latin1');
  const conditions = names === '' ? conditionsIn(flags) : conditionSet(names.split(','));
  return { conditions, flushMs, failure };
}

function flagsOf(conditions: ConditionSet): number {
  return (
    (hasAny(conditions, CONDITION['disk-full']) ? FULL_FLAG : 0) |
    (hasAny(conditions, RESIGNS | CONDITION.fenced) ? STALLED_FLAG : 0) |
    (hasAny(conditions, CONDITION['disk-low']) ? LOW_FLAG : 0)
  );
}

function conditionsIn(flags: number): ConditionSet {
  return (
    (flags & FULL_FLAG ? CONDITION['disk-full'] : 0) |
    (flags & STALLED_FLAG ? CONDITION['disk-stalled'] : 0) |
    (flags & LOW_FLAG ? CONDITION['disk-low'] : 0)
  );
}
