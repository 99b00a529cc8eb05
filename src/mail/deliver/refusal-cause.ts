// Tells what a server's permanent refusal is about. Many servers delay their verdict on the sender
// until RCPT or the end of the data, so the status code and the text count more than the stage.

import { enhancedCode } from '../smtp-reply.js';
import type { RecipientRefusal } from './smtp/sending.js';

/** Too large or malformed. 5.6.7 concerns an address. */
const CONTENT_STATUS = /^5\.(?:3\.4|2\.3|6\.(?!7$)\d+)$/;
const SIZE_TEXT = /message size|size limit|too (?:big|large)/i;
const CONTENT_TEXT = /\b(?:spam|virus|malware|content|attachment)\b/i;
/** A bad sender address, a sending quota, and Microsoft's codes for both. */
const SENDER_STATUS = /^5\.(?:1\.[78]|1\.90|4\.5|7\.60|2\.25[12]|7\.23[23])$/;
const SENDER_TEXTS = [
  /\b(?:sender|from) (?:address|domain|identity)\b/i,
  /\bsender (?:is )?(?:rejected|denied|not|verif)|\b(?:invalid|unknown|unauthori[sz]ed) sender\b/i,
  /\bsend ?as(?:denied)?\b|\bnot verified\b|\bcredits exceeded\b/i,
  /\b(?:daily|hourly|monthly|send|sending|submission|relay|outgoing) ?(?:\w+ ){0,2}(?:quota|limit)/i,
];
const RECIPIENT_STATUS = /^5\.(?:1\.\d+|2\.[12])$/;

/** `sender` includes the sending account and its quota. */
export function refusalCause({
  code,
  reason,
  stage,
}: RecipientRefusal): 'sender' | 'content' | 'other' {
  if (code < 500) return 'other';
  const status = enhancedCode(code, reason);
  // An address such as spam@example.org says nothing about the cause.
  const text = reason.replace(/\S*@\S*/g, '');
  if (CONTENT_STATUS.test(status) || SIZE_TEXT.test(text)) return 'content';
  if (stage === undefined) return 'other';
  if (stage === 'mail' || SENDER_STATUS.test(status)) return 'sender';
  if (stage === 'message' && CONTENT_TEXT.test(text)) return 'content';
  if (SENDER_TEXTS.some((pattern) => pattern.test(text))) return 'sender';
  if (RECIPIENT_STATUS.test(status) || stage === 'rcpt') return 'other';
  if (/quota|limit/i.test(text)) return /mailbox|recipient/i.test(text) ? 'other' : 'sender';
  return stage === 'message' ? 'content' : 'other';
}
