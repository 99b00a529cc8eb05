// Tells which rejections suggest that a destination blocks our mail, for its figures.

import { causeOf, deniesRelaying, type ReplyCause } from '../../reply-causes.js';
import { isRejected, type RecipientRefusal } from './refusal.js';

const RECIPIENT_CAUSES: readonly ReplyCause[] = ['dead mailbox', 'invalid mailbox', 'mailbox'];

/**
 * The ID of a message that a server has rejected without blaming the recipient or its domain. A
 * reply without a known cause may concern one mailbox, so it yields that address instead.
 */
export function rejectionOf(id: string, refused: readonly RecipientRefusal[]): string | null {
  for (const refusal of refused) {
    if (!isRejected(refusal) || refusal.stage === undefined) continue;
    // An MX host that denies relaying does not serve the domain.
    if (!refusal.isFromSmarthost && deniesRelaying(refusal.reason)) continue;
    const cause = causeOf(refusal);
    if (!RECIPIENT_CAUSES.includes(cause)) return cause === 'other' ? refusal.to : id;
  }
  return null;
}
