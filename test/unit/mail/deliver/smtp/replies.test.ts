// Multiline replies whose lines disagree about the code.

import { expect, it } from 'vitest';
import { ReplyBuffer } from '../../../../../src/mail/deliver/smtp/replies.js';

it.each([
  ['220-mx.test ESMTP\r\n521 5.7.1 blocked\r\n', 521, '521 5.7.1 blocked'],
  ['250-scanning\r\n451-disk\r\n451 full\r\n', 451, '451-disk\n451 full'],
  ['451-disk full\r\n250 ok\r\n', 451, '451-disk full\n250 ok'],
])(
  'the multiline reply %j is a refusal because one line has an error code',
  (output, code, text) => {
    const replies = new ReplyBuffer();
    replies.add(Buffer.from(output));
    expect(replies.take()).toEqual({ code, text });
  },
);
