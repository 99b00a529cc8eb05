// Composes a delivery status notification (RFC 3464): an explanation, a machine-readable report,
// and the original message or its header. Its null sender prevents bounce loops.

import MimeNode from 'nodemailer/lib/mime-node';
import { isAscii } from '../address/domains.js';
import { recipientDsn } from '../message/dsn.js';
import { originalsOf } from '../message/envelope.js';
import { formatDate, headerOf, QUEUE_ID_HEADER } from '../message/message-head.js';
import { type NewMessage, type QueuedMessage, rewrittenMailbox } from '../queue/queue.js';
import { causeOf } from '../reply-causes.js';
import { enhancedCode } from '../smtp-reply.js';
import type { RefusalDetails } from './replies/refusal.js';
import { isSocketPath } from './routing/next-hop-name.js';

export interface RecipientNotice extends RefusalDetails {
  /** 0 if there was no reply. */
  readonly code: number;
  /** `relayed`: accepted by a server that does not support DSN. */
  readonly action: 'failed' | 'delayed' | 'relayed';
}

export interface BounceInput {
  readonly id: string;
  readonly now: number;
  readonly hostname: string;
  readonly nodeId: string;
  readonly original: QueuedMessage;
  /** The original message, or its first part; empty if it is missing. */
  readonly firstPart: Buffer;
  readonly isWhole: boolean;
  /** Whether the catch-all sender may get the bodies of other senders' mail. */
  readonly returnsToCatchAll?: boolean;
  /** The recipients of the notification, if its address is an alias. */
  readonly targets?: readonly string[] | null;
  /** The deadline for retrying delayed recipients. */
  readonly retryUntil: number;
  /** The recipients to report on; at least one. */
  readonly notices: readonly RecipientNotice[];
}

interface ShownNotice extends RecipientNotice {
  readonly orcpt: string | undefined;
}

const NOTICE_TEXTS = {
  failed: {
    subject: 'Undelivered mail returned to sender',
    text: (host: string) => `could not be delivered to the recipients below.
The mail server ${host} will not try again for them.`,
  },
  delayed: {
    subject: 'Delayed mail, still being retried',
    text: (host: string) => `has not been delivered to the recipients below yet.
The mail server ${host} will keep trying. You do not need to send it again.`,
  },
  relayed: {
    subject: 'Mail relayed',
    text: (host: string) => `was passed on by the mail server ${host} for the
recipients below. The next server does not confirm deliveries.`,
  },
} as const;

/** Postfix's default bounce_size_limit. */
const RETURNED_BYTES_MAX = 50_000;
const PLAIN_LINES = /^(?:[\t -~]{0,998}\r\n)*$/;
const ACTIONS = ['failed', 'delayed', 'relayed'] as const;

export async function composeBounce(input: BounceInput): Promise<NewMessage> {
  const { id, now, hostname, nodeId, original, notices } = input;
  const to = rewrittenMailbox(original.facts) ?? original.facts.envelope.from;
  const main = ACTIONS.find((action) => notices.some((one) => one.action === action)) ?? 'failed';
  const report = new MimeNode('multipart/report; report-type=delivery-status', { newline: 'win' });
  report.setHeader({
    From: { name: 'Mail Delivery System', address: `MAILER-DAEMON@${hostname}` },
    To: { address: to },
    Subject: NOTICE_TEXTS[main].subject,
    Date: new Date(now),
    'Message-ID': `<${id}@${hostname}>`,
    'Auto-Submitted': 'auto-replied',
  });
  const returnsAll = main === 'failed' && returnsBody(input);
  report.createChild('text/plain').setContent(explanation(input, returnsAll));
  report.createChild('message/delivery-status').setContent(statusReport(input));
  if (returnsAll) {
    const encoding = 'Content-Transfer-Encoding: 8bit\r\n';
    const head = Buffer.from(`Content-Type: message/rfc822\r\n${encoding}\r\n`);
    report.createChild().setRaw(Buffer.concat([head, input.firstPart]));
    // A multipart that contains an 8bit part must be declared 8bit too (RFC 2045, 6.4).
    report.setHeader('Content-Transfer-Encoding', '8bit');
  } else {
    const header = Buffer.concat([headerOf(input.firstPart), Buffer.from('\r\n')]);
    const type = 'text/rfc822-headers';
    // Avoid a transfer encoding if possible: bounce processors search this part for header lines.
    if (PLAIN_LINES.test(header.toString('latin1'))) {
      const head = Buffer.from(`Content-Type: ${type}\r\n\r\n`);
      report.createChild().setRaw(Buffer.concat([head, header]));
    } else {
      report.createChild(type).setContent(header);
    }
  }
  // Prepended directly, because MimeNode would change the case of the field name.
  const trace = Buffer.from(`${QUEUE_ID_HEADER}: ${id}\r\n`);
  const body = Buffer.concat([trace, await report.build()]);
  const eightBit = body.some((byte) => byte > 127);
  const originals = input.targets
    ?.filter((target) => target !== to)
    .map((target) => [target, [to]] as const);
  const envelope = {
    from: '',
    to: input.targets ?? [to],
    eightBit,
    smtpUtf8: !isAscii(to),
    ...(originals && { originals }),
  };
  const origin = { node: nodeId, clientIp: '', helo: '', user: '' };
  const messageId = `${id}@${hostname}`;
  const facts = { envelope, sizeBytes: body.length, receivedAt: now, messageId, ...origin };
  const isKept = main === 'failed' && original.facts.isOwn;
  return { id, facts: isKept ? { ...facts, bounceOf: original.id } : facts, body };
}

/** An application often keeps no copy of its mail. Other senders may be forged, and must ask. */
function returnsBody({ original, isWhole, notices, returnsToCatchAll }: BounceInput): boolean {
  const { isOwn, hasCatchAllSender, sizeBytes, envelope } = original.facts;
  if (!isWhole) return false;
  if (!isOwn) return envelope.dsn?.full === true;
  if (hasCatchAllSender && !returnsToCatchAll) return false;
  // The same content would get the bounce refused too.
  if (notices.some((notice) => causeOf(notice) === 'content')) return false;
  return envelope.dsn?.full ?? sizeBytes <= RETURNED_BYTES_MAX;
}

/** A login may be a customer, who must not learn an alias's target, or a reply that quotes it. */
function shownNotices({ original: { facts }, notices }: BounceInput): ShownNotice[] {
  return notices.flatMap((notice) => {
    const { to, action, code } = notice;
    const { orcpt } = recipientDsn(facts.envelope.dsn ?? {}, to);
    const aliases = facts.user ? originalsOf(facts.envelope, to) : undefined;
    if (aliases === undefined) return { ...notice, orcpt };
    const reason = `${enhancedCode(code, notice.reason)} Status of a mailbox behind this alias`;
    return aliases.map((alias) => ({ to: alias, action, code, reason, orcpt }));
  });
}

function explanation(input: BounceInput, returnsAll: boolean): string {
  const notices = shownNotices(input);
  const sections = ACTIONS.flatMap((action) => {
    const about = notices.filter((one) => one.action === action);
    if (about.length === 0) return [];
    const recipients = about
      .map((one) => `<${one.to}>\n${replyAttribution(one)}    ${one.reason}\n\n`)
      .join('');
    return [`Your message ${NOTICE_TEXTS[action].text(input.hostname)}\n\n${recipients}`];
  });
  const returned = returnsAll ? 'your message' : 'the header of your message';
  return `${sections.join('')}A report for mail programs and ${returned} are attached.\n`;
}

function statusReport(input: BounceInput): string {
  const { hostname, original, retryUntil } = input;
  const { dsn = {} } = original.facts.envelope;
  const message = [
    ...(dsn.envid === undefined ? [] : [`Original-Envelope-Id: ${dsn.envid}`]),
    `Reporting-MTA: dns; ${hostname}`,
    `${QUEUE_ID_HEADER}: ${original.id}`,
    `Arrival-Date: ${formatDate(original.facts.receivedAt)}`,
  ];
  const recipients = shownNotices(input).map((notice) => {
    const { orcpt } = notice;
    return [
      ...(orcpt === undefined ? [] : [`Original-Recipient: ${orcpt.replace(';', '; ')}`]),
      `Final-Recipient: ${typedAddress(notice.to)}`,
      `Action: ${notice.action}`,
      `Status: ${enhancedCode(notice.code, notice.reason)}`,
      ...remoteMtaField(notice),
      `Diagnostic-Code: ${isServerReply(notice) ? 'smtp' : 'x-helios'}; ${notice.reason}`,
      ...(notice.action === 'delayed' ? [`Will-Retry-Until: ${formatDate(retryUntil)}`] : []),
    ];
  });
  const groups = [message, ...recipients].map((lines) => `${lines.map(toAscii).join('\n')}\n`);
  return groups.join('\n');
}

function isServerReply({ reason }: RecipientNotice): boolean {
  return /^[245]\d{2}[ -]/.test(reason);
}

function replyAttribution(notice: RecipientNotice): string {
  return notice.server && isServerReply(notice) ? `    ${notice.server} replied:\n` : '';
}

function remoteMtaField({ server = '' }: RecipientNotice): string[] {
  if (server === '' || isSocketPath(server)) return [];
  const name = server.replace(/:\d+$/, '').replace(/(?<=.)\[.*/, '');
  return [`Remote-MTA: dns; ${name}`];
}

/** Non-ASCII addresses use the `utf-8` address type and its escapes (RFC 6533 section 3). */
function typedAddress(address: string): string {
  if (isAscii(address)) return `rfc822; ${address}`;
  const escaped = [...address].map((letter) =>
    isAscii(letter) ? letter : `\\x{${(letter.codePointAt(0) ?? 0).toString(16).toUpperCase()}}`,
  );
  return `utf-8; ${escaped.join('')}`;
}

/** Fields of a report are single lines of ASCII. */
function toAscii(line: string): string {
  return line.replace(/[^ -~]/g, '?');
}
