// Handles bare CR and LF (RFC 5321, 2.3.8; RFC 5322, 2.3), which enable SMTP smuggling. As in
// Postfix, they are normalized for trusted clients and rejected from all others.

import { SmtpReply } from '../smtp-reply.js';
import { wellFormedPrefix } from './line-end-scan.js';

const LF = 10;
const CR = 13;
const EMPTY: Buffer = Buffer.alloc(0);

export class LineEndNormalizer {
  readonly #isStrict: boolean;
  /** A CR whose LF may be in the next chunk. */
  #trailingCr = EMPTY;

  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  /** Throws SmtpReply for a NUL byte or, in strict mode, a bare CR or LF. */
  add(chunk: Buffer): Buffer {
    if (chunk.includes(0)) throw new SmtpReply(550, '5.6.0 The message has a NUL byte');
    const bytes = this.#trailingCr.length === 0 ? chunk : Buffer.concat([this.#trailingCr, chunk]);
    const end = bytes.length - (bytes.at(-1) === CR ? 1 : 0);
    this.#trailingCr = bytes.subarray(end);
    return this.#normalizeOrReject(bytes.subarray(0, end));
  }

  end(): Buffer {
    return this.#normalizeOrReject(this.#trailingCr);
  }

  #normalizeOrReject(bytes: Buffer): Buffer {
    const wrong = findBareLineEnd(bytes);
    if (wrong === null) return bytes;
    if (this.#isStrict) throw new SmtpReply(550, `5.5.2 The message has ${wrong}`);
    const text = bytes.toString('latin1');
    return Buffer.from(
      text.replace(/\r\n|\r|\n/g, (end) => (end === '\r' ? ' ' : '\r\n')),
      'latin1',
    );
  }
}

/** Describes the first CR or LF that is not part of a CR LF; null if there is none. */
export function findBareLineEnd(bytes: Buffer): string | null {
  const { length } = bytes;
  const words = new DataView(bytes.buffer, bytes.byteOffset, length);
  for (let at = wellFormedPrefix(bytes); at < length;) {
    // Skipping eight bytes at a time is several times faster than calling indexOf() for each line.
    for (; at + 8 <= length; at += 8) {
      const found = lowBytesIn(words.getInt32(at, true)) | lowBytesIn(words.getInt32(at + 4, true));
      if (found !== 0) break;
    }
    while (at < length && bytes[at]! > CR) at += 1;
    if (at === length) break;
    if (bytes[at] === LF) return 'LF without CR before it';
    if (bytes[at] !== CR) at += 1;
    else if (bytes[at + 1] === LF) at += 2;
    else return 'CR without LF after it';
  }
  return null;
}

/** Nonzero if any of the four bytes is at most CR (13): subtracting 14 then sets its top bit. */
function lowBytesIn(word: number): number {
  return (word - 0x0e0e0e0e) & ~word & 0x80808080;
}
