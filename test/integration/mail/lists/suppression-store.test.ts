// What bulk changes of the suppression list cost the store.

import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { parseInfo } from '../../../../src/base/protocol/info-reply.js';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import type { Suppression } from '../../../../src/mail/list-types.js';
import { SuppressionStore } from '../../../../src/mail/lists/suppression-store.js';
import { removeStore, startSingleStore, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';

let server: Daemon;
let store: Awaited<ReturnType<typeof connectStore>>;

beforeAll(async () => {
  server = await startSingleStore();
  store = await connectStore(urlOf(server), { commandTimeoutMs: 30_000 });
});
afterAll(async () => {
  store.close();
  await removeStore(server);
});

function entryOf(number: number, changes: Partial<Suppression> = {}): Suppression {
  const address = `user${number}@example.net`;
  return { address, source: 'import', addedAt: 1, expiresAt: null, reason: '', ...changes };
}

function numbers(count: number, step = 1): number[] {
  return Array.from({ length: count }, (_, at) => at * step);
}

it('imports among existing entries without a lookup for each address', async () => {
  const list = new SuppressionStore(store, 'import:', Date.now);
  const expiresAt = Date.now() + 3_600_000;
  await list.add([entryOf(1, { expiresAt }), entryOf(3, { login: 'shop' })]);
  await list.add(numbers(200, 2).map((number) => entryOf(number, { reason: 'first' })));
  await store.command('config', 'resetstat');
  const { added } = await list.add(numbers(400).map((number) => entryOf(number)));
  const stats = parseInfo(await store.command('info', 'commandstats'));
  expect(stats.cmdstat_zrangebylex).toMatch(/^calls=1,/);
  expect([added, await list.count()]).toEqual([200, 401]);
  expect(await list.get('user1@example.net', 'shop')).toMatchObject({ expiresAt: null });
  expect(await list.get('user2@example.net', 'shop')).toMatchObject({ reason: 'first' });
  // These two span too many entries for one read.
  expect(await list.add([entryOf(0), entryOf(999)])).toMatchObject({ added: 1 });
});

it('removes scattered entries in one write', async () => {
  const list = new SuppressionStore(store, 'remove:', Date.now);
  await list.add(numbers(2_000).map((number) => entryOf(number, { login: `app${number % 10}` })));
  const scripts = vi.spyOn(store, 'script');
  expect(await list.remove({ login: 'app7' })).toBe(200);
  expect(scripts).toHaveBeenCalledTimes(1);
  expect([await list.remove({}), await list.count()]).toEqual([1_800, 0]);
});
