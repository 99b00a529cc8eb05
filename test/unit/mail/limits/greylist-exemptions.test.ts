// Whitelists in the format of postgrey, and the sender tags that greylisting ignores.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { stableSender } from '../../../../src/mail/address/tags.js';
import { GreylistExemptions } from '../../../../src/mail/limits/greylist-exemptions.js';
import { mailConfigOf } from '../../../harness/settings.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

const clients = join(directory, 'clients');
const recipients = join(directory, 'recipients');
const CLIENTS = String.raw`# für Partner
Pool.test#no retries
/\Aout[[:digit:]]+\.perl\.test\z/
198.51.100
203.0.113.77/28
2001:0db8:0400::/48
/unclosed(/
/\Qa.b\E/
two words`;
writeFileSync(clients, CLIENTS.replaceAll('\n', '\r'), 'latin1');
writeFileSync(recipients, '\ufeffabuse@\r\nann@ours.test\r\nshop.test\r\n/^ticket-\\d+@/\r\n');

const exemptionsOf = (settings: string) =>
  new GreylistExemptions(mailConfigOf(`smtp: { greylist_exempt: { ${settings} } }`));
const exemptions = exemptionsOf(String.raw`clients: ['/^mx\d{1,2}\.inline\.test$/', 10.0.0.0/8],
  client_files: [${clients}, ${clients}.local], recipient_files: ${recipients}`);

it.each([
  ['192.0.2.1', 'a.POOL.test', true],
  ['192.0.2.1', 'whirlpool.test', false],
  ['192.0.2.1', 'pool.test.other.test', false],
  ['192.0.2.1', 'OUT12.perl.test', true],
  ['192.0.2.1', 'mx12.inline.test', true],
  ['192.0.2.1', 'mx123.inline.test', false],
  ['::ffff:198.51.100.9', '', true],
  ['203.0.113.65', '', true],
  ['203.0.113.80', '', false],
  ['2001:db8:400::1', '', true],
  ['10.1.2.3', '', true],
])('client %s named %j is exempt: %s', (client, name, expected) => {
  expect(exemptions.covers(client, name, 'bob@ours.test')).toBe(expected);
});

it.each([
  ['Postmaster', true],
  ['postmaster@ours.test', true],
  ['abuse+x@ours.test', true],
  ['Ann+x@ours.test', true],
  ['ann@other.test', false],
  ['bob@eu.shop.test', true],
  ['ticket-7@ours.test', true],
])('recipient %s is exempt: %s', (recipient, expected) => {
  expect(exemptions.covers('192.0.2.1', '', recipient)).toBe(expected);
});

it('reports skipped lines and a missing file', () => {
  const places = exemptions.warnings.map((text) => text.split(': ')[0]);
  expect(places).toEqual([7, 8, 9].map((line) => `${clients}:${line}`));
  expect(() => exemptionsOf(`client_files: ${clients}.gone`)).toThrow(/client_files: .*ENOENT/);
});

it.each([
  ['prvs=0123abcdef=ann', 'prvs=0124fedcba=ann', true],
  ['ann+one', 'ann', true],
  ['list-return-17-bob=ours.test', 'list-return-18-bob=ours.test', true],
  ['0100018f2a-3c4d-abcd-000000', '0100018f9b-77e1-4f02-000000', true],
  ['srs0=abcx=7q=far.test=joe', 'srs0=xyzw=7r=far.test=joe', true],
  ['ann', 'bob', false],
  ['user1', 'user2', false],
])('the senders %s and %s match: %s', (one, other, expected) => {
  expect(stableSender(`${one}@a.test`) === stableSender(`${other}@a.test`)).toBe(expected);
});

it('skips patterns that would overwhelm the regex compiler', () => {
  const file = join(directory, 'complex');
  const patterns = [
    `${'(?:a|'.repeat(20_000)}b${')+'.repeat(20_000)}`,
    '(a|b)'.repeat(20_000),
    'a?'.repeat(100_000),
    'a'.repeat(100_000),
  ];
  writeFileSync(file, patterns.map((pattern) => `/${pattern}/`).join('\n'));
  const complex = exemptionsOf(`client_files: [${file}]`);
  expect(complex.covers('192.0.2.1', 'a.test', 'x@ours.test')).toBe(false);
  expect(complex.warnings).toHaveLength(patterns.length);
});
