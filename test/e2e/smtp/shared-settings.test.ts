// Mail nodes and policy servers follow `helios-cli smtp settings`, and keep to it when the store
// loses the settings.

import type { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { Cluster } from '../../../src/client/coordination/cluster.js';
import { addRevision, readSettings } from '../../../src/mail/admin/settings.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { PolicyServer } from '../../../src/mail/policy/policy-server.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { PolicyClient } from '../../harness/policy-client.js';
import { policyConfigOf } from '../../harness/settings.js';
import { eventually } from '../../harness/waiting.js';
import { queueIdOf, sendOne } from './client.js';
import { ListsRig, SEALED_KEY, SECRET } from './lists-rig.js';
import { type Sink, startSink } from './next-hop.js';
import {
  clusterFlags,
  connectCalls,
  emptyStore,
  IS_CLUSTER,
  removeStore,
  startStore,
  storeClient,
  urlOf,
} from './store.js';

/** `doctor` and the audit log need Helios. */
const IS_HELIOS = !process.env.HELIOS_TEST_STORE?.startsWith('redis');
const FIELD = 'settings:mail';
const NEW_SECRET = 'the-second-secret-of-these-tests-0123456789';

describe('shared settings', () => {
  let store: Daemon;
  let redis: Redis;
  let rig: ListsRig;
  /** The next hop of the shared settings. `rig.sink` is that of the nodes' files. */
  let shared: Sink;

  const apply = (settings: object, flags = '') => rig.applySettings(settings, flags);
  const toShared = (): object => ({ next_hop: { host: `127.0.0.1:${shared.port}` } });
  const arrival = (sink: Sink, reply: string) =>
    eventually('the message arrives', () =>
      sink.received.some(({ queueId }) => queueId === queueIdOf(reply)),
    );
  const expectDelivery = async (node: SmtpNode, sink: Sink): Promise<void> => {
    const reply = await sendOne(node.smtpPort);
    expect(reply).toMatch(/^250/);
    await arrival(sink, reply);
  };
  const expectRefusal = async (node: SmtpNode, problem: string): Promise<void> => {
    expect(await sendOne(node.smtpPort)).toMatch(/^451/);
    expect((await fetch(`http://127.0.0.1:${node.httpPort}/readyz`)).status).toBe(503);
    expect(node.settings.facts.problem).toContain('not loaded since the start');
    if (IS_HELIOS) expect(await rig.doctor()).toContain(problem);
  };
  const notices = (node: SmtpNode, problem: string) =>
    eventually(problem, async () => {
      await node.settings.poll();
      return node.settings.facts.problem.includes(problem);
    });

  // A flush leaves its markers in the store, so each test has its own.
  beforeEach(async () => {
    [store, shared] = await Promise.all([startStore(), startSink()]);
    redis = storeClient(store);
    onTestFinished(() => Promise.all([removeStore(store), shared.close()]).then(() => {}));
    rig = await ListsRig.open(urlOf(store));
  });
  afterEach(() => redis.disconnect());

  it('take precedence on all nodes, also after a reload, until they are rolled back', async () => {
    const one = await rig.node();
    const two = await rig.node();
    const dryRun = await apply(toShared(), ' --dry-run');
    expect(dryRun.out).toContain(`+ next_hop.port: ${shared.port}`);
    expect(await redis.hexists(SEALED_KEY, FIELD)).toBe(0);

    const { code, out } = await apply(toShared());
    expect(out).toContain('SMTP node n2 uses revision 1, instead of its own next_hop.port');
    expect(code).toBe(0);
    await rig.reload(one, {});
    for (const node of [one, two, await rig.node()]) await expectDelivery(node, shared);
    expect(await rig.doctor()).not.toContain('settings');

    const second = await apply({ queue: { destination_rate: 6000 } });
    expect(second.out).toContain('- next_hop.host: 127.0.0.1');
    await expectDelivery(one, rig.sink);
    expect((await rig.cli('smtp settings rollback')).out).toContain('Revision 3 is stored');
    await expectDelivery(one, shared);
    expect((await rig.cli('smtp settings rollback 0')).code).toBe(0);
    await expectDelivery(two, rig.sink);
    await expectDelivery(await rig.node({ lists: {} }), rig.sink);
  });

  it('are taken from a whole smtp.yaml, and are shown in a form that can be applied', async () => {
    const { code, error } = await apply({
      store: { password_file: '/no/such/file' },
      smtp: { ports: [25, 587] },
      limits: [{ name: 'a', of: 'messages', by: 'user', max: 5, per: '1h' }],
      bounces: { return_domains: [] },
      next_hop: {
        password: 'hunter2',
        routes: [
          { domain: 'a.test', host: 'mx', source_address: '192.0.2.1' },
          { domain: 'b.test', host: '[::1]:26' },
        ],
      },
    });
    expect(code).toBe(0);
    expect(error).toContain('store.password_file, smtp.ports, next_hop.password, source_address');
    const { out } = await rig.cli('smtp settings show');
    expect(out).toContain('a.test:mx');
    expect(out).not.toMatch(/hunter2|192\.0\.2\.1/);
    const again = await apply(parse(out));
    expect(again.out).toContain('Revision 1 is unchanged');

    expect((await apply({ queue: { max_age: 'soon' } })).error).toMatch(/:2:12: queue\.max_age/);
    expect((await apply({ smtp: { port: 25 } })).error).toContain('has no shareable setting');
    expect(await rig.smtp('settings show')).toMatchObject({ revision: 1 });
  });

  it('include pools, and keep the HELO name that a node has for a route', async () => {
    const host = `127.0.0.1:${shared.port}`;
    const routes = [{ domain: 'a.test', host: 'mx', helo: 'own.test' }];
    const node = await rig.node({ next_hop: { routes } });
    const pools = [{ name: 'bulk', address: '127.0.0.2', helo: 'bulk.test' }];
    const { code } = await apply({ next_hop: { pools, routes: [{ domain: 'a.test', host }] } });
    expect(code).toBe(0);
    expect(node.service.reception.options.config).toMatchObject({
      nextHopPools: [{ heloName: 'bulk.test' }],
      nextHopRoutes: [['a.test', { host: { port: shared.port }, helo: 'own.test' }]],
    });
  });

  it('are not stored if a node refuses them, so that it still works after a restart', async () => {
    const own = { history: { enabled: false } };
    const [node] = [await rig.node(own), await rig.node()];
    await apply(toShared());
    for (const flags of [' --dry-run', '']) {
      const { code, out } = await apply({ bounces: { return_domains: ['b.test'] } }, flags);
      expect(out).toMatch(/n1 refuses: bounces.return_domains: .*\nNothing was changed/);
      expect(code).toBe(1);
    }
    await node.stop();
    await expectDelivery(await rig.node(own), shared);
  });

  it('wait for the verdict of a node until it stops', async () => {
    const { service } = await rig.node();
    const calls = await connectCalls(urlOf(store), ...clusterFlags(urlOf(store)));
    onTestFinished(() => calls.close());
    const facts = () => ({
      lists: service.lists.facts,
      shared_settings: { revision: null, overridden: [], verdict: { id: '', problem: '' } },
    });
    const hung = new Cluster(calls.store, 'hung', { prefix: 'helios:mail:', facts });
    await hung.join();
    const applying = apply(toShared());
    await eventually('n1 has answered', async () => {
      const id = await redis.hget(SEALED_KEY, 'proposal');
      return hung.view.nodes.some(({ facts }) => JSON.stringify(facts).includes(`"id":"${id}"`));
    });
    expect(await redis.hexists(SEALED_KEY, FIELD)).toBe(0);
    await hung.leave();
    expect((await applying).code).toBe(0);
  });

  it('name a failed node, which has not checked them', async () => {
    await rig.node();
    await (await rig.node()).stop();
    expect((await apply(toShared())).error).not.toContain('are down');
    const calls = await connectCalls(urlOf(store), ...clusterFlags(urlOf(store)));
    const lost = new Cluster(calls.store, 'lost', { prefix: 'helios:mail:', failureMs: 1_500 });
    await lost.join();
    onTestFinished(() => lost.leave().catch(() => {}));
    await calls.close();
    await eventually('the node fails', async () =>
      (await rig.cli('smtp list')).out.includes('failed'),
    );
    const { code, error } = await apply({ queue: { max_age: '48h' } });
    expect(error).toContain('are down, and cannot check the settings: lost');
    expect(code).toBe(0);
  });

  it('lose a pool or a limit on a terminal only with consent', async () => {
    const limit = { name: 'hourly', of: 'messages', by: 'user', max: 5, per: '1h' };
    const pool = { name: 'bulk', address: '127.0.0.2', helo: 'bulk.test' };
    const next_hop = { pools: [pool], limits: [{ domain: 'a.test', rate: 60 }] };
    await apply({ limits: [limit], next_hop });
    const changed = { limits: [{ ...limit, max: 9 }], next_hop };
    expect((await rig.applySettings(changed, '', 'no')).out).toContain('Revision 2 is stored');
    const declined = await rig.applySettings(toShared(), '', '');
    expect(declined.error).toMatch(/the pool bulk.*the limit hourly.*domain a.test.*nothing was/s);
    expect(declined.code).toBe(1);
    expect((await rig.applySettings(toShared(), '', 'y')).out).toContain('Revision 3 is stored');
    await apply(changed);
    expect((await rig.cli('smtp settings rollback 0 --yes', 'no')).out).toContain('5 is stored');
  });

  it('name a node on which they were forced, which follows once its file is fixed', async () => {
    const node = await rig.node({ history: { enabled: false } });
    const settings = { ...toShared(), bounces: { return_domains: ['b.test'] } };
    const { code, out } = await apply(settings, ' --force');
    expect(code).toBe(1);
    expect(out).toContain('n1 cannot follow the shared settings: revision 1 is invalid here');
    await expectDelivery(node, rig.sink);
    await rig.reload(node, {});
    await node.settings.poll();
    await expectDelivery(node, shared);
    await expect(rig.reload(node, { history: { enabled: false } })).rejects.toThrow('history');
  });

  it('name the nodes that ignore them, which do not deliver after a restart', async () => {
    await rig.node();
    await rig.node({ lists: {} });
    const pools = [{ name: 'bulk', address: '127.0.0.2', helo: 'bulk.test' }];
    const refused = await apply({ next_hop: { pools } });
    expect(refused.error).toContain('would ignore the pools: n2;');
    expect(await redis.hexists(SEALED_KEY, FIELD)).toBe(0);
    const { code, out } = await apply(toShared());
    expect(code).toBe(1);
    for (const text of IS_HELIOS ? [out, await rig.doctor()] : [out]) {
      expect(text).toContain('n2 ignores the shared settings: it has no lists.secret');
    }
    await expectRefusal(await rig.node({ lists: {} }), 'lists.secret is not set');
  });

  it('survive a flush on running nodes, and keep a new node waiting for recovery', async () => {
    const node = await rig.node();
    await apply(toShared());
    await emptyStore(store);
    await notices(node, 'the store has lost them');
    await expectDelivery(node, shared);
    const late = await rig.node();
    await expectRefusal(late, 'n2 cannot follow the shared settings: not loaded');
    await rig.smtp('recover');
    await expectDelivery(late, shared);
    await node.settings.poll();
    expect(await rig.doctor()).not.toContain('settings');
  });

  it('keep the only node waiting after a flush, until the loss is accepted', async () => {
    await apply(toShared());
    await emptyStore(store);
    const node = await rig.node();
    await expectRefusal(node, 'has erased the shared mail settings');
    await rig.smtp('recover --accept-loss');
    await expectDelivery(node, rig.sink);
  });

  it('are loaded before queued mail leaves a node that has started in an outage', async () => {
    const accepting = await rig.node({ queue: { concurrency: 0 } });
    await apply(toShared());
    const reply = await sendOne(accepting.smtpPort);
    await accepting.stop();
    redis.disconnect();
    await store.kill();
    await rig.node({ store: { command_timeout: '200ms' } });
    await store.start();
    await arrival(shared, reply);
    expect(rig.sink.received).toEqual([]);
  });

  it('never return to an earlier record that somebody puts back', async () => {
    const node = await rig.node();
    await apply({ queue: { destination_rate: 6000 } });
    const summaryKey = SEALED_KEY.replace('sealed', 'settings');
    const record = await redis.hget(SEALED_KEY, FIELD);
    const summary = await redis.hgetall(summaryKey);
    await apply(toShared());
    await redis.hset(SEALED_KEY, FIELD, record!);
    await redis.hset(summaryKey, summary);
    await notices(node, 'an earlier revision');
    await expectRefusal(await rig.node(), 'n2 cannot follow');
    await expectDelivery(node, shared);
    expect((await rig.cli('smtp settings rollback')).error).toContain('smtp recover');
    expect((await apply(toShared())).out).toContain('n2 uses revision 3');
  });

  it('stay in use if their record is damaged, and can then be replaced', async () => {
    const node = await rig.node();
    await apply(toShared());
    await redis.hset(SEALED_KEY, FIELD, JSON.stringify({ revisions: [] }));
    await notices(node, 'damaged');
    await expectRefusal(await rig.node(), 'not loaded since the start: they are damaged');
    await expectDelivery(node, shared);
    expect((await apply(toShared())).error).toContain('--force');
    expect((await apply(toShared(), ' --force')).code).toBe(0);
  });

  it('refuse the second of two overlapping changes', async () => {
    const { service, cluster } = await rig.node();
    const access = {
      store: service.calls.waiting,
      namespace: 'helios:mail:',
      sealed: service.lists.sealed!,
      nodes: cluster.view.nodes,
      db: 0,
      clock: systemClock,
      warn() {},
    };
    const before = await readSettings(access);
    const results = await Promise.allSettled(
      ['1h', '2h'].map((age) => addRevision(access, before, { 'queue.max_age': age })),
    );
    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect((await readSettings(access)).revisions).toHaveLength(1);
  });

  it('are resealed with a new secret', async () => {
    const node = await rig.node();
    await apply(toShared());
    const onlyNew = { lists: { secret: NEW_SECRET } };
    await expect(rig.reload(node, onlyNew)).rejects.toThrow('cannot decrypt the shared settings');
    rig.secret = `${NEW_SECRET},${SECRET}`;
    await rig.reload(node, { lists: { secret: rig.secret } });
    expect(await rig.smtp('reseal')).toMatchObject({ changed: 1 });
    await node.stop();
    await expectDelivery(await rig.node(onlyNew), shared);
  });

  it('give a policy server the limits that it can enforce', async () => {
    const config = policyConfigOf(
      `-valkey-url=${urlOf(store)}`,
      `-store-cluster=${IS_CLUSTER}`,
      `-lists-secret=${SECRET}`,
      '-policy-listen=127.0.0.1:0',
      '-metrics-port=0',
    );
    const storeTls = { ca: undefined, cert: undefined, key: undefined, verify: true };
    const server = new PolicyServer({ config, storeTls, clock: systemClock, log: silentLogger });
    await server.start();
    const client = new PolicyClient(server.port);
    onTestFinished(() => {
      client.close();
      return server.stop();
    });
    const { out } = await apply({
      limits: [
        { name: 'ip', of: 'connections', by: 'client', max: 1, per: '1h' },
        { name: 'a', of: 'messages', by: 'user', max: 1, per: '1h' },
      ],
    });
    expect(out).toContain('helios-policy at machine uses revision 1, instead of its own limits');
    server.reload(config);
    const ask = (instance: string) => client.ask({ instance, sasl_username: 'ann' });
    expect(await ask('1.1.1.0')).toBe('DUNNO');
    expect(await ask('1.1.2.0')).toMatch(/^450/);
  });
});
