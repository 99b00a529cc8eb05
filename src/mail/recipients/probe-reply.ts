// Classifies the next hop's reply to a verification probe. Only a refusal of the mailbox itself
// means that the recipient does not exist. A refusal of our sender, HELO name or address, or a full
// mailbox, says nothing about that.

import { causeOf } from '../reply-causes.js';

export type Existence = 'known' | 'unknown' | 'unsure';

export function existenceOf(reply: string): Existence {
  if (reply.startsWith('2')) return 'known';
  if (!reply.startsWith('5')) return 'unsure';
  const cause = causeOf({ code: 550, reason: reply, stage: 'rcpt' });
  return cause === 'dead mailbox' || cause === 'invalid mailbox' ? 'unknown' : 'unsure';
}
