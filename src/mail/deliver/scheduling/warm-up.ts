// Tells what the result of a delivery means for its warm-up budget, which lua/warm-up.lua keeps.

import { blameOf } from '../../reply-causes.js';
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
