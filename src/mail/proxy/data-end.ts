// Finds the DATA terminator. Only CR LF ends a line, as on the nodes: any disagreement would allow
// SMTP smuggling.

const TERMINATOR = Buffer.from('\r\n.\r\n');

export class DataEndScanner {
  /** The tail of the previous chunk. Initially CR LF, since a message starts on a new line. */
  #previousTail = TERMINATOR.subarray(0, 2);

  /** The offset just past the terminator, or -1 if the message continues. */
  find(chunk: Buffer): number {
    const head = Buffer.concat([this.#previousTail, chunk.subarray(0, TERMINATOR.length - 1)]);
    const early = head.indexOf(TERMINATOR);
    if (early >= 0) return early + TERMINATOR.length - this.#previousTail.length;
    const at = chunk.indexOf(TERMINATOR);
    if (at >= 0) return at + TERMINATOR.length;
    const last = chunk.length < TERMINATOR.length ? head : chunk;
    this.#previousTail = Buffer.from(last.subarray(-(TERMINATOR.length - 1)));
    return -1;
  }
}
