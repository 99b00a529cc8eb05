// The `cause` of a history event, which tells an application whose problem a failure is. It depends
// on who replied and on whom the reply names. No delivery decision reads it.

import type { MailEventCause } from '../history/history-types.js';
import { causeOf, concerns, type RefusingReply, wordingOf } from '../reply-causes.js';
import { enhancedCode } from '../smtp-reply.js';

interface ExplainedReply extends RefusingReply {
  readonly to: string;
  readonly isFromSmarthost?: boolean;
}

const SENDER_WORDS =
  /\b(?:mail from:|mail from (?:address|domain)|return.path|(?<!\b(?:to|this) )sender\b)/;
const QUOTED_ADDRESS = /[^\s<>()"':,;]+@[^\s<>()"':,;]*[^\s<>()"':,;.]/g;

/** `sender` is the address in the MAIL command. Undefined if the reply says too little. */
export function eventCause(reply: ExplainedReply, sender: string): MailEventCause | undefined {
  const cause = causeOf(reply);
  const status = enhancedCode(reply.code, reply.reason);
  switch (cause) {
    case 'dead mailbox':
    case 'invalid mailbox':
    case 'mailbox':
      return isSendersMailbox(reply, status, sender) ? 'sender' : 'mailbox';
    case 'relay access':
      if (reply.isFromSmarthost) return 'account';
      // We have no account at an MX host. If it speaks of relaying, it does not serve the domain.
      return /\brelay/.test(wordingOf(reply.reason)) ? 'mailbox' : undefined;
    case 'other':
      if (isSenderDeferred(reply)) return 'sender';
      // An unknown domain or a null MX fails before any server replies.
      return /^5\.1\.(?:[23]|10)$/.test(status) ? 'mailbox' : undefined;
    default:
      return cause;
  }
}

/** Servers refuse a sender with the codes and words that they use for a recipient, often at RCPT. */
function isSendersMailbox(
  { reason, stage, to }: ExplainedReply,
  status: string,
  sender: string,
): boolean {
  if (stage === 'mail' || /^\d\.1\.[78]$/.test(status)) return true;
  const quoted: readonly string[] = reason.toLowerCase().match(QUOTED_ADDRESS) ?? [];
  if (quoted.includes(sender.toLowerCase()) && !quoted.includes(to.toLowerCase())) return true;
  // With other codes, a mailbox that is busy or restricted may mention the sender too.
  return /^\d\.1\./.test(status) && SENDER_WORDS.test(wordingOf(reason));
}

function isSenderDeferred({ code, reason }: ExplainedReply): boolean {
  if (code < 400 || concerns('greylisting', reason)) return false;
  return /\bsender (?:address rejected|verif)/.test(wordingOf(reason));
}
