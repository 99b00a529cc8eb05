// Tells what the result of a delivery means for its warm-up budget, which lua/warm-up.lua keeps.

import type { MessageFacts } from '../../queue/queue.js';
import { blameOf, concerns, wordingOf } from '../../reply-causes.js';
import { hasVerdict, type RecipientRefusal } from '../replies/refusal.js';
import type { SendResult } from '../smtp/sending.js';

export type WarmUpVerdict = 'accepted' | 'refused';

/** The recipients of a transaction that no server has seen. */
export function unseenRecipients({ refused }: SendResult): number {
  return refused.filter(({ stage = 'mail' }) => stage === 'mail').length;
}

/** Undefined if the transaction says nothing about the reputation of its source address. */
export function warmUpVerdict({ accepted, refused }: SendResult): WarmUpVerdict | undefined {
  if (refused.some((one) => blameOf(one) === 'address')) return 'refused';
  return accepted.length > 0 ? 'accepted' : undefined;
}

/** The recipients whose retries yield to other mail. Undefined if there are none. */
export function fullMailboxesAfter(
  { fullMailboxes = [] }: MessageFacts,
  deferred: readonly RecipientRefusal[],
): string[] | undefined {
  const isFull = (one: RecipientRefusal): boolean =>
    hasVerdict(one)
      ? concerns('full mailbox', wordingOf(one.reason)) && blameOf(one) === 'mailbox'
      : fullMailboxes.includes(one.to);
  const full = deferred.filter(isFull).map(({ to }) => to);
  return full.length > 0 ? full : undefined;
}
