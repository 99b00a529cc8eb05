// Tells whether an operator could get failed mail delivered by fixing something and resending it.
// The answer sets the urgency of a report, and what `--resendable` selects. The mail is kept either
// way (last-copy.ts).

import { causeOf, deniesRelaying } from '../reply-causes.js';
import { enhancedCode } from '../smtp-reply.js';
import { hasVerdict, type RecipientRefusal } from './replies/refusal.js';

/** No server of the domain took a connection, as is usual for a mistyped domain that is parked. */
const UNREACHABLE = /\b(?:ECONNREFUSED|ETIMEDOUT|EHOSTUNREACH)\b|\btime(?:d )?out\b/i;
const QUOTED_REPLY = /: [45]\d\d[ -]/;
/** At RCPT, these say that the address is malformed or incomplete, or its domain takes no mail. */
const ADDRESS_CODES = [501, 504, 556];

/** In direct delivery: the domain has no mail server, or its MX host does not know the domain. */
function isUnservedDomain(refusal: RecipientRefusal, status: string): boolean {
  const { reason, stage, isFromSmarthost, isFromLmtp } = refusal;
  if (isFromSmarthost || isFromLmtp) return false;
  if (stage === undefined) return status === '5.4.4';
  // Postfix denies relaying with 454 by default, which has no cause of its own.
  const cause = causeOf(refusal);
  return (
    stage === 'rcpt' && (cause === 'relay access' || cause === 'other') && deniesRelaying(reason)
  );
}

/** True if the failure lies with the recipient or the message. In doubt, a resend may help. */
export function isResendFutile(refusal: RecipientRefusal): boolean {
  const { is, code, reason, stage, isFromSmarthost = false } = refusal;
  if (is === 'store fault' || is === 'untried') return false;
  if (!hasVerdict(refusal))
    return !isFromSmarthost && UNREACHABLE.test(reason) && !QUOTED_REPLY.test(reason);
  const status = enhancedCode(code, reason);
  // This node's own verdict: the address is malformed, or its domain takes no mail.
  if (stage === undefined && status.startsWith('5.1.')) return !isFromSmarthost || code === 553;
  if (isUnservedDomain(refusal, status)) return true;
  switch (causeOf(refusal)) {
    case 'dead mailbox':
    case 'invalid mailbox':
    case 'mailbox':
      // Without a mailbox's status code, a smarthost may mean the account that sends.
      if (isFromSmarthost && status === '5.0.0' && /\baccount\b/i.test(reason)) return false;
      // These two codes concern the sender's address.
      return stage !== 'mail' && !/^4\.1\.[78]$/.test(status);
    case 'content':
      // Some smarthosts refuse an account only after the data, in words that we do not know.
      return !isFromSmarthost || /^5\.(?:3\.4|2\.3|6\.\d+)$/.test(status) || code === 552;
    case 'other':
      if (stage !== 'rcpt' || code < 500 || status.startsWith('5.7.')) return false;
      return !isFromSmarthost || ADDRESS_CODES.includes(code);
    case 'sender':
    case 'account':
    case 'relay access':
    case 'client address':
    case 'rate':
      return false;
  }
}
