// The part of a Connection that a wrapper passes through unchanged.

import type { Connection } from '../../../platform/network/net.js';

export abstract class ConnectionWrapper {
  readonly remote: string;
  readonly local: string;
  protected readonly inner: Connection;

  constructor(inner: Connection) {
    this.remote = inner.remote;
    this.local = inner.local;
    this.inner = inner;
  }

  get pendingBytes(): number {
    return this.inner.pendingBytes;
  }

  get unsentBytes(): number {
    return this.inner.unsentBytes ?? this.inner.pendingBytes;
  }

  async unacknowledgedBytes(): Promise<number | null> {
    return (await this.inner.unacknowledgedBytes?.()) ?? null;
  }

  get isBroken(): boolean {
    return this.inner.isBroken === true;
  }

  pause(): void {
    this.inner.pause();
  }

  resume(): void {
    this.inner.resume();
  }

  end(): void {
    this.inner.end();
  }

  destroy(): void {
    this.inner.destroy();
  }
}
