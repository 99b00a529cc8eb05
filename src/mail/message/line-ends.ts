// The ends of lines (RFC 5321, 2.3.8; RFC 5322, 2.3). Servers differ in what they take for one, so
// that one message with a CR or LF by itself may be two messages for the next server. Scripts send
// such lines, and theirs are mended as in Postfix; those of strangers are refused.

import { SmtpReply } from '../smtp-reply.js';

const LF = 10;
const CR = 13;
const NOTHING: Buffer = Buffer.alloc(0);

export class LineEnds {
  readonly #isStrict: boolean;
  /** A CR whose LF may be in the next chunk. */
  #rest = NOTHING;

  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  /** Throws an SmtpReply for what no message may have. */
  add(chunk: Buffer): Buffer {
    if (chunk.includes(0)) throw new SmtpReply(550, '5.6.0 The message has a NUL byte');
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    const end = bytes.length - (bytes.at(-1) === CR ? 1 : 0);
    this.#rest = bytes.subarray(end);
    return this.#check(bytes.subarray(0, end));
  }

  end(): Buffer {
    return this.#check(this.#rest);
  }

  #check(bytes: Buffer): Buffer {
    const wrong = strayIn(bytes);
    if (wrong === null) return bytes;
    if (this.#isStrict) throw new SmtpReply(550, `5.5.2 The message has ${wrong}`);
    const text = bytes.toString('latin1');
    return Buffer.from(
      text.replace(/\r\n|\r|\n/g, (end) => (end === '\r' ? ' ' : '\r\n')),
      'latin1',
    );
  }
}

/** What is there beside whole ends of lines. */
export function strayIn(bytes: Buffer): string | null {
  let lines = 0;
  for (let cr = bytes.indexOf(CR); cr >= 0; cr = bytes.indexOf(CR, cr + 2)) {
    if (bytes[cr + 1] !== LF) return 'CR without LF after it';
    lines += 1;
  }
  for (let lf = bytes.indexOf(LF); lf >= 0; lf = bytes.indexOf(LF, lf + 1)) lines -= 1;
  return lines === 0 ? null : 'LF without CR before it';
}
