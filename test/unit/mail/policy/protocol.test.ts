// Parsing of valid and invalid Postfix policy requests.

import { describe, expect, it } from 'vitest';
import { formatAnswer, RequestReader } from '../../../../src/mail/policy/protocol.js';
import { RECIPIENT, requestOf } from '../../../harness/policy-client.js';

function read(reader: RequestReader, text: string | Buffer): Record<string, string>[] {
  return [...reader.read(Buffer.from(text))].map((each) => Object.fromEntries(each));
}

describe('a request', () => {
  const text = requestOf({ ...RECIPIENT, instance: '1f2.65a0.3b.0', sasl_username: 'jörg=x' });

  it('is parsed identically for any chunking', () => {
    const [unchunked] = read(new RequestReader(), text);
    expect(unchunked).toMatchObject({
      protocol_state: 'RCPT',
      sasl_username: 'jörg=x',
      stress: '',
    });
    const reader = new RequestReader();
    const pieces = [...Buffer.from(`${text}${text}`)].flatMap((byte) =>
      read(reader, Buffer.from([byte])),
    );
    expect(pieces).toEqual([unchunked, unchunked]);
    expect(reader.isInside).toBe(false);
  });

  it('may have unknown and repeated attributes, CRLF, or nothing at all', () => {
    const reader = new RequestReader();
    expect(read(reader, 'new=\r\nsender=a\r\nsender=b\r\n\r\n\n')).toEqual([
      { new: '', sender: 'b' },
      {},
    ]);
    expect(read(reader, 'sender=')).toEqual([]);
    expect(reader.isInside).toBe(true);
  });

  it.each([
    ['NUL', 'sender=a\0b\n', /NUL/],
    ['another protocol', 'GET / HTTP/1.1\r\n', /not name=value/],
    ['a line that does not end', `sender=${'x'.repeat(70_000)}`, /more than 64 kB/],
    ['a million lines', 'a=b\n'.repeat(250_000), /more than 64 kB/],
  ])('is rejected if it is %s', (_, bytes, problem) => {
    expect(() => read(new RequestReader(), bytes)).toThrow(problem);
  });
});

it('an answer is one line of ASCII', () => {
  expect(formatAnswer('450 4.7.1 Too many messages from jörg\n\naction=OK')).toBe(
    'action=450 4.7.1 Too many messages from j?rg??action=OK\n\n',
  );
});
