// A list of limits keeps the default limit on password guessing.

import { expect, it } from 'vitest';
import { mailConfigOf } from '../../../harness/settings.js';

const OPEN = '{ name: open, of: open-connections, by: client, max: 20 }';
const limit = (name: string, of: string, by: string): string =>
  `{ name: ${name}, of: ${of}, by: ${by}, max: 50, per: 1h }`;

it.each([
  ['an empty list', '', ['logins client 10']],
  ['another limit', OPEN, ['logins client 10']],
  ['its own limit by client', limit('auth', 'failed-logins', 'client'), ['auth client 50']],
  ['its own limit of that name', limit('logins', 'failed-logins', 'user'), ['logins user 50']],
  [
    'a limit by user under another name',
    limit('auth', 'failed-logins', 'user'),
    ['auth user 50', 'logins client 10'],
  ],
  ['a quota called logins', limit('logins', 'messages', 'user'), ['failed-logins client 10']],
  ['the limit turned off by name', `${OPEN}, { max: unlimited, name: logins }`, []],
])('limits failed logins with %s', (_, rows, expected) => {
  const limits = mailConfigOf(`limits: [${rows}]`).limits.filter(
    ({ of }) => of === 'failed-logins',
  );
  expect(limits.map(({ name, by, max }) => `${name} ${by} ${max}`)).toEqual(expected);
});

it('applies the same rule to flags and environment variables', () => {
  const open = 'name=open of=open-connections by=client max=20';
  expect(mailConfigOf('', [], { LIMITS: open }).limits).toHaveLength(2);
  expect(mailConfigOf('', [`-limits=${open}, name=logins max=unlimited`]).limits).toHaveLength(1);
});

it('does not take a misspelt name for turning the limit off', () => {
  expect(() => mailConfigOf('limits: [{ name: login, max: unlimited }]')).toThrow('limits[0]');
});
