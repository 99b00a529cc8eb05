// Splits a byte stream into raw replies (latin1 strings). Supports only the RESP3 types that
// simulated clients receive.

export class ReplyReader {
  #text = '';

  /** Returns the replies completed by this chunk. */
  push(chunk: Buffer): string[] {
    this.#text += chunk.latin1Slice();
    const replies: string[] = [];
    let at = 0;
    for (;;) {
      const end = endOfReply(this.#text, at);
      if (end < 0) break;
      replies.push(this.#text.slice(at, end));
      at = end;
    }
    this.#text = this.#text.slice(at);
    return replies;
  }
}

/** Offset after the reply at `at`; -1 if it is incomplete. */
function endOfReply(text: string, at: number): number {
  const line = text.indexOf('\r\n', at);
  if (line < 0) return -1;
  const mark = text[at]!;
  if ('+-:_'.includes(mark)) return line + 2;
  const count = Number(text.slice(at + 1, line));
  if (!Number.isSafeInteger(count)) throw new Error(`not RESP: ${text.slice(at, at + 40)}`);
  if (mark === '$') {
    if (count < 0) return line + 2;
    const end = line + 2 + count + 2;
    return end > text.length ? -1 : end;
  }
  if (!'*>%'.includes(mark)) throw new Error(`not RESP: ${text.slice(at, at + 40)}`);
  let end = line + 2;
  for (let left = mark === '%' ? 2 * count : count; left > 0; left--) {
    end = endOfReply(text, end);
    if (end < 0) return -1;
  }
  return end;
}
