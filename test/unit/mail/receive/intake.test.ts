// What a node detects and refuses while receiving a message.

import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { SenderRewriter } from '../../../../src/mail/address/sender-rewriting.js';
import { Rspamd } from '../../../../src/mail/filter/rspamd.js';
import { DkimKeys } from '../../../../src/mail/message/dkim.js';
import { systemHashing } from '../../../../src/mail/platform/hashing.js';
import type { MailQueue } from '../../../../src/mail/queue/queue.js';
import { receiveMessage } from '../../../../src/mail/receive/intake.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import { systemEntropy } from '../../../../src/platform/crypto/entropy.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { mailConfigOf } from '../../../harness/settings.js';

/** A queue that discards messages. */
const queue = {
  commit: async (id: string) => id,
  putPart: async () => {},
  bodies: { putWindow: 4, discard: async () => {} },
} as unknown as MailQueue;

function receive(text: readonly string[]) {
  const config = mailConfigOf('');
  const options = {
    ...config,
    queue,
    clock: systemClock,
    entropy: systemEntropy,
    log: silentLogger,
    rewriter: new SenderRewriter([], { hostname: 'x.test', defaultDomain: 'x.test' }),
    header: config,
    dkim: new DkimKeys([], systemHashing),
    filter: new Rspamd(config, silentLogger),
    defaultDomain: 'x.test',
    isCrowded: () => false,
  };
  const origin = {
    envelope: { from: 'a@x.test', to: ['b@x.test'], eightBit: false, smtpUtf8: false },
    node: 'n',
    clientIp: '::1',
    clientName: '',
    helo: 'h',
    user: '',
    protocol: 'ESMTP',
    givenSender: 'a@x.test',
    isOwn: false,
    refuseAuthors: () => null,
  };
  const chunks = Readable.from(text.map((part) => Buffer.from(part, 'latin1')));
  return receiveMessage(options, { chunks, abort() {} }, origin, async () => null);
}

it.each([
  [['Subject: x\r\n\r\nn', 'o\r\n'], false],
  [['Subject: x\r\n\r\nn\xc3', '\xb6\r\n'], true],
])('detects from the body %j whether BODY=8BITMIME is needed: %s', async (text, expected) => {
  const { facts } = await receive(text);
  expect(facts.envelope.eightBit).toBe(expected);
});

it.each([
  ['too many fields', 'a:\r\n'.repeat(20_001)],
  ['too many continuation lines', `To: a\r\n${' b\r\n'.repeat(20_000)}`],
  ['one endless line', `Subject: ${'x'.repeat(1_100_000)}\r\n`],
])('refuses a header with %s', async (_, header) => {
  const chunks = `${header}\r\nbody\r\n`.match(/.{1,60000}/gs)!;
  await expect(receive(chunks)).rejects.toMatchObject({
    responseCode: 552,
    message: expect.stringContaining('5.3.4 The header is larger'),
  });
});

it('accepts a header with 15,000 recipients, and a body of any number of lines', async () => {
  const to = ' "Ann Smith, Accounting" <ann.smith@accounting.example.org>,\r\n'.repeat(15_000);
  const message = `To: a@x.test,\r\n${to}\r\n${'a: b\r\n'.repeat(200_000)}`;
  expect((await receive(message.match(/.{1,60000}/gs)!)).facts.sizeBytes).toBe(message.length);
});
