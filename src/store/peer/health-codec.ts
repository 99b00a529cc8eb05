// The frame that reports a member's health: u8 zero, u32 flushMs, u8 failure and the names of all
// conditions, separated by commas, with a CRC.

import { type ConditionSet, conditionNames, conditionSet } from '../../base/protocol/conditions.js';
import { CRC_BYTES, crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export type DiskFailure = 'disk-error' | 'disk-read-only' | 'directory-deleted';

export interface HealthReport {
  readonly conditions: ConditionSet;
  /** The recent duration of a flush; 0 if it is negligible. */
  readonly flushMs?: number;
  /** Set in the last frame before the member exits. */
  readonly failure?: DiskFailure | undefined;
}

const FIXED_BYTES = 6;
/** By their code in the frame. */
const FAILURES: readonly (DiskFailure | undefined)[] = [
  undefined,
  'disk-error',
  'disk-read-only',
  'directory-deleted',
];

export function encodeHealth(report: HealthReport): Buffer {
  const { conditions, flushMs = 0, failure } = report;
  const names = conditionNames(conditions).join();
  return crcFrame(FrameKind.diskState, FIXED_BYTES + names.length, (writer) => {
    writer.u8(0);
    writer.u32(Math.min(flushMs, 2 ** 32 - 1));
    writer.u8(FAILURES.indexOf(failure));
    writer.latin1(names);
  });
}

export function decodeHealth(body: Buffer): HealthReport | string {
  const reader = openCrcFrame(
    'health report',
    body,
    Math.max(FIXED_BYTES, body.length - CRC_BYTES),
  );
  if (typeof reader === 'string') return reader;
  reader.u8();
  const flushMs = reader.u32();
  const failure = FAILURES[reader.u8()];
  const names = reader.rest().toString('latin1');
  return { conditions: conditionSet(names.split(',')), flushMs, failure };
}
