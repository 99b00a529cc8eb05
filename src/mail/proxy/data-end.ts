// Finds the DATA terminator. Only CR LF ends a line, as on the nodes: any disagreement would allow
// SMTP smuggling.

const END = Buffer.from('\r\n.\r\n');

export class DataEnd {
  /** The tail of the previous chunk. Initially CR LF, since a message starts on a new line. */
  #before = END.subarray(0, 2);

  /** The offset just past the terminator, or -1 if the message continues. */
  find(chunk: Buffer): number {
    const head = Buffer.concat([this.#before, chunk.subarray(0, END.length - 1)]);
    const early = head.indexOf(END);
    if (early >= 0) return early + END.length - this.#before.length;
    const at = chunk.indexOf(END);
    if (at >= 0) return at + END.length;
    const last = chunk.length < END.length ? head : chunk;
    this.#before = Buffer.from(last.subarray(-(END.length - 1)));
    return -1;
  }
}
