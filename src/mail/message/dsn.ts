// The delivery notifications that a client requests with MAIL and RCPT parameters (RFC 3461). They
// are forwarded to a next hop that supports DSN.

import type { SMTPServerEnvelope } from 'smtp-server';

export interface RecipientDsn {
  /** NEVER, or some of SUCCESS, FAILURE and DELAY. */
  readonly notify?: readonly string[];
  /** The original recipient, as `rfc822;a@example.org`. */
  readonly orcpt?: string;
}

export interface DsnRequest {
  /** RET: true returns the whole message, false only the header. Unset if not specified. */
  readonly full?: boolean;
  /** ENVID: the sender's identifier for the message. */
  readonly envid?: string;
  /** RCPT parameters by recipient address. */
  readonly recipients?: Readonly<Record<string, RecipientDsn>>;
}

export type NotifyCondition = 'SUCCESS' | 'FAILURE' | 'DELAY';

export function dsnRequestOf({ dsn, rcptTo }: SMTPServerEnvelope): DsnRequest {
  const recipients = rcptTo.flatMap((one) => {
    const { notify, orcpt } = one.dsn ?? {};
    if (notify === undefined && orcpt === undefined) return [];
    const asked = { ...(notify && { notify }), ...(orcpt !== undefined && { orcpt }) };
    return [[one.address, asked] as const];
  });
  return {
    ...(dsn?.ret && { full: dsn.ret === 'FULL' }),
    ...(dsn?.envid && { envid: dsn.envid }),
    ...(recipients.length > 0 && { recipients: Object.fromEntries(recipients) }),
  };
}

/** Restricts a request to the given recipients. */
export function dsnFor(request: DsnRequest, to: readonly string[]): DsnRequest {
  const { recipients: all = {}, ...rest } = request;
  const own = to.flatMap((one) => (Object.hasOwn(all, one) ? [[one, all[one]!] as const] : []));
  return own.length === 0 ? rest : { ...rest, recipients: Object.fromEntries(own) };
}

/** True if the sender requested this notification. The default is failures and delays. */
export function wantsNotice(request: DsnRequest, to: string, occasion: NotifyCondition): boolean {
  const notify = recipientDsn(request, to).notify ?? ['FAILURE', 'DELAY'];
  return notify.includes(occasion);
}

export function recipientDsn({ recipients = {} }: DsnRequest, to: string): RecipientDsn {
  return (Object.hasOwn(recipients, to) ? recipients[to] : undefined) ?? {};
}

/** The parameters of MAIL, with a space in front of each. */
export function mailParameters({ full, envid }: DsnRequest): string {
  const returned = full === undefined ? '' : ` RET=${full ? 'FULL' : 'HDRS'}`;
  return envid ? `${returned} ENVID=${xtext(envid)}` : returned;
}

/** The parameters of RCPT, with a space in front of each. */
export function rcptParameters({ notify, orcpt }: RecipientDsn): string {
  const asked = notify === undefined ? '' : ` NOTIFY=${notify.join(',')}`;
  return orcpt === undefined ? asked : `${asked} ORCPT=${xtext(orcpt)}`;
}

function xtext(text: string): string {
  const escaped = (byte: number): string => `+${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  return text.replace(/[^!-~]|[+=]/gu, (letter) => [...Buffer.from(letter)].map(escaped).join(''));
}
