// Spools the current message for replay on another node. Small messages stay in memory. Larger ones
// go to an unlinked temporary file, so a crash leaves nothing behind.

import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemEntropy } from '../../platform/crypto/entropy.js';

const IN_MEMORY_BYTES_MAX = 64 * 1024;
const CHUNKS_MAX = 64;
const READ_CHUNK_BYTES = 64 * 1024;

export class MessageSpool {
  #chunks: Buffer[] = [];
  #size = 0;
  /** A promise, so that discard() also closes a file that is still being opened. */
  #file: Promise<FileHandle> | null = null;

  /** Rejects with the system error if the spool file cannot be written. */
  async add(bytes: Buffer): Promise<void> {
    this.#chunks.push(bytes);
    this.#size += bytes.length;
    // Merge tiny chunks, whose per-buffer overhead would otherwise dominate.
    if (this.#chunks.length > CHUNKS_MAX) this.#chunks = [Buffer.concat(this.#chunks)];
    if (this.#size <= IN_MEMORY_BYTES_MAX) return;
    this.#file ??= openUnlinked();
    const all = Buffer.concat(this.#chunks);
    this.#chunks = [];
    const file = await this.#file;
    await file.writeFile(all);
  }

  async *read(): AsyncGenerator<Buffer> {
    if (this.#file === null) {
      yield* this.#chunks;
      return;
    }
    const file = await this.#file;
    for (let at = 0; at < this.#size;) {
      const buffer = Buffer.allocUnsafe(READ_CHUNK_BYTES);
      const { bytesRead } = await file.read(buffer, 0, READ_CHUNK_BYTES, at);
      if (bytesRead === 0) throw new Error('the spool file of the message is truncated');
      yield buffer.subarray(0, bytesRead);
      at += bytesRead;
    }
  }

  /** Never rejects: add() has reported a failed open, and the contents are no longer needed. */
  async discard(): Promise<void> {
    this.#chunks = [];
    const opening = this.#file;
    this.#file = null;
    await opening?.then((file) => file.close()).catch(() => {});
  }
}

async function openUnlinked(): Promise<FileHandle> {
  const name = join(tmpdir(), `helios-proxy-${systemEntropy.uuid()}`);
  await using onFailure = new AsyncDisposableStack();
  const file = onFailure.use(await open(name, 'wx+', 0o600));
  await unlink(name);
  onFailure.move();
  return file;
}
