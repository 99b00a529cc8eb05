// Stands in for a node's smtp-server adapter, and connects simulated senders to its reception.

import type { NodeListener } from '../../../src/mail/node/maintenance-mode.js';
import type { Reception } from '../../../src/mail/receive/reception.js';
import { pause } from '../../../src/platform/time/deadline.js';
import { type DirectClientOptions, DirectSmtpClient } from '../../harness/direct-smtp.js';
import type { SimProcess } from '../runtime/process.js';

const DRAIN_POLL_MS = 25;

export class SimListener implements NodeListener {
  readonly port = 25;
  readonly userPorts = {};
  readonly #reception: Reception;
  readonly #process: SimProcess;
  #clients: DirectSmtpClient[] = [];
  #isListening = false;
  #requestCount = 0;

  constructor(reception: Reception, process: SimProcess) {
    this.#reception = reception;
    this.#process = process;
  }

  get active(): number {
    this.#clients = this.#clients.filter(({ session }) => !session.isClosed);
    return this.#clients.length + this.#requestCount;
  }

  async listen(): Promise<void> {
    this.#isListening = true;
    this.#reception.draining = false;
  }

  renew(): void {}

  /** Null if the port is closed. */
  accept(options: DirectClientOptions): DirectSmtpClient | null {
    if (!this.#isListening) return null;
    const client = new DirectSmtpClient(this.#reception, options);
    this.#clients.push(client);
    return client;
  }

  /** Runs a request of the sending API, for which a drain waits. Null if the port is closed. */
  async serve<T>(answer: () => Promise<T>): Promise<T | null> {
    if (!this.#isListening) return null;
    this.#requestCount += 1;
    try {
      return await answer();
    } finally {
      this.#requestCount -= 1;
    }
  }

  async stop(drainMs: number): Promise<void> {
    const deadline = this.#process.monotonic() + drainMs;
    this.#isListening = false;
    this.#reception.draining = true;
    while (this.active > 0) {
      await pause(this.#process, DRAIN_POLL_MS);
      const isLate = this.#process.monotonic() >= deadline;
      for (const client of this.#clients) {
        if (isLate || client.session.canDisconnect) client.disconnect();
      }
      if (isLate) return;
    }
  }
}
