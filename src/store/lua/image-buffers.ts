// Reuses the memory of discarded VM images. A client that sends ever-new scripts discards one image
// per command, and the garbage collector would let more than 100 MB of them pile up.

const SIZE_STEP = 4096;
const SPARE_BUFFERS_MAX = 16;
const SPARE_BYTES_MAX = 256 * 1024;
/** A spare buffer may be this much larger than needed. */
const OVERSIZE_MAX = 1.25;

export class ImageBuffers {
  /** Oldest first. */
  readonly #spares: ArrayBufferLike[] = [];

  /** Returns at least `bytes` bytes with arbitrary contents. */
  take(bytes: number): ArrayBufferLike {
    const at = this.#spares.findIndex(
      ({ byteLength }) => byteLength >= bytes && byteLength <= OVERSIZE_MAX * bytes,
    );
    if (at >= 0) return this.#spares.splice(at, 1)[0]!;
    return new ArrayBuffer(Math.ceil(bytes / SIZE_STEP) * SIZE_STEP);
  }

  recycle(buffer: ArrayBufferLike): void {
    if (buffer.byteLength > SPARE_BYTES_MAX) return;
    if (this.#spares.push(buffer) > SPARE_BUFFERS_MAX) this.#spares.shift();
  }
}
