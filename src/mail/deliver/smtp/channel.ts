// Carries the deliveries of one slot over at most one connection at a time. The connection stays
// open between messages, which saves a greeting, a TLS handshake and a login.

import type { MxHost } from '../dns/mx-lookup.js';
import { type Feedback, NO_FEEDBACK } from '../replies/feedback.js';
import type { SmtpClient } from './smtp-client.js';

export interface OpenConnection {
  readonly smtp: SmtpClient;
  at: MxHost;
  /** Until this monotonic time, the connection may carry further messages. */
  readonly reusableUntil: number;
  /** Only mail with the same connectionKey() may use the connection. */
  readonly key: string;
  /** Opened without TLS by next_hop.tls_fallback. Only retries may use it. */
  readonly isDowngraded: boolean;
  transactions: number;
  /** The last transaction ended before its data, so the next one has to begin with RSET. */
  needsReset: boolean;
}

export class Channel {
  connection: OpenConnection | null = null;
  feedback: Feedback = NO_FEEDBACK;
  /** What the reused connection failed with, if the delivery then went on over a new one. */
  reuseFailure = '';
  /** The last delivery ended without a reply to its data, so the server may have the message. */
  isInDoubt = false;
  /** The slot is lost, so the channel must not be used any more. */
  isAborted = false;
  #socketClosed = Promise.resolve();

  get isOpen(): boolean {
    return this.connection?.smtp.isUsable === true;
  }

  isOpenFor(key: string): boolean {
    return this.connection?.key === key && this.isOpen;
  }

  /** Does nothing after the final dot, when closing could cause a duplicate. */
  abort(): void {
    if (this.connection?.smtp.isUnanswered) return;
    this.isAborted = true;
    this.connection?.smtp.close();
  }

  /** Resolves once the socket is closed, and the server no longer counts it. Never rejects. */
  disconnect(): Promise<void> {
    if (this.connection !== null) this.#socketClosed = this.connection.smtp.disconnect();
    this.connection = null;
    return this.#socketClosed;
  }
}
