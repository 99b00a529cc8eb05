// Addresses as devices and scripts write them.

import { expect, it } from 'vitest';
import { readPath } from '../../../../src/mail/address/path.js';

it.each([
  ['<a@example.org>', 'a@example.org'],
  [' <a@example.org>  ', 'a@example.org'],
  ['<>', ''],
  ['<ilo-web01.@host>', 'ilo-web01.@host'],
  ['<a..b@example.org>', 'a..b@example.org'],
  ['<.a@example.org>', '.a@example.org'],
  ['<x@my_host>', 'x@my_host'],
  ['<root>', 'root'],
  ['<a@example.>', 'a@example'],
  ['a@example.org', 'a@example.org'],
  ['root', 'root'],
  ['Bob Smith <a@example.org>', 'a@example.org'],
  ['"Smith, b@example.org"<a@example.org>', 'a@example.org'],
  ['<Bob Smith <a@example.org>>', 'a@example.org'],
  [' <"Smith, Bob"<a@example.org>>', 'a@example.org'],
  ['<"Bob <b@c"@example.org>', '"Bob <b@c"@example.org'],
  ['< a@example.org >', 'a@example.org'],
  ['<<a@example.org>>', 'a@example.org'],
  ['<@relay.test,@other.test:a@example.org>', 'a@example.org'],
  ['<"a b@c>"@example.org>', '"a b@c>"@example.org'],
  ['<a@[192.0.2.1]>', 'a@[192.0.2.1]'],
  ['<a@[IPv6:2001:db8::1]>', 'a@[IPv6:2001:db8::1]'],
  ['<a@bücher.test>', 'a@bücher.test'],
  ['<a@xn--bcher-kva.test>', 'a@bücher.test'],
])('parses %s as %s', (text, address) => {
  expect(readPath(text)).toEqual({ address, rest: '' });
  expect(readPath(`${text} SIZE=10  BODY=8BITMIME`)).toEqual({
    address,
    rest: 'SIZE=10  BODY=8BITMIME',
  });
});

it.each([
  '',
  '<',
  '<a@example.org',
  '<a b@example.org>',
  '<a@example.org>x',
  '<a@>',
  'Bob Smith',
  'Bob a@example.org',
  'Smith, Bob <a@example.org>',
  '<Bob> <a@example.org>',
  'b@example.org <a@example.org>',
  '<b@example.org> a@example.org',
  '<b@example.org <a@example.org>>',
  '<Bob <a@example.org>, Ann <b@example.org>>',
  '<@example.org>',
  '<a@b@c>',
  '<a@.example.org>',
  '<a@b..c>',
  '<a@b c>',
  '<a@[300.1.1.1]>',
  '<a@[::1]>',
  '<a\u0000@b>',
  '<a\u200b@b>',
  '<a@b/c>',
  `<${'a'.repeat(250)}@b.test>`,
])('rejects the invalid address %j', (text) => {
  expect(readPath(text)).toBeNull();
});

it('rejects a long run of quotes without catastrophic backtracking', () => {
  expect(readPath(`<${'"a\\"'.repeat(4_000)}`)).toBeNull();
});
