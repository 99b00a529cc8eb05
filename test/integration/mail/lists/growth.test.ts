// A change of one stored record, and an idle poll, do not handle the other records.

import { expect, it, vi } from 'vitest';
import type { StoreCalls } from '../../../../src/client/connection/call-policy.js';
import type { JobStore } from '../../../../src/client/jobs/store.js';
import { removeLogin } from '../../../../src/mail/admin/logins.js';
import { listKeys } from '../../../../src/mail/list-keys.js';
import { CachedSettings } from '../../../../src/mail/lists/cached-settings.js';
import { ListCache } from '../../../../src/mail/lists/list-cache.js';
import { loginWithoutPassword } from '../../../../src/mail/lists/login-record.js';
import { RecordProblems } from '../../../../src/mail/lists/record-problems.js';
import { SealedStore } from '../../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import { SETTINGS_NAME } from '../../../../src/mail/lists/settings-record.js';
import { ListSummaries } from '../../../../src/mail/lists/summaries.js';
import { SettingsFollower } from '../../../../src/mail/settings/settings-follower.js';
import { silentLogger as log } from '../../../../src/observe/logger.js';
import { systemClock as clock } from '../../../../src/platform/time/clock.js';
import { countedStore } from '../counted-store.js';

const namespace = 'mail:';

function listsIn(store: JobStore) {
  const sealed = new SealedStore(store, namespace, new Sealer(['s'.repeat(32)]));
  const putLogin = (name: string, isDisabled = false) =>
    sealed.update('login', name, () => ({ ...loginWithoutPassword(name), isDisabled }));
  return {
    sealed,
    putLogin,
    addLogins: () => Promise.all(Array.from({ length: 100 }, (_, at) => putLogin(`tenant${at}`))),
    putSettings: (at: number, routes: string) =>
      sealed.update('settings', SETTINGS_NAME, () => ({
        revisions: [{ number: at, at, texts: { routes } }],
      })),
  };
}

it('a node examines only the changed login for problems', async () => {
  const { sealed, putLogin, addLogins } = listsIn((await countedStore()).store);
  await addLogins();
  const isInFiles = vi.fn((name: string) => name === 'tenant7');
  const finder = new RecordProblems({ logins: { isInFiles }, dkimKeys: [], canLogIn: true });
  let problems: string[] = [];
  const cache: ListCache = new ListCache(sealed, log, (changed) => {
    problems = finder.update(cache, changed);
  });
  await cache.refresh();
  isInFiles.mockClear();
  await putLogin('newcomer');
  await cache.refresh();
  expect(isInFiles.mock.calls).toEqual([['newcomer']]);
  expect(problems).toEqual(["this node's files take precedence for tenant7"]);
  await putLogin('tenant7', true);
  await cache.refresh();
  expect(problems).toEqual([]);
});

it('showing or removing one login does not list the others', async () => {
  const { store, trafficOf } = await countedStore();
  const { sealed, addLogins } = listsIn(store);
  await addLogins();
  const { commands } = await trafficOf(async () => {
    await removeLogin({ store, db: 0, namespace, nodes: [], clock, warn() {}, sealed }, 'tenant1');
    const summaries = new ListSummaries(store, namespace);
    expect(await summaries.logins({ name: 'tenant1' })).toMatchObject({ total: 99, items: [] });
    expect((await summaries.logins({ name: 'tenant2' })).items).toHaveLength(1);
  });
  expect(commands).not.toContain('hkeys');
});

it('large shared settings are read when they change, and otherwise rarely', async () => {
  const { store, trafficOf } = await countedStore();
  const { sealed, putLogin, putSettings } = listsIn(store);
  const cache = new CachedSettings();
  const poll = async (times: number): Promise<void> => {
    for (let left = times; left > 0; left -= 1) await cache.refresh(sealed, await sealed.state());
  };
  await putSettings(1, 'x'.repeat(100_000));
  await poll(1);
  await putLogin('newcomer');
  expect((await trafficOf(() => poll(30))).bytes).toBeLessThan(10_000);
  await putSettings(2, 'y'.repeat(100_000));
  await poll(1);
  expect(cache.record?.revisions[0]?.number).toBe(2);
  await store.command('hset', listKeys(namespace).sealed, `settings:${SETTINGS_NAME}`, 'damaged');
  await poll(70);
  expect(cache.state).toBe('unreadable');
});

it('an idle node does not compare its own routes with the shared ones again', async () => {
  const { store } = await countedStore();
  const { sealed, putSettings } = listsIn(store);
  await putSettings(1, 'shared');
  const readHost = vi.fn(() => 'own');
  const route = Object.defineProperty({}, 'host', { get: readHost, enumerable: true });
  const cache = new CachedSettings();
  const own = { namespace, storeUrl: { db: 0 }, routes: [route] };
  const follower = new SettingsFollower(own as never, {
    rows: { routes: { path: 'routes' } } as never,
    store: { ...store, up: true } as StoreCalls,
    async load() {
      await cache.refresh(sealed, await sealed.state());
      return cache;
    },
    merge: (_, texts) => ({ ...own, routes: [{ host: texts.routes }] }) as never,
    use() {},
    onChange() {},
    log,
  });
  await follower.poll();
  readHost.mockClear();
  await follower.poll();
  expect(follower.facts.overridden).toEqual(['routes']);
  expect(readHost).not.toHaveBeenCalled();
});
