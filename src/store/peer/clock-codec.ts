// Frames for comparing the members' clocks, each with a CRC. A probe carries the sender's monotonic
// time in microseconds. The reply echoes it and adds the responder's wall clock. A leader also adds
// the log time and the reference time that the log time follows. These three are Unix times in ms,
// or -1 if unknown.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface ClockAnswer {
  readonly askedAt: number;
  readonly clock: number;
  readonly time: number;
  readonly goal: number;
}

const PROBE_BYTES = 8;
const ANSWER_BYTES = 32;

export function encodeClockProbe(askedAt: number): Buffer {
  return crcFrame(FrameKind.clockProbe, PROBE_BYTES, (writer) => writer.number(askedAt));
}

export function encodeClockAnswer({ askedAt, clock, time, goal }: ClockAnswer): Buffer {
  return crcFrame(FrameKind.clockAnswer, ANSWER_BYTES, (writer) => {
    for (const each of [askedAt, clock, time, goal]) writer.number(each);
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
  const answer = { askedAt, clock, time: reader.number(), goal: reader.number() };
  return reader.ok && askedAt >= 0 && clock >= 0 ? answer : 'clock reply has an invalid timestamp';
}
