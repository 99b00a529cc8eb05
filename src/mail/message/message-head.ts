// The header fields that this node adds to a message (RFC 5321 section 4.4, RFC 6409 section 8),
// and those that it removes.

import { asciiDomain, isAscii } from '../address/domains.js';
import type { ReceivedMessage } from './envelope.js';

export const QUEUE_ID_HEADER = 'X-Helios-Queue-Id';
/** The fields with a client's idempotency key, in lower case. The first takes precedence. */
export const KEY_FIELDS = ['x-helios-idempotency-key', 'resend-idempotency-key'] as const;

/** Fields stripped from submitted mail: they are private, or are added at final delivery. */
export const STRIPPED_ON_SUBMISSION: ReadonlySet<string> = new Set([
  'bcc',
  'resent-bcc',
  'return-path',
  'content-length',
  ...KEY_FIELDS,
]);

/** The header of a message that begins with `first`, without the line break at its end. */
export function headerOf(first: Buffer): Buffer {
  const end = /\r?\n\r?\n/.exec(first.toString('latin1'));
  return end === null ? first : first.subarray(0, end.index);
}

/** Builds the Received and queue id fields. `clientName` is empty without reverse DNS. */
export function buildHead(
  id: string,
  facts: ReceivedMessage,
  options: { hostname: string; protocol: string; clientName: string; hidesClient?: boolean },
): Buffer {
  const helo = facts.helo.replace(/[^\x21-\x7e]/g, '?') || 'unknown';
  const literal = facts.clientIp.includes(':') ? `IPv6:${facts.clientIp}` : facts.clientIp;
  // SMTPUTF8 has its own protocol names (RFC 6531).
  const protocol = facts.envelope.smtpUtf8
    ? options.protocol.replace(/^E?/, 'UTF8')
    : options.protocol;
  const client = `from ${helo} (${options.clientName || 'unknown'} [${literal}])\r\n\t`;
  const lines = [
    `Received: ${options.hidesClient ? '' : client}by ${options.hostname} (Helios, node ${facts.node}) with ${protocol} id ${id};`,
    `\t${formatDate(facts.receivedAt)}`,
    `${QUEUE_ID_HEADER}: ${id}`,
  ];
  return Buffer.from(`${lines.join('\r\n')}\r\n`, 'latin1');
}

/** Builds any From, Date and Message-ID fields that a submitted message lacks. */
export function missingFields(
  id: string,
  { envelope, receivedAt }: Pick<ReceivedMessage, 'envelope' | 'receivedAt'>,
  { names }: { readonly names: ReadonlySet<string> },
  hostname: string,
): string {
  const from = asciiDomain(envelope.from);
  const isWritable = from !== '' && (envelope.smtpUtf8 || isAscii(from));
  return [
    ...(names.has('from') || !isWritable ? [] : [`From: <${from}>\r\n`]),
    ...(names.has('date') ? [] : [`Date: ${formatDate(receivedAt)}\r\n`]),
    ...(names.has('message-id') ? [] : [`Message-ID: <${id}@${hostname}>\r\n`]),
  ].join('');
}

/** An RFC 5322 date in UTC. */
export function formatDate(ms: number): string {
  return new Date(ms).toUTCString().replace('GMT', '+0000');
}
