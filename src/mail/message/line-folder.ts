// Folds lines that exceed SMTP's length limit (RFC 5321, 4.5.3.1.6). Like Postfix, it inserts CR LF
// and a space. Header lines are folded at existing white space, which keeps their meaning.

const LINE_BYTES_MAX = 998;
const TAB = 9;
const LF = 10;
const CR = 13;
const SPACE = 32;
const CRLF = Buffer.from('\r\n');
const CRLF_SPACE = Buffer.from('\r\n ');

/** Expects CR LF line endings. */
export class LineFolder {
  #lineBytes = 0;
  #inHeader = true;

  add(chunk: Buffer): Buffer {
    const parts: Buffer[] = [];
    let done = 0;
    for (let from = 0; from < chunk.length;) {
      if (!this.#inHeader && this.#lineBytes === 0) from = skipShortLines(chunk, from);
      const lf = chunk.indexOf(LF, from);
      const next = lf < 0 ? chunk.length : lf + 1;
      const last = lf < 0 ? next : lf;
      const end = last > from && chunk[last - 1] === CR ? last - 1 : last;
      while (this.#lineBytes + end - from > LINE_BYTES_MAX) {
        const limit = from + LINE_BYTES_MAX - this.#lineBytes;
        const gap = this.#inHeader ? lastWhitespaceStart(chunk, from, limit) : -1;
        from = gap < 0 ? characterStart(chunk, from, limit) : gap;
        parts.push(chunk.subarray(done, from), gap < 0 ? CRLF_SPACE : CRLF);
        this.#lineBytes = gap < 0 ? 1 : 0;
        done = from;
      }
      this.#lineBytes += end - from;
      if (lf >= 0) {
        if (this.#lineBytes === 0) this.#inHeader = false;
        this.#lineBytes = 0;
      }
      from = next;
    }
    return done === 0 && parts.length === 0
      ? chunk
      : Buffer.concat([...parts, chunk.subarray(done)]);
  }
}

/** From the start of a line, finds the first line that is incomplete or may be too long. */
function skipShortLines(bytes: Buffer, start: number): number {
  for (let from = start; ;) {
    const lf = bytes.lastIndexOf(LF, from + LINE_BYTES_MAX);
    if (lf < from) return from;
    from = lf + 1;
  }
}

/** Where white space begins after `from` and up to `limit`; -1 if there is none. */
function lastWhitespaceStart(bytes: Buffer, from: number, limit: number): number {
  for (let at = limit; at > from; at -= 1) {
    const isGap = (byte: number | undefined): boolean => byte === SPACE || byte === TAB;
    if (isGap(bytes[at]) && !isGap(bytes[at - 1])) return at;
  }
  return -1;
}

/** Moves `limit` back to a UTF-8 character boundary. */
export function characterStart(bytes: Buffer, from: number, limit: number): number {
  for (let at = limit; at > from && at > limit - 4; at -= 1) {
    if ((bytes[at]! & 0xc0) !== 0x80) return at;
  }
  return limit;
}
