// Recognizes a reply to RCPT which says that the mailbox does not exist. A mistake blocks a valid
// address for weeks, so this is stricter than recipients/probe-reply.ts.

import { existenceOf } from '../recipients/probe-reply.js';
import { enhancedCode } from '../smtp-reply.js';

const MAILBOX = '(?:user|recipient|mailbox)';
const EXPLICIT_TEXT = new RegExp(
  `\\b(?:(?:unknown|no such) (?:local )?${MAILBOX}(?! domain)|` +
    `${MAILBOX} (?:is )?(?:unknown|not found|does not exist|doesn't exist))\\b`,
);

export function isUnknownUser(reply: string, sender: string, recipient: string): boolean {
  const text = reply.toLowerCase();
  if (existenceOf(reply) !== 'unknown' || / (?:spam|reputation|policy)\b(?!\S*@)/.test(text))
    return false;
  // Many servers report an unknown sender only at RCPT.
  if (text.includes(sender.toLowerCase()) && !text.includes(recipient.toLowerCase())) return false;
  const words = text.split(/\s+/).filter((word) => !word.includes('@'));
  return enhancedCode(550, reply) === '5.1.1' || EXPLICIT_TEXT.test(words.join(' '));
}
