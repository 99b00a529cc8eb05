// What a session knows about its client's connection. adapter/ implements this over smtp-server,
// and the simulator implements it without a socket.

import type { SMTPServerEnvelope } from 'smtp-server';
import type { Purpose } from '../settings/ports.js';

/**
 * The link parses commands, enforces their order and keeps the envelope. A program with its own
 * server can change any of these values between two commands, so a session never caches them.
 */
export interface ClientLink {
  /** Unique among the sessions of all nodes. */
  readonly id: string;
  /** The purpose of the node's port. */
  readonly purpose: Purpose;
  readonly address: string;
  readonly port: number;
  /** The client's forward-confirmed name; empty if it has none. */
  readonly name: string;
  /** Empty before HELO or EHLO. */
  readonly helo: string;
  /** ESMTP, ESMTPS, ESMTPSA, ... (RFC 3848). */
  readonly protocol: string;
  readonly isSecure: boolean;
  /** True if a load balancer has opened the connection for itself, such as for a health check. */
  readonly isBalancers: boolean;
  /** Empty without a login. The link sets it after AUTH, and the session after a failover. */
  user: string;
  /**
   * The link adds the sender and each recipient once the session has accepted them. It replaces the
   * object whenever the transaction is reset.
   */
  readonly envelope: SMTPServerEnvelope;
  /** One more than the number of DATA commands that this connection has completed. */
  readonly transactionNumber: number;
  /** A suppressed recipient is accepted and left out, because the client cannot be told. */
  readonly skipsSuppressed?: boolean;
  /** All recipients of the message, if any refusal stops it for all of them. */
  readonly allRecipients?: readonly string[];
  /** The client's labels for the events of its message. */
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** The addresses of the RCPT commands that have arrived directly behind the current command. */
  pipelinedRecipients(): Iterable<string>;
}

/** Empty for the null sender, and before MAIL. */
export function senderOf({ mailFrom }: SMTPServerEnvelope): string {
  return mailFrom === false ? '' : mailFrom.address;
}

/** False if the address was invalid UTF-8, which the link has decoded lossily. */
export function isText(address: string): boolean {
  return !address.includes('\ufffd');
}
