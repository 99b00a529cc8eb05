// A message's SMTP envelope, and where and when the message was received.

import type { DsnRequest } from './dsn.js';

export interface Envelope {
  readonly from: string;
  readonly to: readonly string[];
  readonly eightBit: boolean;
  readonly smtpUtf8: boolean;
  readonly dsn?: DsnRequest;
  /** The addresses that the client gave, for each recipient that an alias or a redirect added. */
  readonly originals?: readonly (readonly [to: string, given: readonly string[]])[];
}

/** Undefined unless the recipient replaces other addresses. */
export function originalsOf(
  { originals }: Envelope,
  recipient: string,
): readonly string[] | undefined {
  return originals?.find(([to]) => to === recipient)?.[1];
}

export interface ReceivedMessage {
  readonly envelope: Envelope;
  readonly sizeBytes: number;
  readonly receivedAt: number;
  readonly node: string;
  readonly clientIp: string;
  readonly helo: string;
  readonly user: string;
  /** Without angle brackets. Absent in mail that early releases stored. */
  readonly messageId?: string;
  /** Only with history.subjects. */
  readonly subject?: string;
  /** From the sending API, by name. They have only letters, digits, `_` and `-`. */
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** The suppressed recipients that are not in the envelope, each with the reason. Never stored. */
  readonly skipped?: ReadonlyMap<string, string> | undefined;
}
