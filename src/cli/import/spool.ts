// Buffers the replication stream on disk. During the initial copy the stream may exceed memory, and
// a primary disconnects replicas that stop reading.

import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { CliError } from '../frame/errors.js';

const READ_BYTES = 512 * 1024;
/** Above this size, the file is truncated once it has been read completely. */
const TRUNCATE_BYTES = 8 * 2 ** 20;

/** The error for a temporary file that could not be written. */
export function tempFileError(path: string, { message }: Error): CliError {
  return new CliError(`no room for the copy in ${dirname(path)} (${message}): set TMPDIR`);
}

export class Spool {
  readonly #path: string;
  readonly #file: FileHandle;
  #writeOffset = 0;
  #readOffset = 0;
  #wakeReader: () => void = () => {};
  #failure: unknown = null;

  private constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  static async create(path: string): Promise<Spool> {
    return new Spool(path, await open(path, 'w+', 0o600));
  }

  get hasUnread(): boolean {
    return this.#readOffset < this.#writeOffset;
  }

  /** Calls must not overlap. */
  async write(chunk: Buffer): Promise<void> {
    // Truncate here instead of in read(), where it could race with a pending write.
    if (this.#readOffset === this.#writeOffset && this.#writeOffset > TRUNCATE_BYTES) {
      this.#readOffset = 0;
      this.#writeOffset = 0;
      await this.#file.truncate(0);
    }
    for (let at = 0; at < chunk.length;) {
      const rest = [at, chunk.length - at, this.#writeOffset + at] as const;
      const { bytesWritten } = await this.#file.write(chunk, ...rest).catch((error: Error) => {
        throw tempFileError(this.#path, error);
      });
      at += bytesWritten;
    }
    this.#writeOffset += chunk.length;
    this.#wakeReader();
  }

  /** Makes read() reject once the buffered data is consumed. */
  fail(failure: unknown): void {
    this.#failure = failure;
    this.#wakeReader();
  }

  /** Waits up to `limitMs` for data. Returns an empty buffer on timeout. */
  async read(limitMs: number): Promise<Buffer> {
    if (this.#readOffset === this.#writeOffset && this.#failure === null)
      await this.#waitForData(limitMs);
    const length = Math.min(READ_BYTES, this.#writeOffset - this.#readOffset);
    if (length === 0 && this.#failure !== null) throw this.#failure;
    const { buffer, bytesRead } = await this.#file.read(
      Buffer.allocUnsafe(length),
      0,
      length,
      this.#readOffset,
    );
    this.#readOffset += bytesRead;
    return buffer.subarray(0, bytesRead);
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  #waitForData(limitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, limitMs);
      this.#wakeReader = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
