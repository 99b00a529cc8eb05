// Frames for comparing the members' clocks, each with a CRC. A probe carries the sender's monotonic
// time in microseconds. The reply echoes it and adds the responder's wall clock. A leader also adds
// the log time and the reference time that the log time follows. These three are Unix times in ms,
// or -1 if unknown. A reply without a log time has the responder's saved clock lag in place of the
// reference time. Versions before 0.6.0 send -1 there and ignore the value.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface ClockAnswer {
  readonly askedAt: number;
  readonly clock: number;
  readonly time: number;
  readonly goal: number;
  /** How far cluster time was last behind the clocks, in ms. It is sent only without `time`. */
  readonly lagMs: number;
}

const PROBE_BYTES = 8;
const ANSWER_BYTES = 32;

export function encodeClockProbe(askedAt: number): Buffer {
  return crcFrame(FrameKind.clockProbe, PROBE_BYTES, (writer) => writer.number(askedAt));
}

export function encodeClockAnswer({ askedAt, clock, time, goal, lagMs }: ClockAnswer): Buffer {
  return crcFrame(FrameKind.clockAnswer, ANSWER_BYTES, (writer) => {
    for (const each of [askedAt, clock, time, time < 0 ? lagMs : goal]) writer.number(each);
  });
}

/** Decodes a frame body, or returns an error message. */
export function decodeClockProbe(body: Buffer): number | string {
  const reader = openCrcFrame('clock probe', body, PROBE_BYTES);
  if (typeof reader === 'string') return reader;
  const askedAt = reader.number();
  return reader.ok && askedAt >= 0 ? askedAt : 'clock probe has an invalid timestamp';
}

export function decodeClockAnswer(body: Buffer): ClockAnswer | string {
  const reader = openCrcFrame('clock', body, ANSWER_BYTES);
  if (typeof reader === 'string') return reader;
  const askedAt = reader.number();
  const clock = reader.number();
  const time = reader.number();
  const goalOrLag = reader.number();
  const isValid = reader.ok && askedAt >= 0 && clock >= 0;
  if (!isValid) return 'clock reply has an invalid timestamp';
  return time < 0
    ? { askedAt, clock, time, goal: -1, lagMs: Math.max(0, goalOrLag) }
    : { askedAt, clock, time, goal: goalOrLag, lagMs: 0 };
}
