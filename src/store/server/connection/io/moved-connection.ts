// A connection that can be handed from the loading server to the real server. Newly registered
// handlers replace the earlier ones.

import type { Connection } from '../../../../platform/network/net.js';
import { ConnectionWrapper } from '../../../platform/connections/connection-wrapper.js';

export class MovedConnection extends ConnectionWrapper implements Connection {
  #onData: (chunk: Buffer) => void = () => {};
  #onClose: (error: Error | null) => void = () => {};
  #onDrain: () => void = () => {};
  #onEnd: () => void = () => {};
  #ended = false;

  constructor(inner: Connection) {
    super(inner);
    inner.onData((chunk) => this.#onData(chunk));
    inner.onClose((error) => this.#onClose(error));
    inner.onDrain(() => this.#onDrain());
    inner.onEnd?.(() => {
      this.#ended = true;
      this.#onEnd();
    });
  }

  write(data: string | Uint8Array): boolean {
    return this.inner.write(data);
  }

  get canTryWrite(): boolean {
    return this.inner.canTryWrite === true;
  }

  tryWrite(bytes: Buffer, length: number): number {
    return this.inner.tryWrite?.(bytes, length) ?? 0;
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    return this.inner.writev(buffers);
  }

  onData(run: (chunk: Buffer) => void): void {
    this.#onData = run;
  }

  onClose(run: (error: Error | null) => void): void {
    this.#onClose = run;
  }

  onDrain(run: () => void): void {
    this.#onDrain = run;
  }

  onEnd(run: () => void): void {
    this.#onEnd = run;
  }

  /** Replays unprocessed input to the current handler. */
  deliver(bytes: Buffer): void {
    this.resume();
    if (bytes.length > 0) this.#onData(bytes);
    if (this.#ended) this.#onEnd();
  }
}
