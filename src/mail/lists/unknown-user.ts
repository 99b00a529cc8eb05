// Decides whether a refusal suppresses its recipient.

import { causeOf } from '../reply-causes.js';

export function isUnknownUser(reply: string, sender: string, recipient: string): boolean {
  const text = reply.toLowerCase();
  // Many servers report an unknown sender only at RCPT, or after the data.
  if (text.includes(sender.toLowerCase()) && !text.includes(recipient.toLowerCase())) return false;
  return (
    reply.startsWith('5') && causeOf({ code: 550, reason: reply, stage: 'rcpt' }) === 'dead mailbox'
  );
}
