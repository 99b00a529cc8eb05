// Merges the replies of several servers for one message.

import { expect, it } from 'vitest';
import { kindOfReply, UNANSWERED } from '../../../../../src/mail/deliver/replies/refusal.js';
import { SendError } from '../../../../../src/mail/deliver/replies/send-error.js';
import { RecipientResults } from '../../../../../src/mail/deliver/smtp/answers.js';

const refusal = (to: string, code: number) => ({ to, ...kindOfReply(code), reason: `${code} no` });

it('when several servers are tried, the result for each recipient is its most recent reply', () => {
  const answers = new RecipientResults(['a', 'b', 'c', 'd']);
  const refused = [refusal('b', 550), refusal('c', 450), refusal('d', 450)];
  answers.add({ accepted: ['a'], refused, reply: '250 one', notifies: true, server: 'one' });
  expect(answers.open).toEqual(['c', 'd']);
  const again = [refusal('d', 452)];
  answers.add({ accepted: ['c'], refused: again, reply: '250 two', notifies: true, server: 'two' });
  expect(answers.result()).toMatchObject({
    accepted: ['a', 'c'],
    refused: [refusal('b', 550), refusal('d', 452)],
    reply: '250 two',
  });
});

it('a server failure affects only the recipients that were still pending', () => {
  const answers = new RecipientResults(['a', 'b']);
  const first = { accepted: ['a'], refused: [refusal('b', 450)], reply: '250 one' };
  answers.add({ ...first, notifies: false, server: 'one' });
  answers.fail(new SendError(UNANSWERED, 'no answer', 'two'), true);
  expect(answers.open).toEqual([]);
  expect(answers.result()).toEqual({
    accepted: ['a'],
    refused: [{ to: 'b', is: 'unanswered', code: 0, reason: 'no answer', server: 'two' }],
    reply: '250 one',
    replies: new Map([['a', '250 one']]),
    notifies: false,
    server: 'one, two',
  });
});
