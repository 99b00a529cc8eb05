// Classifies the next hop's reply to a verification probe. Only a refusal of the mailbox itself
// means that the recipient does not exist. A refusal of our sender, HELO name or address, or a full
// mailbox, says nothing about that.

import { enhancedCode } from '../smtp-reply.js';

export type Existence = 'known' | 'unknown' | 'unsure';

/** Unknown mailbox or domain, bad syntax, moved, null MX, disabled (RFC 3463, RFC 7505). */
const NO_MAILBOX_CODE = /^5\.(?:1\.(?:1|2|3|6|10)|2\.1)$/;
/** Bad sender address or domain, full mailbox. */
const UNRELATED_CODE = /^5\.(?:1\.[78]|2\.2)$/;
/** Refusals unrelated to the mailbox's existence. The text overrides the enhanced code. */
const UNRELATED_TEXTS = [
  /\b(?:sender|mail from|from address|return.path|helo|ehlo|client host|spf)\b/,
  /\b(?:full|(?:over)?quota|storage|authenticat\w+|starttls|b(?:lock|lack)list\w*|blocked)\b/,
  /\brelay(?:ing)?\b(?! recipient table)/,
];
const MAILBOX_WORD = '(?:user|recipient|mailbox|address|account|local.part)';
/** For servers that send no enhanced code, or a general one. */
const NO_MAILBOX_TEXTS = [
  new RegExp(`\\b(?:unknown|invalid|no such|not a valid|non-?existent) (?:\\w+ )?${MAILBOX_WORD}`),
  new RegExp(`${MAILBOX_WORD} (?:is |was )?(?:unknown|not (?:found|known)|unavailable|disabled)`),
  new RegExp(`${MAILBOX_WORD}.{0,40} (?:does not|doesn't|not) exist`),
  /\b(?:unroute?able address|no mailbox|no such person)\b/,
  // Exchange Online refuses an address that is not in its directory with this text.
  /5\.4\.1 recipient address rejected: access denied/,
];

export function existenceOf(reply: string): Existence {
  if (reply.startsWith('2')) return 'known';
  if (!reply.startsWith('5')) return 'unsure';
  const code = enhancedCode(550, reply);
  // Addresses, host names and URLs may contain any of the words above.
  const words = reply.toLowerCase().split(/\s+/);
  const text = words.filter((word) => !/@|\w\.[a-z]/.test(word)).join(' ');
  if (UNRELATED_CODE.test(code) || UNRELATED_TEXTS.some((reason) => reason.test(text)))
    return 'unsure';
  const isMailbox =
    NO_MAILBOX_CODE.test(code) || NO_MAILBOX_TEXTS.some((reason) => reason.test(text));
  return isMailbox ? 'unknown' : 'unsure';
}
