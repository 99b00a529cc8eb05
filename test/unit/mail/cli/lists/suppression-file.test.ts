// The file formats of `smtp suppressions import` and `export`.

import { expect, it } from 'vitest';
import {
  CSV_HEADER,
  csvLine,
  decodeSuppressionFile,
  parseSuppressionFile,
} from '../../../../../src/mail/cli/lists/suppression-file.js';

it.each([
  'a@x.test\rb@x.test',
  '# old, "bad\n\n  a@x.test  # left, c@x.test\n#c@x.test\n<b@x.test>\n',
  'a@x.test, b@x.test',
  '"Smith, Ann" <a@x.test>\nmailto:b@x.test;',
  'Ann,a@x.test,2020\n,,\nBob,b@x.test,2021',
  'status,reason,email,created\r\n5.1.1,"550 <c@x.test>,\r\n""gone""",a@x.test,1\r\n,,b@x.test,2',
  'From,EmailAddress\nc@x.test,a@x.test\nc@x.test,b@x.test',
  '"Address", "Email Address"\n"1 Main St, Town", "a@x.test"\n, "b@x.test" ',
  'sep=;\nName;E-Mail-Adresse\nSmith, Ann;a@x.test\n;b@x.test',
  'Name\tEmail\n\ta@x.test\nBob\tb@x.test',
  '#,Courriel\n#1,a@x.test\n#2,b@x.test',
  'Order,Email\n#A-1,a@x.test\n#A-2,b@x.test',
  'Bounces, May 2026\n\nFrom;Email\nc@x.test;a@x.test\nc@x.test;b@x.test',
  '["a@x.test", "b@x.test"]',
  '[\n{"email": "a@x.test"},\n{"email": "b@x.test", "tags": []}\n]',
  '{"address":"a@x.test"}\r\n{"address":"b@x.test"}\r\n',
  '{"bounces": ["a@x.test"], "bounce_codes": [550], "optOuts": [{"email": "b@x.test"}]}',
  '{"account": "c@x.test", "data": {"bounces": ["a@x.test"], "complaints": ["b@x.test"]}}',
  '{"email":"a@x.test","cc":["c@x.test"]}\n{"who":"b@x.test","cc":["c@x.test"]}',
  '{"SuppressedDestination":{"EmailAddress":"a@x.test","Cc":["c@x.test"]}}\n["b@x.test"]',
])('reads %j', (text) => {
  expect(parseSuppressionFile(text)).toMatchObject({
    entries: [{ address: 'a@x.test' }, { address: 'b@x.test' }],
    skipped: [],
    warnings: [],
  });
});

it.each([1_700_000_000.5, '2023-11-14T23:13:20.500000+01:00'])(
  'reads the output of the AWS CLI with the time %s',
  (LastUpdateTime) => {
    const item = { EmailAddress: 'a@x.test', Reason: 'COMPLAINT', LastUpdateTime };
    const page = JSON.stringify(
      { SuppressedDestinationSummaries: [item], NextToken: 'x' },
      null,
      4,
    );
    const entry = { address: 'a@x.test', reason: 'COMPLAINT', addedAt: 1_700_000_000_500 };
    expect(parseSuppressionFile(`${page}\n${page}\n`).entries).toEqual([entry, entry]);
    expect(() => parseSuppressionFile(page.slice(0, -3))).toThrow('invalid JSON');
  },
);

it('warns if the last page of the AWS CLI is missing', () => {
  const page = (NextToken?: string) =>
    JSON.stringify({ SuppressedDestinationSummaries: [{ EmailAddress: 'a@x.test' }], NextToken });
  expect(parseSuppressionFile(page('x')).warnings).toEqual([expect.stringContaining('NextToken')]);
  expect(parseSuppressionFile(`${page('x')}\n${page()}`).warnings).toEqual([]);
});

it.each([
  [{ items: ['a@x.test'], contacts: ['c@x.test'], unsubscribes: ['b@x.test'] }, 'contacts'],
  [{ subscribers: ['c@x.test'], spam_reports: ['a@x.test', 'b@x.test'] }, 'subscribers'],
  [{ bounces: [], contacts: ['c@x.test'], opted_out: ['a@x.test', 'b@x.test'] }, 'contacts'],
])('names the list that it leaves out of %j', (lists, name) => {
  expect(parseSuppressionFile(JSON.stringify(lists))).toMatchObject({
    entries: [{ address: 'a@x.test' }, { address: 'b@x.test' }],
    warnings: expect.arrayContaining([expect.stringContaining(`left out: ${name} (`)]),
  });
});

it.each([
  [{ TotalCount: 253, Bounces: ['a@x.test'] }, '1 of 253'],
  [{ results: ['a@x.test'], links: [{ rel: 'next', href: '/2' }] }, 'next page'],
  [{ items: ['a@x.test'], paging: { next: '/2' } }, 'next page'],
])('warns that %j is incomplete', (page, words) => {
  const { warnings } = parseSuppressionFile(JSON.stringify(page));
  expect(warnings).toEqual([expect.stringContaining(words)]);
});

it.each([
  '{"TotalCount": 2, "Bounces": ["a@x.test"]}\n{"TotalCount": 2, "Bounces": ["b@x.test"]}',
  '{"results": ["a@x.test"], "links": [{"rel": "first", "href": "/1"}]}',
  '{"items": ["a@x.test"], "paging": {"next": "/2"}}\n{"items": [], "paging": {"next": "/2"}}',
])('takes %j for complete', (text) => {
  expect(parseSuppressionFile(text).warnings).toEqual([]);
});

it('does not read the subscribers in place of an empty list of opt-outs', () => {
  const text = JSON.stringify({ subscribers: [{ email: 'a@x.test' }], unsubscribes: [] });
  expect(parseSuppressionFile(text)).toMatchObject({
    entries: [],
    warnings: [expect.stringContaining('left out: subscribers')],
  });
});

it('warns if it reads a list only because it comes first', () => {
  const { warnings } = parseSuppressionFile('{"items": ["a@x.test"], "bounces": ["b@x.test"]}');
  expect(warnings).toEqual([expect.stringContaining('also read items')]);
});

it.each([
  'recipient,type\na@x.test,transactional\nb@x.test,non_transactional',
  'email,type\na@x.test,\nb@x.test,Marketing',
  'recipient,transactional,non_transactional\na@x.test,true,true\nb@x.test,,true',
])('lists the marketing opt-out in %j, unless told to skip it', (text) => {
  expect(parseSuppressionFile(text)).toMatchObject({
    entries: [{ address: 'a@x.test' }, { address: 'b@x.test' }],
    doubtful: { marketing: 1 },
  });
  expect(parseSuppressionFile(text, { skipMarketing: true })).toMatchObject({
    entries: [{ address: 'a@x.test' }],
    ignored: { marketing: 1 },
  });
});

it.each(['1/2/99', 'forever', '0001-01-01T00:00:00Z', '1970-01-01'])(
  'lists a row with the expiry %s permanently, unless told to skip it',
  (expiry) => {
    const text = `email,expires\na@x.test,${expiry}\nb@x.test,2020-01-01`;
    const file = parseSuppressionFile(text);
    expect(file.entries).toEqual([{ address: 'a@x.test', reason: '' }]);
    expect(file).toMatchObject({ doubtful: { invalidExpiry: 1 }, ignored: { expired: 1 } });
    expect(parseSuppressionFile(text, { skipInvalidExpiry: true })).toMatchObject({
      entries: [],
      skipped: [{ line: 2 }],
    });
  },
);

it('names the lines that it skips, and never guesses between two columns', () => {
  const { skipped } = parseSuppressionFile('a@x.test\n\n@x.test\n*@x.test\na b@x.test');
  expect(skipped.map(({ line }) => line)).toEqual([3, 4, 5]);
  const text = 'Von,An\nc@x.test,a@x.test';
  expect(parseSuppressionFile(text).skipped[0]?.what).toContain('--column');
  expect(parseSuppressionFile(text, { column: 'an' }).entries).toMatchObject([
    { address: 'a@x.test' },
  ]);
  expect(() => parseSuppressionFile(text, { column: 'to' })).toThrow('no column "to"');
  expect(() => parseSuppressionFile('email\n"a@x.test')).toThrow('invalid CSV');
});

it('keeps the addresses and line numbers above a heading', () => {
  expect(parseSuppressionFile('a@x.test\nemail\nb@x.test').entries).toHaveLength(2);
  expect(
    parseSuppressionFile('Title\nVon,An\nc@x.test,none', { column: 'an' }).skipped,
  ).toMatchObject([{ line: 3 }]);
});

it("reads a file in Excel's code page, except for addresses that depend on it", () => {
  const bytes = Buffer.from('Name;E-Mail\r\nJürgen;a@x.test\r\nJörg;jörg@x.test\r\n', 'latin1');
  expect(parseSuppressionFile(decodeSuppressionFile(bytes))).toMatchObject({
    entries: [{ address: 'a@x.test' }],
    skipped: [{ line: 3, what: expect.stringContaining('UTF-8') }],
  });
});

it.each(['+1@x.test', '#a@x.test', '"a, b"@x.test'])(
  'exports %s without a formula, and reads it back',
  (address) => {
    const entry = { address, reason: '=SUM(1;2), "x"' };
    const line = csvLine({ ...entry, source: 'manual', addedAt: 0, expiresAt: null });
    expect(line).not.toMatch(/(?:^|,)"?[=+]/);
    expect(parseSuppressionFile(`${CSV_HEADER}\n${line}`).entries).toEqual([
      { ...entry, source: 'manual', addedAt: 0 },
    ]);
  },
);
