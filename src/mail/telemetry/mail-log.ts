// Mail log events: accepted messages, each recipient's delivery result, and rejections. They never
// contain passwords or message content. mail-log-lines.ts renders their text format.

import type { TLSSocket } from 'node:tls';
import type { LogFields, Logger } from '../../observe/logger.js';
import { originalsOf } from '../message/envelope.js';
import type { MessageFacts, NewMessage, RecipientFailure } from '../queue/queue.js';
import { enhancedCode } from '../smtp-reply.js';

/** The logger scope of mail events. */
export const MAIL_LOG = 'mail';

export interface LoggedAttempt {
  readonly id: string;
  readonly facts: MessageFacts;
  /** The 1-based attempt number. */
  readonly number: number;
  /** When the attempt ended, in Unix ms. */
  readonly now: number;
  /** The server; empty if none was reached. */
  readonly nextHop: string;
  readonly durationMs: number;
  /** False if the lease was lost, so the result was discarded. */
  readonly recorded: boolean;
  readonly bounce: NewMessage | null;
}

interface LoggedOutcome {
  readonly delivered: readonly string[];
  readonly deferred: readonly RecipientFailure[];
  readonly failed: readonly RecipientFailure[];
  readonly reply: string;
  readonly replies?: ReadonlyMap<string, string> | undefined;
  readonly reason: string;
  readonly delayMs: number;
}

export interface LoggedClient {
  /** The client's IP address. */
  readonly client: string;
  /** The client's forward-confirmed name; empty if it has none. */
  readonly name: string;
}

export interface LoggedRefusal extends LoggedClient {
  readonly verb: string;
  readonly code: number;
  readonly text: string;
  /** This field and those below are empty if not known yet. */
  readonly from: string;
  readonly to: readonly string[];
  readonly protocol: string;
  readonly helo: string;
  readonly user: string;
}

export function logRefused(log: Logger, refusal: LoggedRefusal): void {
  const known = Object.entries(refusal).filter(([, value]) => value !== '' && value.length !== 0);
  log.child(MAIL_LOG).info('rejected', Object.fromEntries(known));
}

export function logFailedLogin(
  log: Logger,
  facts: LoggedClient & { readonly method: string; readonly user: string; readonly reason: string },
): void {
  log.child(MAIL_LOG).warn('login failed', { ...facts });
}

export interface TlsDetails {
  readonly protocol: string;
  readonly cipher: string;
}

/** Null for plaintext, and for a socket that has been closed. */
export function tlsDetailsOf(socket: TLSSocket | null): TlsDetails | null {
  const protocol = socket?.getProtocol();
  return socket && protocol ? { protocol, cipher: socket.getCipher().name } : null;
}

export function logInboundTls(
  log: Logger,
  { client, name }: LoggedClient,
  tls: TlsDetails | null,
): void {
  if (tls !== null)
    log.child(MAIL_LOG).info('inbound TLS', { client, ...(name && { name }), ...tls });
}

/** `matchesTlsa`: DANE has authenticated the server. */
export function logOutboundTls(
  log: Logger,
  relay: string,
  socket: TLSSocket | null,
  matchesTlsa: boolean,
): void {
  const tls = tlsDetailsOf(socket);
  if (tls === null) return;
  const verified = matchesTlsa || socket?.authorized === true;
  log.child(MAIL_LOG).info('outbound TLS', { relay, verified, ...tls });
}

/** `name` is the client's forward-confirmed name. */
export function logAccepted(log: Logger, id: string, facts: MessageFacts, name = ''): void {
  const { envelope, sizeBytes, clientIp, helo, user, messageId } = facts;
  const { from, to } = envelope;
  const client = clientIp === '' ? {} : { client: clientIp, ...(name && { name }), helo };
  const login = user === '' ? {} : { user };
  log
    .child(MAIL_LOG)
    .info('accepted', { id, from, to, bytes: sizeBytes, messageId, ...client, ...login });
}

/** The content filter has silently discarded the message. */
export function logDropped(log: Logger, id: string, facts: MessageFacts): void {
  const { from, to } = facts.envelope;
  log.child(MAIL_LOG).info('discarded', { id, from, to, client: facts.clientIp, helo: facts.helo });
}

/** The content filter has quarantined the message. */
export function logHeld(log: Logger, id: string, facts: MessageFacts): void {
  const { from, to } = facts.envelope;
  log.child(MAIL_LOG).info('held', { id, from, to, client: facts.clientIp, helo: facts.helo });
}

/** An operator has deleted the message. */
export function logRemoved(log: Logger, id: string): void {
  log.child(MAIL_LOG).info('removed', { id });
}

export function logAttempt(log: Logger, attempt: LoggedAttempt, outcome: LoggedOutcome): void {
  const { id, facts, number, now, nextHop, durationMs, recorded, bounce } = attempt;
  const { delivered, reply, deferred, failed, delayMs } = outcome;
  if (!recorded) {
    const text = 'Lease lost during the attempt, the message may be delivered twice';
    log.warn(text, { id, to: delivered, nextHop, reply: reply || outcome.reason });
    return;
  }
  const mail = log.child(MAIL_LOG);
  const times = { ageMs: Math.max(0, now - facts.receivedAt), ms: Math.round(durationMs) };
  const line = (to: string, code: number, text: string): LogFields => {
    const { from } = facts.envelope;
    const dsn = enhancedCode(code, text);
    const originalTo = originalsOf(facts.envelope, to);
    return {
      id,
      from,
      to,
      ...(originalTo && { originalTo }),
      relay: nextHop || 'none',
      attempt: number,
      ...times,
      dsn,
      reply: text,
    };
  };
  for (const to of delivered) mail.info('sent', line(to, 250, outcome.replies?.get(to) ?? reply));
  for (const { to, code, reason } of deferred) {
    mail.info('deferred', { ...line(to, code, reason), retryInMs: delayMs });
  }
  for (const { to, code, reason } of failed) mail.info('bounced', line(to, code, reason));
  if (bounce === null) return;
  const about =
    failed.length > 0 ? 'non-delivery' : deferred.length > 0 ? 'delay' : 'delivery status';
  mail.info('notified', { id, about, bounce: bounce.id });
  logAccepted(log, bounce.id, bounce.facts);
}
