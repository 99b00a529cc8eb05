// Either end of a link after GROUPS ENCRYPT, which shards of 0.12.0 use.

import type { Connection } from '../../../platform/network/net.js';
import { ConnectionWrapper } from './connection-wrapper.js';
import type { LinkCipher } from './link-cipher.js';

export class EncryptedConnection extends ConnectionWrapper implements Connection {
  readonly binding: string;
  readonly #cipher: LinkCipher;

  constructor(inner: Connection, cipher: LinkCipher) {
    super(inner);
    this.binding = cipher.binding;
    this.#cipher = cipher;
  }

  write(data: string | Uint8Array): boolean {
    const plain = typeof data === 'string' ? Buffer.from(data, 'latin1') : data;
    return this.inner.write(this.#cipher.encrypt(plain));
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    return this.write(Buffer.concat(buffers));
  }

  onData(run: (chunk: Buffer) => void): void {
    this.inner.onData((chunk) => {
      const plain = this.#cipher.decrypt(chunk);
      if (plain === null) this.destroy();
      else if (plain.length > 0) run(plain);
    });
  }

  onClose(run: (error: Error | null) => void): void {
    this.inner.onClose(run);
  }

  onDrain(run: () => void): void {
    this.inner.onDrain(run);
  }

  onEnd(run: () => void): void {
    this.inner.onEnd?.(run);
  }
}
