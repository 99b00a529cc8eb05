// TLS between simulated shards. Nothing is encrypted: in the handshake, the dialer sends the hash
// of its key, and the acceptor returns the hash if it has that key.

import { sha256 } from '../../../src/platform/crypto/checksum.js';
import type { Connection } from '../../../src/platform/network/net.js';
import { ConnectionWrapper } from '../../../src/store/platform/connections/connection-wrapper.js';
import type { PskTls } from '../../../src/store/platform/connections/psk-tls.js';

const HASH_LENGTH = 64;

export const simulatedPskTls: PskTls = {
  keyOf: async (password, salt) => `${salt} ${password}`,
  connect(inner, key, opened) {
    inner.write(sha256(key));
    return new SimulatedTls(inner, [key], opened);
  },
  accept: (inner, keys) => new SimulatedTls(inner, keys, (hash) => inner.write(hash)),
};

class SimulatedTls extends ConnectionWrapper implements Connection {
  binding = '';
  #onData: (chunk: Buffer) => void = () => {};

  constructor(inner: Connection, keys: readonly string[], onHandshake: (hash: string) => void) {
    super(inner);
    let hash = '';
    inner.onData((chunk) => {
      if (this.binding !== '') return this.#onData(chunk);
      hash += chunk.latin1Slice();
      if (hash.length < HASH_LENGTH) return;
      if (!keys.some((key) => sha256(key) === hash)) return inner.destroy();
      this.binding = hash;
      onHandshake(hash);
    });
  }

  write(data: string | Uint8Array): boolean {
    return this.inner.write(data);
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    return this.inner.writev(buffers);
  }

  onData(run: (chunk: Buffer) => void): void {
    this.#onData = run;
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
