// Suppressions that apply to one login.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { NO_LOGIN } from '../../../src/mail/address/login-scope.js';
import { EVERYBODY } from '../../../src/mail/address/suppression-entry.js';
import { listKeys } from '../../../src/mail/list-keys.js';
import type { ListPage, Suppression } from '../../../src/mail/list-types.js';
import { SuppressionStore } from '../../../src/mail/lists/suppression-store.js';
import { startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT } from '../../harness/http-api.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sendOne } from './client.js';
import { ListsRig } from './lists-rig.js';
import { removeStore, urlOf } from './store.js';

const NAMESPACE = 'helios:mail:';
let rig: ListsRig;

beforeEach(async () => {
  const store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  onTestFinished(() => removeStore(store));
  rig = await ListsRig.open(urlOf(store));
});

async function listed(flags = ''): Promise<string[]> {
  const { items } = await rig.smtp<ListPage<Suppression>>(`suppressions list ${flags}`.trim());
  return items.map(({ address, login = 'all', reason }) => `${address} ${login} ${reason}`).sort();
}

function entry(login: string | undefined, expiresAt: number | null = null): Suppression {
  return { address: 'ann@b.test', source: 'import', addedAt: 1, expiresAt, reason: 'left', login };
}

it('refuses only the login of an entry, and shows each login its own reason', async () => {
  const node = await rig.node();
  const senderFor = async (name: string) => {
    const { password } = await rig.smtp(`logins add ${name} --senders *`);
    return async (to: string) =>
      (await rig.login(node, name, password)).client.message({ to: [to] });
  };
  const news = await senderFor('news');
  const shop = await senderFor('shop');
  await rig.smtp('suppressions add ann@b.test bob@b.test --login News --reason weekly');
  await rig.smtp('suppressions add bob@b.test cat@b.test --reason lawyer');
  await rig.smtp('suppressions add dan@b.test --login :none --reason cron');
  expect(await news('ann@b.test')).toMatch(/^550 .*weekly/);
  expect(await shop('ann@b.test')).toMatch(/^250/);
  expect(await sendOne(node.smtpPort, { to: ['ann@b.test'] })).toMatch(/^250/);
  expect(await news('bob@b.test')).toMatch(/^550 .*weekly/);
  expect(await shop('bob@b.test')).toMatch(/^550 .*lawyer/);
  expect(await news('cat@b.test')).toMatch(/^550 .*lawyer/);
  expect(await news('dan@b.test')).toMatch(/^250/);
  expect(await sendOne(node.smtpPort, { to: ['dan@b.test'] })).toMatch(/^550 .*cron/);
});

it('imports the rows of an unknown login, and names that login', async () => {
  const file = join(temporaryDirectory(), 'list.csv');
  await rig.smtp('logins add Digest --senders any');
  const rows = ['newsletter', 'DIGEST', ':none', ''].map(
    (login) => `joe@b.test,manual,,,r,${login}`,
  );
  writeFileSync(file, ['address,source,added,expires,reason,login', ...rows].join('\n'));
  const { code, out, error } = await rig.cli(`smtp suppressions import ${file}`);
  expect([code, out]).toEqual([0, expect.stringContaining('Added 4 suppressions')]);
  expect(error.match(/no login \S+/g)).toEqual(['no login newsletter,']);
});

it('lists, exports, imports and removes by login', async () => {
  for (const login of ['news', 'shop', EVERYBODY])
    await rig.smtp(`suppressions add ann@b.test --login ${login} --reason r`);
  const all = ['ann@b.test all r', 'ann@b.test news r', 'ann@b.test shop r'];
  expect(await listed('--login news')).toEqual([all[1]]);
  expect((await rig.cli('smtp suppressions export --login shop')).out).not.toContain('news');
  const file = join(temporaryDirectory(), 'list');
  for (const flag of ['', '--json ']) {
    writeFileSync(file, (await rig.cli(`${flag}smtp suppressions export`)).out);
    expect(await rig.smtp('suppressions remove ann@b.test')).toEqual({ changed: 3 });
    await rig.smtp(`suppressions import ${file}`);
    expect(await listed()).toEqual(all);
  }
  await rig.smtp(`suppressions remove ann@b.test --login ${EVERYBODY}`);
  await rig.smtp('suppressions remove --login shop');
  expect(await listed()).toEqual([all[1]]);

  // In the export of a shop system, `login` is the customer's user name.
  writeFileSync(file, 'email,login,source\nbob@b.test,bob77,manual');
  const refused = await rig.cli(`smtp suppressions import ${file}`);
  expect(refused.error).toMatch(/"bob77".*nothing was added.*--login :everybody/);
  expect(await listed('bob@b.test')).toEqual([]);
  await rig.smtp(`suppressions import ${file} --login ${EVERYBODY}`);
  await rig.smtp(`suppressions import ${file} --login shop`);
  expect(await listed('bob@b.test')).toEqual(['bob@b.test all ', 'bob@b.test shop ']);

  // An export that has lost columns in a spreadsheet still names our logins.
  await rig.smtp('logins add Club --senders any');
  writeFileSync(file, 'address,login\ncat@c.test,CLUB\ndan@c.test,\neve@c.test,:none');
  await rig.smtp(`suppressions import ${file}`);
  expect(await listed('c.test')).toEqual([
    'cat@c.test club ',
    'dan@c.test all ',
    'eve@c.test :none ',
  ]);
});

it('expires, replaces and pages the entries of an address separately', async () => {
  const { store } = (await rig.node()).service;
  const list = new SuppressionStore(store, NAMESPACE, Date.now);
  const later = Date.UTC(2999, 0);
  await list.add([entry('old', 2), entry('shop', later), entry('news'), entry(undefined, later)]);
  await list.add([entry('news', later), { ...entry('shop'), address: 'bob@b.test' }]);
  expect(await store.command('zcard', listKeys(NAMESPACE).suppressions)).toBe(4);
  expect(await list.get('ann@b.test', 'news')).toEqual(entry('news'));
  const first = await list.search({}, { limit: 1 });
  const second = await list.search({}, { limit: 1, cursor: first.next! });
  expect([first.items.length, second.items.length, second.next]).toEqual([3, 1, null]);

  // A delivery withdraws a dead mailbox, but no login's entry.
  await list.add([{ ...entry('bounced', later), source: 'bounce' }]);
  await list.weigh([{ address: 'ann@b.test', at: 5, source: 'n1', destinations: [] }]);
  expect(await list.removeLogin('bounced')).toBe(1);
  expect(await list.removeLogin('shop')).toBe(2);
  expect(await store.command('zcard', listKeys(NAMESPACE).expiries)).toBe(1);
  expect(await list.get('ann@b.test', NO_LOGIN)).toEqual(entry(undefined, later));
});

it('says when an entry for everybody outlasts the removal for a login', async () => {
  await rig.smtp('suppressions add ann@b.test');
  await rig.smtp('suppressions add bob@b.test --login shop');
  const { out } = await rig.cli('smtp suppressions remove ann@b.test bob@b.test --login shop');
  expect(out).toMatch(/^Removed 1 suppression\.\nann@b.test is still suppressed .*:everybody\.$/);
});
