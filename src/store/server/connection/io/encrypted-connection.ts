// A client connection that another shard has switched to encryption with GROUPS ENCRYPT.

import type { LinkCipher } from '../../../../platform/link-cipher.js';
import type { Connection } from '../../../../platform/net.js';

export class EncryptedConnection implements Connection {
  readonly remote: string;
  readonly local: string;
  readonly binding: string;
  readonly #inner: Connection;
  readonly #cipher: LinkCipher;

  constructor(inner: Connection, cipher: LinkCipher) {
    this.remote = inner.remote;
    this.local = inner.local;
    this.binding = cipher.binding;
    this.#inner = inner;
    this.#cipher = cipher;
  }

  get pendingBytes(): number {
    return this.#inner.pendingBytes;
  }

  get unsentBytes(): number {
    return this.#inner.unsentBytes ?? this.#inner.pendingBytes;
  }

  get isBroken(): boolean {
    return this.#inner.isBroken === true;
  }

  write(data: string | Uint8Array): boolean {
    const plain = typeof data === 'string' ? Buffer.from(data, 'latin1') : data;
    return this.#inner.write(this.#cipher.encrypt(plain));
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    return this.write(Buffer.concat(buffers));
  }

  onData(run: (chunk: Buffer) => void): void {
    this.#inner.onData((chunk) => {
      const plain = this.#cipher.decrypt(chunk);
      if (plain === null) this.destroy();
      else if (plain.length > 0) run(plain);
    });
  }

  onClose(run: (error: Error | null) => void): void {
    this.#inner.onClose(run);
  }

  onDrain(run: () => void): void {
    this.#inner.onDrain(run);
  }

  onEnd(run: () => void): void {
    this.#inner.onEnd?.(run);
  }

  pause(): void {
    this.#inner.pause();
  }

  resume(): void {
    this.#inner.resume();
  }

  end(): void {
    this.#inner.end();
  }

  destroy(): void {
    this.#inner.destroy();
  }
}
