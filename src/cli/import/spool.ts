// Keeps what the source sends on disk until it is applied: during the first copy that may be more
// than memory holds, and a source that has to wait disconnects its replicas.

import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { CliError } from '../admin/errors.js';

const READ_BYTES = 512 * 1024;
/** From this size on the file is emptied once everything was read. */
const EMPTY_BYTES = 8 * 2 ** 20;

/** A file of the import cannot be written here. */
export function notWritten(path: string, { message }: Error): CliError {
  return new CliError(`no room for the copy in ${dirname(path)} (${message}): set TMPDIR`);
}

export class Spool {
  readonly #path: string;
  readonly #file: FileHandle;
  #written = 0;
  #read = 0;
  #wake: () => void = () => {};
  #failure: unknown = null;

  private constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  static async create(path: string): Promise<Spool> {
    return new Spool(path, await open(path, 'w+', 0o600));
  }

  get hasUnread(): boolean {
    return this.#read < this.#written;
  }

  /** Not to be called again before the last call has resolved. */
  async write(chunk: Buffer): Promise<void> {
    // Only here: a write that is under way would end up behind the new end.
    if (this.#read === this.#written && this.#written > EMPTY_BYTES) {
      this.#read = 0;
      this.#written = 0;
      await this.#file.truncate(0);
    }
    for (let at = 0; at < chunk.length; ) {
      const rest = [at, chunk.length - at, this.#written + at] as const;
      const { bytesWritten } = await this.#file.write(chunk, ...rest).catch((error: Error) => {
        throw notWritten(this.#path, error);
      });
      at += bytesWritten;
    }
    this.#written += chunk.length;
    this.#wake();
  }

  /** read() rejects from now on, once it has returned everything. */
  fail(failure: unknown): void {
    this.#failure = failure;
    this.#wake();
  }

  /** Waits up to `limitMs`; empty if nothing came. */
  async read(limitMs: number): Promise<Buffer> {
    if (this.#read === this.#written && this.#failure === null) await this.#more(limitMs);
    const length = Math.min(READ_BYTES, this.#written - this.#read);
    if (length === 0 && this.#failure !== null) throw this.#failure;
    const { buffer, bytesRead } = await this.#file.read(
      Buffer.allocUnsafe(length),
      0,
      length,
      this.#read,
    );
    this.#read += bytesRead;
    return buffer.subarray(0, bytesRead);
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  #more(limitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, limitMs);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
