// The frames with which members compare their clocks. Question: number, microseconds on the
// monotonic clock of the member that asks. Answer: that number, and in ms since 1970 the clock of
// the member that answers and, if it leads, the time of the log and that of the clocks that the log
// follows; -1 for what it does not know. Each with a CRC.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface ClockAnswer {
  readonly askedAt: number;
  readonly clock: number;
  readonly time: number;
  readonly goal: number;
}

const QUESTION_BYTES = 8;
const ANSWER_BYTES = 32;

export function encodeClockQuestion(askedAt: number): Buffer {
  return crcFrame(FrameKind.clockQuestion, QUESTION_BYTES, (writer) => writer.number(askedAt));
}

export function encodeClockAnswer({ askedAt, clock, time, goal }: ClockAnswer): Buffer {
  return crcFrame(FrameKind.clockAnswer, ANSWER_BYTES, (writer) => {
    for (const each of [askedAt, clock, time, goal]) writer.number(each);
  });
}

/** Decodes a frame body, or says what is wrong. */
export function decodeClockQuestion(body: Buffer): number | string {
  const reader = openCrcFrame('question for the clock', body, QUESTION_BYTES);
  if (typeof reader === 'string') return reader;
  const askedAt = reader.number();
  return reader.ok && askedAt >= 0 ? askedAt : 'question for the clock with a time out of range';
}

export function decodeClockAnswer(body: Buffer): ClockAnswer | string {
  const reader = openCrcFrame('clock', body, ANSWER_BYTES);
  if (typeof reader === 'string') return reader;
  const askedAt = reader.number();
  const clock = reader.number();
  const answer = { askedAt, clock, time: reader.number(), goal: reader.number() };
  return reader.ok && askedAt >= 0 && clock >= 0 ? answer : 'clock with a time out of range';
}
