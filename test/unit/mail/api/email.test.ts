// The rules for a request's fields that the round trip in test/e2e/smtp does not draw.

import { text as readText } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { composeMessage } from '../../../../src/mail/api/compose.js';
import { type Email, parseEmail } from '../../../../src/mail/api/email.js';
import { parseRequestBody } from '../../../../src/mail/api/request-body.js';
import { systemEntropy } from '../../../../src/platform/crypto/entropy.js';

const MAIL = { from: 'shop@example.org', to: 'ann@example.net', subject: 'Order', text: 'Thanks' };

function parse(fields: object): Email {
  const body = Buffer.from(JSON.stringify({ ...MAIL, ...fields }));
  const email = parseEmail(parseRequestBody(body), 100);
  if (email instanceof Error) throw email;
  return email;
}

const attached = (file: object) => parse({ attachments: [file] }).attachments[0]!;
const many = <T>(length: number, item: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => item(at));

async function unfolded(fields: object): Promise<string> {
  const { chunks } = composeMessage(parse(fields), systemEntropy);
  return (await readText(chunks)).replaceAll('\r\n ', ' ');
}

describe('a string as content', () => {
  it.each([
    ['aGk=', 'a.txt', 'hi'],
    ['aGk', 'a.txt', 'hi'],
    ['aGk\n', 'a.bin', 'hi'],
    ['\n  aGk= \n\n', 'a.csv', 'hi'],
    ['Thanks', 'a.txt', 'Thanks'],
    ['name\ndate\n', 'a.csv', 'name\ndate\n'],
    ['# Notes', 'a.md', '# Notes'],
    ['{"a":1}', 'a.json', '{"a":1}'],
  ])('%j in %s means %j', (content, filename, meant) => {
    expect(attached({ content, filename }).bytes.toString()).toBe(meant);
  });

  it.each(['name\ndate\n', `${'A'.repeat(64)}\n${'A'.repeat(68)}`, `${'A'.repeat(56)}\nAAAA`])(
    '%j is refused in a binary file',
    (content) => {
      expect(() => attached({ content, filename: 'a.pdf' })).toThrow('attachments.0.content');
    },
  );

  it('is refused as a data: URL, which would arrive undecoded', () => {
    const file = { content: 'data:text/csv;base64,aGk=', filename: 'a.csv' };
    expect(() => attached(file)).toThrow(/content: .*data: URL/);
  });

  it('may have hundreds of thousands of lines of base64', () => {
    const content = `${'QUJD'.repeat(15)}\n`.repeat(400_000);
    expect(attached({ content }).bytes.length).toBe(45 * 400_000);
  });
});

describe('the type of an attachment', () => {
  it("has a calendar's method, unless the caller gives one", () => {
    const content = 'BEGIN:VCALENDAR\nMETHOD:CANCEL\nEND:VCALENDAR\n';
    const given = { content, content_type: 'text/calendar; method=REQUEST' };
    expect(attached({ content, filename: 'a.ics' }).params).toEqual({
      charset: 'utf-8',
      method: 'CANCEL',
    });
    expect(attached(given).params.method).toBe('REQUEST');
  });

  it("keeps the caller's charset for bytes", () => {
    const file = { content: [0xe9], content_type: 'text/csv; charset=iso-8859-1' };
    expect(attached(file).params).toEqual({ charset: 'iso-8859-1' });
  });

  it.each([
    ['Subject: a\r\n\r\nb', 'message/rfc822', '7bit'],
    [`Subject: a\r\n\r\n${'é'.repeat(499)}\r\n`, 'message/rfc822', '8bit'],
    ['Subject: a\n\nb', 'application/octet-stream', 'base64'],
  ])('is that of a message only if it can travel as one (%#)', (content, type, encoding) => {
    expect(attached({ content, filename: 'a.eml' })).toMatchObject({ type, encoding });
  });
});

it.each([
  ['In-Reply-To', 'a@example.org', '<a@example.org>'],
  ['Date', '2030-01-02T03:04:05.000+00:00', 'Wed, 02 Jan 2030 03:04:05 +0000'],
  ['X-Note', '=?utf-8?Q?a?=\r\n =?utf-8?Q?b?=', '=?utf-8?Q?a?= =?utf-8?Q?b?='],
  [
    'Reply-To',
    '"é, a" <a@b.example>, c@bücher.example',
    '=?UTF-8?B?w6ksIGE=?= <a@b.example>, c@xn--bcher-kva.example',
  ],
  ['text', 'a', 'a'],
])('writes %s: %j as a valid field', async (name, value, written) => {
  expect(await unfolded({ headers: { [name]: value } })).toContain(`\r\n${name}: ${written}\r\n`);
});

it('refuses a long list for its length, without reading its items', () => {
  const lists = {
    cc: Array(101).fill(0),
    tags: Array(101).fill(0),
    attachments: Array(101).fill(0),
    headers: Object.fromEntries(many(101, (at) => [at, 0])),
  };
  for (const [name, list] of Object.entries(lists))
    expect(() => parse({ [name]: list })).toThrow(
      new RegExp(`^${name}: expected at most 100 \\w+$`),
    );
  expect(() => parse(lists.headers)).toThrow(/^expected at most 100 items$/);
});

it('takes as many tags and recipients as applications use, and refuses other tags', () => {
  const tags = many(75, (at) => ({ name: `name_${at}`, value: crypto.randomUUID() }));
  const to = (count: number) => many(count, (at) => `user${at}@example.net`);
  expect(Object.keys(parse({ tags, to: to(50) }).tags!)).toHaveLength(75);
  expect(parse({ tags: [{ name: 'a', value: '' }] }).tags).toEqual({ a: '' });
  expect(() => parse({ tags, to: to(100) })).toThrow('tags: expected at most 2000 characters');
  expect(() => parse({ tags: [tags[0], tags[0]] })).toThrow('tags: expected each name only once');
  expect(() => parse({ tags: [{ name: 'a', value: 'b c' }] })).toThrow('tags.0.value');
});
