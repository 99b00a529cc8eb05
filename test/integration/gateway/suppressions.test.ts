// Adding and searching suppressions over HTTP.

import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Suppression } from '../../../src/mail/list-types.js';
import { startGateway, type TestGateway } from './test-gateway.js';

const PATH = '/v1/mail/suppressions';

let gateway: TestGateway;

beforeEach(async () => {
  gateway = await startGateway();
});
afterEach(() => gateway.close());

it('lists each address once and permanently, and audits the request', async () => {
  const request = { addresses: ['Ann <Ann@b.test>', 'ann@b.test'], reason: 'unsubscribed' };
  expect((await gateway.call('POST', PATH, request)).body).toEqual({ changed: 1 });
  expect((await gateway.call('POST', PATH, request)).body).toEqual({ changed: 0 });
  expect((await gateway.call('GET', PATH)).body.items).toMatchObject([
    { address: 'ann@b.test', source: 'manual', expiresAt: null, reason: 'unsubscribed' },
  ]);
  await expect
    .poll(async () => JSON.stringify((await gateway.call('GET', '/admin/audit')).body))
    .toMatch(/add suppressions .*reason=unsubscribed Ann <Ann@b.test>/);
});

it.each(['b.test', '*@b.test', 'a\tb@b.test', 'a@b.test, c@b.test'])(
  'adds nothing from a request with %j',
  async (wrong) => {
    const { status } = await gateway.call('POST', PATH, { addresses: ['ann@b.test', wrong] });
    expect([status, (await gateway.call('GET', PATH)).body.total]).toEqual([400, 0]);
  },
);

it('needs access to the list, and to no other key', async () => {
  const addAs = async (name: string, ...keys: string[]): Promise<number> => {
    const login = gateway.user(name, ...keys, '+@all', '-@dangerous');
    return (await gateway.call('POST', PATH, { addresses: ['ann@b.test'] }, login)).status;
  };
  expect(await addAs('shop', '~shop:*')).toBe(403);
  const keys = ['suppressions', 'expiries'].map((key) => `~helios:mail:{cluster}:lists:${key}`);
  expect(await addAs('lists', ...keys)).toBe(200);
});

it('finds the entries that apply to a login, or only its own', async () => {
  for (const login of ['shop', 'news', undefined])
    await gateway.call('POST', PATH, { addresses: ['ann@b.test'], login });
  const loginsOf = async (query: string): Promise<string[]> => {
    const items = (await gateway.call('GET', `${PATH}?${query}`)).body.items as Suppression[];
    return items.map(({ login = 'everybody' }) => login).sort();
  };
  expect(await loginsOf('applies_to=Shop')).toEqual(['everybody', 'shop']);
  expect(await loginsOf('applies_to=:everybody')).toEqual(['everybody']);
  expect(await loginsOf('login=shop')).toEqual(['shop']);
});
