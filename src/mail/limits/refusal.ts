// SMTP replies for exceeded limits. Connection and login limits close the connection (421). Message
// and recipient limits are temporary failures (450, 452) that leave it open.

import { LimitReply, SmtpReply } from '../smtp-reply.js';
import type { Counted, Limit } from './limit.js';

const REPLY_CODES: Readonly<Record<Counted, readonly [code: number, enhanced: string]>> = {
  connections: [421, '4.7.0'],
  'open-connections': [421, '4.7.0'],
  'failed-logins': [421, '4.7.0'],
  messages: [450, '4.7.1'],
  recipients: [450, '4.7.1'],
  bytes: [452, '4.7.1'],
};

/** `retryMs` is the time until the limit allows the request. */
export function limitReachedReply(limit: Limit, subject: string, retryMs: number): SmtpReply {
  const [code, enhanced] = REPLY_CODES[limit.of];
  // A concurrency limit has no predictable retry time.
  const isUnknown = limit.of === 'open-connections';
  const again = isUnknown ? 'later' : `in ${Math.ceil(retryMs / 1_000)} s`;
  // The name would tell whether the user exists, because an unknown one is counted by its digest.
  const who = limit.of === 'failed-logins' && limit.by === 'user' ? 'this user' : subject;
  const text = `${enhanced} Limit for ${who} reached (${formatRate(limit)}), try again ${again}`;
  return new LimitReply(code, text, isUnknown ? 0 : retryMs);
}

/** The request exceeds the whole limit, so a retry cannot succeed. */
export function exceedsCapacity(limit: Limit, subject: string): SmtpReply {
  return new SmtpReply(
    552,
    `5.3.4 Request exceeds the entire limit for ${subject} (${formatRate(limit)})`,
  );
}

/** The reply of a limit that fails closed during a store outage. */
export function limitUnavailable(limit: Limit): SmtpReply {
  const [code] = REPLY_CODES[limit.of];
  return new SmtpReply(code, '4.3.0 Limits cannot be checked now, try again later');
}

function formatRate({ of, max, perMs }: Limit): string {
  const what = `${max} ${of.replace('-', ' ')}`;
  return of === 'open-connections' ? what : `${what} per ${perMs / 1_000} s`;
}
