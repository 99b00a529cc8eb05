// Writes a refused command to the mail log, and to the history if the client is one of our own.

import { canonicalIp } from '../../base/ip-address.js';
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

export function logRefusal(
  reception: Reception,
  link: ClientLink,
  { verb, address }: RefusedCommand,
  code: number,
  text: string,
): void {
  const { log, admission } = reception.options;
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
  if (admission.isOwn({ client: link.address, user })) addToHistory(reception, refusal);
}

function addToHistory(reception: Reception, refusal: LoggedRefusal): void {
  const { verb, code, text, from, to, client, user } = refusal;
  // Failed logins concern no message, and health checks keep reaching a node in maintenance.
  if (verb === 'AUTH' || (verb === 'CONNECT' && reception.draining)) return;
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
