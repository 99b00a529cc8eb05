// The part of a message that the client has sent until now, so that another node can get it too. A
// short one is in memory. A longer one is in a file that has no name any more, so nothing remains
// after a crash.

import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemEntropy } from '../../platform/entropy.js';

const MEMORY_BYTES = 64 * 1024;
const CHUNKS_MAX = 64;
const READ_BYTES = 64 * 1024;

export class SentData {
  #chunks: Buffer[] = [];
  #size = 0;
  #file: FileHandle | null = null;

  /** In bytes. */
  get size(): number {
    return this.#size;
  }

  /** Rejects with the system's error if there is no room for it. */
  async add(bytes: Buffer): Promise<void> {
    this.#chunks.push(bytes);
    this.#size += bytes.length;
    // Each buffer takes much more memory than a single byte.
    if (this.#chunks.length > CHUNKS_MAX) this.#chunks = [Buffer.concat(this.#chunks)];
    if (this.#size <= MEMORY_BYTES) return;
    this.#file ??= await openNameless();
    const all = Buffer.concat(this.#chunks);
    this.#chunks = [];
    await this.#file.writeFile(all);
  }

  async *read(): AsyncGenerator<Buffer> {
    if (this.#file === null) {
      yield* this.#chunks;
      return;
    }
    for (let at = 0; at < this.#size; ) {
      const buffer = Buffer.allocUnsafe(READ_BYTES);
      const { bytesRead } = await this.#file.read(buffer, 0, READ_BYTES, at);
      if (bytesRead === 0) throw new Error('the spool file of the message is truncated');
      yield buffer.subarray(0, bytesRead);
      at += bytesRead;
    }
  }

  async discard(): Promise<void> {
    this.#chunks = [];
    const file = this.#file;
    this.#file = null;
    await file?.close();
  }
}

async function openNameless(): Promise<FileHandle> {
  const name = join(tmpdir(), `helios-proxy-${systemEntropy.uuid()}`);
  const file = await open(name, 'wx+', 0o600);
  await unlink(name);
  return file;
}
