// Finds the end of a message, a line with a single dot. Only CR LF ends a line, as at the nodes:
// whoever takes other bytes for a line end sees commands in a message, or a message in commands.

const END = Buffer.from('\r\n.\r\n');

export class DataEnd {
  /** The last bytes before the next chunk. The message begins at a new line. */
  #before = END.subarray(0, 2);

  /** Where the message ends in the chunk, after the last byte of the end; -1 if it goes on. */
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
