// A message's SMTP envelope, and where and when the message was received.

import type { DsnRequest } from './dsn.js';

export interface Envelope {
  readonly from: string;
  readonly to: readonly string[];
  readonly eightBit: boolean;
  readonly smtpUtf8: boolean;
  readonly dsn?: DsnRequest;
}

export interface ReceivedMessage {
  readonly envelope: Envelope;
  readonly sizeBytes: number;
  readonly receivedAt: number;
  readonly node: string;
  readonly clientIp: string;
  readonly helo: string;
  readonly user: string;
  /** Without angle brackets. Older versions do not record it. */
  readonly messageId?: string;
  /** Only with history.subjects. */
  readonly subject?: string;
}
