// What a client reads when a limit refuses it. A refused connection or login ends the connection
// (421). A refused message or recipient may be tried again later (450, 452), also on the same one.

import { SmtpReply } from '../smtp-reply.js';
import type { Counted, Limit } from './limit.js';

const CODES: Readonly<Record<Counted, readonly [code: number, enhanced: string]>> = {
  connections: [421, '4.7.0'],
  'open-connections': [421, '4.7.0'],
  'failed-logins': [421, '4.7.0'],
  messages: [450, '4.7.1'],
  recipients: [450, '4.7.1'],
  bytes: [452, '4.7.1'],
};

/** `retryMs`: when there is room again. */
export function reached(limit: Limit, subject: string, retryMs: number): SmtpReply {
  const [code, enhanced] = CODES[limit.of];
  // Nobody knows when a connection ends.
  const isUnknown = limit.of === 'open-connections';
  const again = isUnknown ? 'later' : `in ${Math.ceil(retryMs / 1_000)} s`;
  const text = `${enhanced} Limit for ${subject} reached (${rateOf(limit)}), try again ${again}`;
  return new SmtpReply(code, text);
}

/** No pause makes room for so much at once. */
export function neverFits(limit: Limit, subject: string): SmtpReply {
  return new SmtpReply(552, `5.3.4 This is more than the limit for ${subject} (${rateOf(limit)})`);
}

/** The store is away, and the limit must not be exceeded then. */
export function notKnown(limit: Limit): SmtpReply {
  const [code] = CODES[limit.of];
  return new SmtpReply(code, '4.3.0 Limits cannot be checked now, try again later');
}

function rateOf({ of, max, perMs }: Limit): string {
  const what = `${max} ${of.replace('-', ' ')}`;
  return of === 'open-connections' ? what : `${what} per ${perMs / 1_000} s`;
}
