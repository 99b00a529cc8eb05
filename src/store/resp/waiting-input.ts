// Queues input behind commands that cannot run yet. Chunks are copied into growing blocks, so that
// many small chunks add little memory overhead.

/** malloc returns freed blocks of at least this size to the OS; see bin/node-with-heap. */
const BLOCK_BYTES = 128 * 1024;

export class WaitingInput {
  readonly #blocks: Buffer[] = [];
  #lastBlockBytes = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(input: Buffer): void {
    const last = this.#blocks.at(-1);
    const copied = last === undefined ? 0 : input.copy(last, this.#lastBlockBytes);
    this.#lastBlockBytes += copied;
    const rest = input.length - copied;
    if (rest > 0) {
      const block = Buffer.allocUnsafeSlow(Math.max(rest, Math.min(BLOCK_BYTES, this.#bytes)));
      this.#lastBlockBytes = input.copy(block, 0, copied);
      this.#blocks.push(block);
    }
    this.#bytes += input.length;
  }

  /** Removes and returns the oldest block. The queue must not be empty. */
  take(): Buffer {
    const block = this.#blocks.shift()!;
    const bytes = this.#blocks.length === 0 ? block.subarray(0, this.#lastBlockBytes) : block;
    this.#bytes -= bytes.length;
    return bytes;
  }
}
