// The shared lists through a failover, an outage and a slot migration, and on Redis or Valkey.

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { claimOf, sealText } from '../../../src/mail/base/sealed-request.js';
import { FlushMarkers } from '../../../src/mail/lists/flush-markers.js';
import { SuppressionStore } from '../../../src/mail/lists/suppression-store.js';
import { Cluster } from '../../harness/cluster.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, leaderOf } from '../../integration/cli/run-cli.js';
import { sendOne } from './client.js';
import { ListsRig, SEALED_KEY } from './lists-rig.js';
import { removeStore, startRedis, urlOf } from './store.js';

/** Fills the lists. `verify` checks that they still apply, and that they can be changed. */
async function setUp(url: string) {
  const rig = await ListsRig.open(url);
  const node = await rig.node();
  const { password } = await rig.smtp('logins add shop --senders any');
  await rig.addDomain();
  await rig.smtp('suppressions add gone@b.test');
  await rig.applySettings({ queue: { max_age: '1h' } });
  const verify = async (): Promise<void> => {
    const send = () => sendOne(node.smtpPort, { to: ['gone@b.test'] });
    await eventually('the recipient is refused', async () => (await send()).startsWith('550'));
    expect(await rig.signaturesVia(node)).toHaveLength(1);
    expect(await rig.loginCode(node, 'shop', password)).toBe(235);
    await rig.smtp('logins disable shop');
    expect(await rig.loginCode(node, 'shop', password)).toBe(535);
    await rig.smtp('suppressions remove b.test');
    expect(await send()).toMatch(/^250/);
    expect((await rig.applySettings({ queue: { max_age: '2h' } })).out).toContain('Revision 2');
    await eventually('the node follows', () => node.settings.facts.revision?.number === 2);
  };
  return { rig, node, password, verify };
}

it('survives the loss of the leader', async () => {
  const cluster = await Cluster.start(3);
  onTestFinished(() => cluster.stop());
  const leader = await cluster.leader();
  const hosts = [leader, ...cluster.others(leader)].map(({ port }) => `127.0.0.1:${port}`);
  const { verify } = await setUp(`valkey://${hosts.join(',')}`);
  await leader.kill();
  await leaderOf(cluster.others(leader));
  await verify();
}, 120_000);

it.skipIf(!HAS_REDIS)(
  'survives an outage of the reference server',
  { timeout: 120_000 },
  async () => {
    const store = await startRedis();
    onTestFinished(() => removeStore(store));
    const { rig, node, password, verify } = await setUp(urlOf(store));
    await store.kill();
    await eventually('the node has lost the store', () => !node.storeUp);
    const late = await rig.node({ store: { command_timeout: '1s' }, queue: { concurrency: 0 } });
    expect(await rig.loginCode(node, 'shop', password)).toBe(235);
    expect(await rig.loginCode(late, 'shop', password)).toBe(454);
    await store.start();
    await eventually(
      'it has a copy',
      async () => (await rig.loginCode(late, 'shop', password)) === 235,
    );
    await verify();
  },
);

it.skipIf(!HAS_REDIS)('notices a flush of the reference server', { timeout: 60_000 }, async () => {
  const store = await startRedis();
  onTestFinished(() => removeStore(store));
  const rig = await ListsRig.open(urlOf(store));
  const { service } = await rig.node();
  const markers = new FlushMarkers(service.store, 'helios:mail:', 0);
  const list = new SuppressionStore(service.store, 'helios:mail:', Date.now);
  await list.add([
    { address: 'a@b.test', source: 'bounce', addedAt: 0, expiresAt: null, reason: '' },
  ]);
  const untilState = (state: string) =>
    eventually(state, async () => (await markers.state('suppressions')) === state, 30_000);
  await untilState('intact');
  await ask(store.port, 'FLUSHALL');
  expect(await markers.lostLists()).toEqual(['suppressions']);
  // The running node remembers the list even without the marker.
  await ask(store.port, 'SCRIPT FLUSH');
  await untilState('lost');
});

async function startTwoStores() {
  const start = () => startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  const stores = await Promise.all([start(), start()]);
  onTestFinished(async () => void (await Promise.all(stores.map(removeStore))));
  return stores;
}

async function migrateLists(first: Daemon, second: Daemon) {
  expect((await at(first, 'shards', 'add', `127.0.0.1:${second.port}`)).code).toBe(0);
  expect((await at(first, 'shards', 'rebalance')).code).toBe(0);
  expect(await ask(first.port, `EXISTS ${SEALED_KEY}`)).toContain('MOVED');
}

it('migrates to another shard', async () => {
  const [first, second] = await startTwoStores();
  const { rig, verify } = await setUp(urlOf(first));
  await migrateLists(first, second);
  expect(await ask(second.port, `EXISTS ${SEALED_KEY}`)).toBe('1');
  for (const list of ['logins', 'domains', 'suppressions']) {
    expect((await http(first, 'GET', `/v1/mail/${list}`)).body).toMatchObject({ items: [{}] });
  }
  await verify();
  const { token } = await rig.smtp<{ token: string }>('token ann');
  const request = { at: Date.now(), method: 'DELETE', path: '/logins/shop', body: {} };
  const sealed = await sealText(token, request);
  await http(first, 'POST', '/v1/mail/sealed-requests', { claim: claimOf(token), sealed });
  expect(await rig.smtp('logins')).toMatchObject({ logins: [] });
}, 120_000);

it.each(['before', 'after'])(
  'doctor reports a flush %s a migration that no mail node has seen',
  async (when) => {
    const [first, second] = await startTwoStores();
    const rig = await ListsRig.open(urlOf(first));
    await rig.smtp('logins add shop --senders any');
    await rig.smtp('suppressions add gone@b.test');
    if (when === 'before') await ask(first.port, 'FLUSHALL');
    await migrateLists(first, second);
    if (when === 'after') {
      expect((await at(first, 'doctor')).out).not.toContain('erased');
      await ask(second.port, 'FLUSHALL');
    }
    await ask(second.port, 'SCRIPT FLUSH');
    const { code, out } = await at(first, 'doctor');
    expect(out).toMatch(/erased the mail logins.*erased the suppression list/s);
    expect(code).toBe(1);
    const { body } = await http(first, 'GET', '/v1/diagnosis');
    expect(JSON.stringify(body)).toContain('erased the suppression list');
  },
);
