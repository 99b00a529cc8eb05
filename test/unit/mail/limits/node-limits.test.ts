// A list of limits keeps the default limits.

import { expect, it } from 'vitest';
import { limitForClient } from '../../../../src/mail/limits/default-limit.js';
import { commonSettingDigests } from '../../../../src/mail/settings/common-settings.js';
import { withSharedSettings } from '../../../../src/mail/settings/shared-settings.js';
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

it.each([
  ['an empty list', '', ['ip client 100']],
  ['another limit', OPEN, ['ip client 100']],
  [
    'a limit of the cluster',
    limit('all', 'connections', 'cluster'),
    ['all cluster 50', 'ip client 100'],
  ],
  ['its own limit by client', limit('rate', 'connections', 'client'), ['rate client 50']],
  ['its own limit of that name', limit('ip', 'messages', 'client'), []],
  ['the limit turned off by name', `${OPEN}, { name: ip, max: unlimited }`, []],
])('limits connections with %s', (_, rows, expected) => {
  const limits = mailConfigOf(`limits: [${rows}]`).limits.filter(({ of }) => of === 'connections');
  expect(limits.map(({ name, by, max }) => `${name} ${by} ${max}`)).toEqual(expected);
});

it('exempts mynetworks from the default that a list keeps, also in shared settings', () => {
  const smtp = 'smtp: { mynetworks: [10.0.0.0/8] }';
  const shared = { limits: 'name=open of=open-connections by=client max=20' };
  for (const { limits } of [
    mailConfigOf(`${smtp}\nlimits: [${OPEN}]`),
    withSharedSettings(mailConfigOf(smtp), shared),
  ]) {
    const kept = limits.find(({ name }) => name === 'ip')!;
    expect(limitForClient(kept, '192.0.2.1').max).toBe(100);
    expect(limitForClient(kept, '10.1.2.3').max).toBeGreaterThan(1_000_000);
  }
});

it('gives a list another digest if it turns the connection limit off', () => {
  const digestOf = (rows: string) => commonSettingDigests(mailConfigOf(`limits: [${rows}]`)).limits;
  expect(digestOf(OPEN)).not.toBe(digestOf(`${OPEN}, { name: ip, max: unlimited }`));
});

it('applies the same rule to flags and environment variables', () => {
  const open = 'name=open of=open-connections by=client max=20';
  expect(mailConfigOf('', [], { LIMITS: open }).limits).toHaveLength(3);
  expect(mailConfigOf('', [`-limits=${open}, name=logins max=unlimited`]).limits).toHaveLength(2);
});

it('does not take a misspelt name for turning the limit off', () => {
  expect(() => mailConfigOf('limits: [{ name: login, max: unlimited }]')).toThrow('limits[0]');
});
