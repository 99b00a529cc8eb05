// Writes a refused command to the mail log, and to the history if the client is one of our own.

import type { SMTPServerEnvelope } from 'smtp-server';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import { enhancedCode } from '../smtp-reply.js';
import { type LoggedClient, type LoggedRefusal, logRefused } from '../telemetry/mail-log.js';
import { type ClientLink, senderOf } from './client-link.js';
import type { Reception } from './reception.js';

/** A refused command, or CONNECT. */
export interface RefusedCommand {
  readonly verb: string;
  /** The address of MAIL or RCPT; empty for other commands. */
  readonly address: string;
}

export function loggedClient({ address, name }: ClientLink): LoggedClient {
  return { client: canonicalIp(address), name };
}

/** The refusals of one session. */
export class RefusalLog {
  readonly #reception: Reception;
  readonly #link: ClientLink;
  /** The latest refusal of a sender. It is outdated once the link has another envelope. */
  #refusedSender: { envelope: SMTPServerEnvelope; refusal: LoggedRefusal } | null = null;

  constructor(reception: Reception, link: ClientLink) {
    this.#reception = reception;
    this.#link = link;
  }

  add({ verb, address }: RefusedCommand, code: number, text: string): void {
    const { log, admission } = this.#reception.options;
    const link = this.#link;
    const { envelope, user } = link;
    const refusal = {
      ...loggedClient(link),
      verb,
      code,
      text,
      from: verb === 'MAIL' ? address : senderOf(envelope),
      to: verb === 'RCPT' ? [address].filter(Boolean) : envelope.rcptTo.map((one) => one.address),
      protocol: link.protocol,
      helo: link.helo,
      user,
    };
    logRefused(log, refusal);
    if (verb === 'MAIL' && !envelope.mailFrom) this.#refusedSender = { envelope, refusal };
    if (!admission.isOwn({ client: link.address, user })) return;
    const others = link.allRecipients?.filter((to) => !refusal.to.includes(to)) ?? [];
    if (refusal.to.length > 0 || others.length === 0)
      addToHistory(this.#reception, this.#causeOf(refusal));
    if (others.length > 0) {
      const cause =
        verb === 'RCPT' ? `${text} (the reply for ${address} has stopped the message)` : text;
      addToHistory(this.#reception, { ...refusal, to: others, text: cause });
    }
  }

  /** A client that pipelines names its recipients before it reads that its sender was refused. */
  #causeOf(refusal: LoggedRefusal): LoggedRefusal {
    const sender = this.#refusedSender;
    if (refusal.verb !== 'RCPT' || sender?.envelope !== this.#link.envelope) return refusal;
    return { ...sender.refusal, to: refusal.to };
  }
}

function addToHistory(reception: Reception, refusal: LoggedRefusal): void {
  const { verb, code, text, from, to, client, user } = refusal;
  // Failed logins concern no message, and health checks keep reaching a node in maintenance.
  if (verb === 'AUTH' || (verb === 'CONNECT' && reception.draining)) return;
  // A pipelined DATA fails only because of the refusals before it.
  if (verb === 'DATA' && to.length === 0) return;
  const { history, config } = reception.options;
  const events = (to.length === 0 ? [''] : to).map((recipient) => ({
    type: 'refused' as const,
    queueId: '',
    from,
    to: recipient,
    node: config.nodeId,
    client,
    user,
    status: enhancedCode(code, text),
    reply: `${code} ${text}`,
  }));
  history.append(events);
}
