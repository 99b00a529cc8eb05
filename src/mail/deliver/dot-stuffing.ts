// The dots in front of lines that begin with one (RFC 5321, 4.5.2), for text that already has whole
// ends of lines. nodemailer looks at each byte, which takes most of the time of a large message; it
// still does for other text.

import type { Transform } from 'node:stream';
import { strayIn } from '../message/line-ends.js';

const LF = 10;
const CR = 13;
const DOT = 46;
const LINE_WITH_DOT = Buffer.from('\n.');
const ONE_DOT = Buffer.from('.');

/** The stream that nodemailer sends a message through. */
export interface DotStream extends Transform {
  inByteCount: number;
  outByteCount: number;
  /** False before the first one. */
  lastByte: number | false;
}

export function hasten(stream: DotStream): void {
  const general = stream._transform;
  stream._transform = (chunk: Buffer, encoding, done): void => {
    const { lastByte } = stream;
    const isWhole = lastByte !== CR && chunk.at(-1) !== CR && strayIn(chunk) === null;
    if (!isWhole || chunk.length === 0) {
      general.call(stream, chunk, encoding, done);
      return;
    }
    const text = stuffed(chunk, lastByte === false || lastByte === LF);
    stream.inByteCount += chunk.length;
    stream.outByteCount += text.length;
    stream.lastByte = chunk.at(-1)!;
    done(null, text);
  };
}

function stuffed(chunk: Buffer, isAtStart: boolean): Buffer {
  const pieces: Buffer[] = isAtStart && chunk[0] === DOT ? [ONE_DOT] : [];
  let done = 0;
  for (let at = chunk.indexOf(LINE_WITH_DOT); at >= 0; at = chunk.indexOf(LINE_WITH_DOT, at + 1)) {
    pieces.push(chunk.subarray(done, at + 1), ONE_DOT);
    done = at + 1;
  }
  return pieces.length === 0 ? chunk : Buffer.concat([...pieces, chunk.subarray(done)]);
}
