// Encodes a message for DATA (RFC 5321, 4.5.2): doubles the dot at the start of a line, and turns a
// bare CR or LF into CR LF, so that no server can take part of the text for its terminator.

import { findBareLineEnd } from '../../message/line-ends.js';

const LF = 10;
const CR = 13;
const DOT = 46;
const LINE_WITH_DOT = Buffer.from('\n.');
const ONE_DOT = Buffer.from('.');
const TERMINATOR = Buffer.from('.\r\n');
const LINE_END_AND_TERMINATOR = Buffer.from('\r\n.\r\n');

export class DotStuffer {
  /** The last byte of the input; undefined before the first. */
  #lastByte: number | undefined;

  add(chunk: Buffer): Buffer {
    const isAtStart = this.#lastByte === undefined || this.#isAfterLineEnd;
    // A CR at the end of the previous chunk was sent with its LF.
    const text = this.#lastByte === CR && chunk[0] === LF ? chunk.subarray(1) : chunk;
    this.#lastByte = chunk.at(-1) ?? this.#lastByte;
    return stuffDots(normalizeLineEnds(text), isAtStart);
  }

  end(): Buffer {
    return this.#isAfterLineEnd ? TERMINATOR : LINE_END_AND_TERMINATOR;
  }

  get #isAfterLineEnd(): boolean {
    return this.#lastByte === LF || this.#lastByte === CR;
  }
}

function normalizeLineEnds(text: Buffer): Buffer {
  if (findBareLineEnd(text) === null) return text;
  return Buffer.from(text.toString('latin1').replace(/\r(?!\n)|(?<!\r)\n/g, '\r\n'), 'latin1');
}

function stuffDots(chunk: Buffer, isAtStart: boolean): Buffer {
  // Base64, the bulk of most large messages, has no dots.
  if (!chunk.includes(DOT)) return chunk;
  const pieces: Buffer[] = isAtStart && chunk[0] === DOT ? [ONE_DOT] : [];
  let done = 0;
  for (let at = chunk.indexOf(LINE_WITH_DOT); at >= 0; at = chunk.indexOf(LINE_WITH_DOT, at + 1)) {
    pieces.push(chunk.subarray(done, at + 1), ONE_DOT);
    done = at + 1;
  }
  return pieces.length === 0 ? chunk : Buffer.concat([...pieces, chunk.subarray(done)]);
}
