// Frames for comparing the members' clocks, each with a CRC. A probe carries the sender's monotonic
// time in microseconds. The reply echoes it and adds the responder's wall clock. A leader also adds
// the log time and the reference time that the log time follows. These three are Unix times in ms,
// or -1 if unknown. The responder's saved clock lag may follow.

import { type ClockLag, NO_CLOCK_LAG } from '../base/clock-lag.js';
import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface ClockAnswer {
  readonly askedAt: number;
  readonly clock: number;
  readonly time: number;
  readonly goal: number;
  /** NO_CLOCK_LAG is omitted from the frame. */
  readonly lag: ClockLag;
}

const PROBE_BYTES = 8;
const ANSWER_BYTES = 32;
const ANSWER_WITH_LAG_BYTES = 48;

export function encodeClockProbe(askedAt: number): Buffer {
  return crcFrame(FrameKind.clockProbe, PROBE_BYTES, (writer) => writer.number(askedAt));
}

export function encodeClockAnswer({ askedAt, clock, time, goal, lag }: ClockAnswer): Buffer {
  const hasLag = lag.measuredAt > 0;
  const bytes = hasLag ? ANSWER_WITH_LAG_BYTES : ANSWER_BYTES;
  return crcFrame(FrameKind.clockAnswer, bytes, (writer) => {
    for (const each of [askedAt, clock, time, goal]) writer.number(each);
    if (!hasLag) return;
    writer.number(lag.ms);
    writer.number(lag.measuredAt);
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
  // The body includes the CRC, so it is longer than its fields.
  const hasLag = body.length > ANSWER_WITH_LAG_BYTES;
  const reader = openCrcFrame('clock', body, hasLag ? ANSWER_WITH_LAG_BYTES : ANSWER_BYTES);
  if (typeof reader === 'string') return reader;
  const askedAt = reader.number();
  const clock = reader.number();
  const time = reader.number();
  const goal = reader.number();
  const lag = hasLag ? { ms: reader.number(), measuredAt: reader.number() } : NO_CLOCK_LAG;
  const isValid = reader.ok && askedAt >= 0 && clock >= 0;
  return isValid ? { askedAt, clock, time, goal, lag } : 'clock reply has an invalid timestamp';
}
