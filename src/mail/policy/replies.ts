// The rejection that Postfix's clients receive when they exceed a limit:
//
//     450 4.7.1 Too many messages from ann, try again in 12 minutes

import type { Limit } from '../limits/limit.js';
import { SmtpReply } from '../smtp-reply.js';

export function rateLimitReply({ of, by }: Limit, subject: string, retryMs: number): SmtpReply {
  const whose = { cluster: '', 'recipient-domain': ` to ${subject}` }[by as string];
  const text = `4.7.1 Too many ${of}${whose ?? ` from ${subject}`}, try again in ${formatDelay(retryMs)}`;
  return new SmtpReply(of === 'bytes' ? 452 : 450, text);
}

const TIME_UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

/** Formats a duration in the largest unit that it exceeds, rounded up. */
export function formatDelay(ms: number): string {
  const [unit, size] = TIME_UNITS.find((each) => ms > each[1]) ?? ['second', 1_000];
  const count = Math.max(1, Math.ceil(ms / size));
  return `${count} ${unit}${count === 1 ? '' : 's'}`;
}
