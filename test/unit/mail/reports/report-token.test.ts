// What a report token proves without the history.

import { expect, it } from 'vitest';
import type { ReceivedMessage } from '../../../../src/mail/message/envelope.js';
import { ReportTokens, reportTokensIn } from '../../../../src/mail/message/report-token.js';
import { systemEntropy } from '../../../../src/platform/crypto/entropy.js';

const DAY_MS = 86_400_000;
const QUEUE_ID = 'q'.repeat(22);
const MESSAGE: ReceivedMessage = {
  envelope: { from: 'app@bounces.test', to: [], eightBit: false, smtpUtf8: false },
  sizeBytes: 1,
  receivedAt: 0,
  node: 'n1',
  clientIp: '10.0.0.1',
  helo: 'app',
  user: 'shop',
  messageId: '42@app.test',
};

function tokensAt(now: number, bytes: Buffer | null = Buffer.alloc(32, 1)): ReportTokens {
  const clock = { now: () => now };
  return new ReportTokens({
    returnDomains: [],
    keys: { all: bytes === null ? [] : [bytes] },
    clock,
    entropy: systemEntropy,
  });
}

function open(field: string, tokens = tokensAt(0)) {
  return tokens.open(reportTokensIn(field)[0]!);
}

const { field: FIELD, hash: HASH } = tokensAt(0).issue('transaction', QUEUE_ID, MESSAGE, [
  'ann@b.test',
]);

it('opens for 30 days, even if a server has folded it', () => {
  const contents = { user: 'shop', to: 'ann@b.test', messageId: '42@app.test' };
  expect(open(FIELD.replace(/.{60}/g, '$&\r\n\t'), tokensAt(30 * DAY_MS))).toMatchObject(contents);
  expect(open(FIELD, tokensAt(31 * DAY_MS))).toBeNull();
});

it('does not open after a change, or with another key', () => {
  const feedbackId = tokensAt(0).issue('feedback', QUEUE_ID, MESSAGE, ['ann@b.test']).field;
  const asTransaction = `X-Helios-Report-Token: ${feedbackId.split(' ')[1]!.replaceAll(':', '.')}`;
  const changed = [FIELD.replace('.1.', '.2.'), FIELD.replace('qq', 'qx'), FIELD.slice(0, -9)];
  for (const field of [...changed, asTransaction]) expect(open(field)).toBeNull();
  expect(open(FIELD, tokensAt(0, Buffer.alloc(32, 2)))).toBeNull();
});

it('begins with the token of 0.11.0, which is all that a node without the key issues', () => {
  const released = /^X-Helios-Report-Token:\s*\w{1,40}\.\d{1,5}\.[\da-f]{24}\b/;
  expect(reportTokensIn(released.exec(FIELD)![0])).toMatchObject([{ hash: HASH, seal: '' }]);
  const { field } = tokensAt(0, null).issue('transaction', QUEUE_ID, MESSAGE, ['ann@b.test']);
  expect(`${released.exec(field)![0]}\r\n`).toBe(field);
});

it('knows 100 recipients, and fits into a line with a Message-ID of any length', () => {
  const recipients = Array.from({ length: 100 }, (_, at) => `reader${at}@bücher.test`);
  for (let length = 0; length <= 500; length += 25) {
    const message = { ...MESSAGE, messageId: 'x'.repeat(length) };
    const { field } = tokensAt(0).issue('transaction', QUEUE_ID, message, recipients);
    expect(field.trimEnd().length).toBeLessThanOrEqual(998);
    const { hasRecipient } = open(field)!;
    expect(['Reader99@xn--bcher-kva.test', 'eve@b.test'].map(hasRecipient)).toEqual([true, false]);
  }
});

it('tells that a recipient is the target of an alias, even if it cannot name the alias', () => {
  const envelope = { ...MESSAGE.envelope, originals: [['ann@b.test', ['team@a.test']]] as const };
  const aliasIn = (recipients: string[], messageId = '') =>
    open(
      tokensAt(0).issue('transaction', QUEUE_ID, { ...MESSAGE, envelope, messageId }, recipients)
        .field,
    )!.originalTo;
  expect(aliasIn(['ann@b.test'])).toEqual(['team@a.test']);
  expect(aliasIn(['ann@b.test'], 'x'.repeat(640))).toEqual([]);
  expect(aliasIn(['bob@b.test', 'ann@b.test'])).toEqual([]);
  expect(aliasIn(['bob@b.test', 'eve@b.test'])).toBeUndefined();
});
