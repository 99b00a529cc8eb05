// A simulated TCP connection from a mail node to a receiver.

import { Duplex } from 'node:stream';
import type { DialedSocket } from '../../../src/mail/platform/dial.js';
import type { Timer } from '../../../src/platform/time/clock.js';
import type { SimProcess } from '../runtime/process.js';

/** The receiver's side. Texts are latin1. */
export interface SocketPeer {
  onData(text: string): void;
  /** The node has closed the connection, or has died. */
  onClose(): void;
}

export class SimSocket extends Duplex implements DialedSocket {
  connecting = true;
  readonly #process: SimProcess;
  /** A constant delay keeps the segments in order. */
  readonly #latencyMs: number;
  #peer: SocketPeer | null = null;
  #idleMs = 0;
  #idleTimer: Timer | null = null;

  constructor(process: SimProcess, latencyMs: number) {
    super({ allowHalfOpen: false });
    this.#process = process;
    this.#latencyMs = latencyMs;
    process.onCrash.add(this.#closePeer);
  }

  /** The receiver learns of it only after the latency. */
  get isClosedByNode(): boolean {
    return !this.#process.onCrash.has(this.#closePeer);
  }

  accept(peer: SocketPeer): void {
    this.#peer = peer;
    this.#toNode(() => {
      this.connecting = false;
      this.emit('connect');
    });
  }

  send(text: string): void {
    this.#toNode(() => this.push(Buffer.from(text, 'latin1')));
  }

  hangUp(): void {
    this.#toNode(() => this.push(null));
  }

  fail(code: string, message: string): void {
    this.#toNode(() => this.destroy(Object.assign(new Error(message), { code })));
  }

  setTimeout(ms: number): void {
    this.#idleMs = ms;
    this.#noteActivity();
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    const text = chunk.toString('latin1');
    this.#process.loop.after(this.#latencyMs, () => this.#peer?.onData(text));
    this.#noteActivity();
    done();
  }

  override _final(done: () => void): void {
    this.#closePeer();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.setTimeout(0);
    this.#closePeer();
    done(error);
  }

  readonly #closePeer = (): void => {
    if (!this.#process.onCrash.delete(this.#closePeer)) return;
    this.#process.loop.after(this.#latencyMs, () => this.#peer?.onClose());
  };

  #toNode(arrive: () => void): void {
    this.#process.receive(this.#latencyMs, () => {
      if (this.destroyed) return;
      this.#noteActivity();
      arrive();
    });
  }

  #noteActivity(): void {
    this.#idleTimer?.cancel();
    this.#idleTimer =
      this.#idleMs === 0 ? null : this.#process.after(this.#idleMs, () => this.emit('timeout'));
  }
}
