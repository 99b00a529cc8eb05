// Outbound scheduling against next hops that behave like large providers.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SlotStore } from '../../../src/mail/deliver/scheduling/slot-store.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { endProcess, spawnNode, testYaml } from './node.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';
import { NEVER_REPLY, type Provider } from './provider.js';
import { IS_CLUSTER, storeClient } from './store.js';

let store: Daemon;
let rig: OutboundRig;

useOutboundRig((opened, shared) => {
  rig = opened;
  store = shared;
});

const delayFinalReply = async (verb: string, ms = 50): Promise<undefined> => {
  if (verb === '.') await sleep(ms);
};

/** Gives each domain the MX host `mx`, and returns one recipient per domain. */
function addDomainsWithMx(mx: string, address: string, ...domains: string[]): string[] {
  rig.dns.zones[mx] = { addresses: [address] };
  for (const domain of domains) rig.dns.zones[domain] = { mx: [[10, mx]] };
  return domains.map((domain) => `ann@${domain}`);
}

/** Queues mail at a node that does not deliver. */
async function queueBacklog(nextHop: string, count: number, to = ['ann@x.test']): Promise<void> {
  await rig.start(nextHop, 'concurrency: 0');
  await rig.send(count, { to });
}

describe.each([1, 3])('with %i nodes', (nodes) => {
  it('a limit of ten messages per connection at the provider causes no deferral', async () => {
    const hop = await rig.provider((verb, { messages }) =>
      verb === 'DATA' && messages >= 10 ? '452 4.4.5 no more in this session' : undefined,
    );
    await rig.start(`host: "${hop.address}"`, 'destination_concurrency: 2', nodes);
    await rig.send(40);
    await rig.logged('sent', 40);
    expect(hop.received).toHaveLength(40);
    expect(rig.events('deferred')).toEqual([]);
  });

  it('a limit of five connections at the provider uses up no delivery attempts', async () => {
    const hop: Provider = await rig.provider((verb) =>
      verb === 'CONNECT' && hop.open > 5
        ? '421 4.7.0 too many connections'
        : delayFinalReply(verb, rig.events('Delivery throttled').length > 0 ? 30 : 400),
    );
    await queueBacklog(`host: "${hop.address}"`, 60);
    await rig.start(`host: "${hop.address}"`, '', nodes);
    const sent = await rig.logged('sent', 60);
    expect(sent.filter(({ attempt }) => attempt !== 1)).toEqual([]);
    expect(await rig.queue.destinations()).toMatchObject([
      { name: hop.address, cause: 'feedback', reason: expect.stringContaining('421 4.7.0') },
    ]);
  });

  it('five silent domains do not hold up other mail', async () => {
    const good = await rig.provider();
    const silent = await rig.provider(() => NEVER_REPLY, '127.0.0.2', good.port);
    const to = [1, 2, 3, 4, 5].flatMap((n) =>
      addDomainsWithMx(`mx.s${n}.test`, '127.0.0.2', `s${n}.test`),
    );
    await rig.start(`port: ${good.port}`, '', nodes);
    await rig.send(20, { to });
    await eventually('each domain has five connections', () => silent.open >= 25);
    await rig.send(1, { to: addDomainsWithMx('mx.good.test', '127.0.0.1', 'good.test') });
    await rig.logged('sent');
    expect(silent.peak).toBe(25);
  });
});

describe('outbound delivery limits', () => {
  it('are shared by all domains of a provider, and count idle connections of other nodes', async () => {
    const hop = await rig.provider((verb) => delayFinalReply(verb, 10));
    const to = ['a', 'b', 'c'].flatMap((n) =>
      addDomainsWithMx(`${n}.big.test`, '127.0.0.1', `${n}.test`),
    );
    const rule = '{ mx: "*.big.test", concurrency: 2, messages_per_connection: 2 }';
    await rig.start(`port: ${hop.port}, limits: [${rule}]`, '', 3);
    await rig.send(6, { to });
    await rig.send(12, { to: to.slice(0, 1) });
    await rig.logged('sent', 30);
    expect(hop.peak).toBe(2);
    expect(Math.max(...hop.sessions.map(({ messages }) => messages))).toBe(2);
  });

  it('keep excess mail queued, and list its destination as throttled with the reason', async () => {
    const hop = await rig.provider();
    await rig.start(`host: "${hop.address}", limits: [{ domain: x.test, rate: 1 }]`, '', 3);
    await rig.send(6, { to: ['ann@x.test', 'bob@y.test'] });
    await rig.logged('sent', 7);
    await eventually('no worker is occupied', async () => (await rig.queue.counts()).active === 0);
    expect(hop.commands('RCPT TO:<ann')).toHaveLength(1);
    await expect
      .poll(() => rig.queue.destinations())
      .toMatchObject([
        {
          name: 'domain:x.test',
          state: 'throttled',
          reason: expect.stringContaining('1 messages'),
        },
      ]);
  });

  it.skipIf(IS_CLUSTER)(
    'hold for three nodes across a store failover',
    async () => {
      const cluster = await Cluster.start(3);
      onTestFinished(() => cluster.stop(/./));
      rig.storeUrl = `valkey://${cluster.ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
      const concurrencyLimited = await rig.provider((verb) => delayFinalReply(verb, 200));
      const rateLimited = await rig.provider();
      const nextHop = `routes: ["n.test:${concurrencyLimited.address}", "p.test:${rateLimited.address}"],
      limits: [{ domain: n.test, concurrency: 3 }, { domain: p.test, concurrency: 3, rate: 240 }]`;
      await queueBacklog(nextHop, 30, ['ann@n.test', 'ann@p.test']);
      const leader = await cluster.leader();
      await rig.start(nextHop, '', 3);
      await rig.logged('sent', 10);
      await leader.kill();
      expect(rateLimited.received.length).toBeLessThan(30);
      await rig.logged('sent', 60);
      expect([
        concurrencyLimited.peak,
        concurrencyLimited.received.length,
        rateLimited.received.length,
      ]).toEqual([3, 30, 30]);
      // In any interval, arrivals may exceed the rate only by the deliveries already in flight.
      const excess = rateLimited.received.flatMap((first, at) =>
        rateLimited.received.slice(at).map((last, between) => between - (last.at - first.at) / 250),
      );
      expect(Math.max(...excess)).toBeLessThanOrEqual(3);
    },
    120_000,
  );

  it('free the slots of a node that was killed', async () => {
    const hop = await rig.provider(() => NEVER_REPLY);
    const queue = 'destination_concurrency: 1, lease: 1s';
    const directory = temporaryDirectory();
    const file = join(directory, 'node.yaml');
    writeFileSync(file, testYaml({ queue: `{ ${queue} }` }));
    const child = spawnNode({ id: 'victim', storeUrl: rig.storeUrl, nextHopPort: hop.port }, file);
    await queueBacklog(`host: "${hop.address}"`, 2);
    await eventually('the only slot is in use', () => hop.open === 1);
    await endProcess(child, 'SIGKILL');
    rmSync(directory, { recursive: true });
    hop.script = () => undefined;
    await rig.start(`host: "${hop.address}"`, queue);
    expect(await rig.logged('sent', 2)).toHaveLength(2);
  });

  it.skipIf(IS_CLUSTER)(
    'do not block deliveries or bounces when the store is out of memory',
    async () => {
      const hop = await rig.provider((_verb, _, line) =>
        /<bad/.test(line) ? '550 no' : undefined,
      );
      const nextHop = `host: "${hop.address}", limits: [{ mx: 127.0.0.1, concurrency: 2, rate: 6000 }]`;
      await queueBacklog(nextHop, 5, ['ann@x.test', 'bad@x.test']);
      const redis = storeClient(store);
      onTestFinished(async () => {
        await redis.config('SET', 'maxmemory', '0');
        redis.disconnect();
      });
      await redis.config('SET', 'maxmemory', '1');
      await expect(redis.set('more', 'data')).rejects.toThrow(/^OOM/);
      await rig.start(nextHop);
      const sent = await rig.logged('sent', 10);
      expect(sent.filter(({ from }) => from === '')).toHaveLength(5);
    },
  );
});

describe('a destination that keeps failing', () => {
  const unavailable = (): string => '421 4.3.2 down for maintenance';

  it('is paused, uses up no attempts, and resumes on a flush', async () => {
    const hop = await rig.provider(unavailable);
    await rig.start(`host: "${hop.address}"`, 'destination_concurrency: 1');
    await rig.send(8);
    const deferred = await rig.logged('deferred', 8);
    expect(deferred.at(-1)?.reply).toMatch(/^delivery paused: .*down for maintenance/);
    expect(hop.sessions).toHaveLength(5);
    const { messages } = await rig.queue.list({}, 10);
    expect(messages.filter(({ attempts }) => attempts === 0)).toHaveLength(3);
    expect(await rig.nodes[0]!.metrics.registry.metrics()).toContain(
      `delivery_destination_restricted{destination="${hop.address}",state="paused",cause="failures"`,
    );
    hop.script = () => undefined;
    await rig.queue.changeAll('retry', {});
    expect(await rig.queue.destinations()).not.toContainEqual(
      expect.objectContaining({ state: 'paused' }),
    );
    await rig.logged('sent', 8);
  });

  it('does not hold up a recipient whose route has changed', async () => {
    const down = await rig.provider(unavailable);
    const healthy = await rig.provider(() => undefined);
    const host = `host: "${down.address}"`;
    // The first node lacks the route, so it queues both recipients as one job.
    await rig.start(host, 'concurrency: 0');
    await rig.start(`${host}, routes: ["y.test:${healthy.address}"]`, 'destination_concurrency: 1');
    await rig.send(5);
    await rig.logged('deferred', 5);
    await rig.send(1, { to: ['ann@x.test', 'bob@y.test'] });
    await rig.logged('deferred', 6);
    expect(rig.events('sent')).toMatchObject([{ to: 'bob@y.test' }]);
    expect(rig.events('deferred').at(-1)).toMatchObject({ to: 'ann@x.test' });
    expect(healthy.received).toHaveLength(1);
  });

  it('is probed with one delivery', async () => {
    const hop = await rig.provider((verb) => (verb === 'AUTH' ? '535 5.7.8 no' : undefined));
    await rig.start(
      `host: "${hop.address}", user: u, password: pw`,
      'retry_schedule: [200ms, ...]',
      3,
    );
    await rig.send(1);
    await rig.logged('Delivery paused');
    let releaseAuth = (_?: undefined): void => {};
    const authGate = new Promise<undefined>((resolve) => (releaseAuth = resolve));
    let probes = 0;
    hop.script = (verb) => {
      if (verb === 'AUTH') probes += 1;
      return verb === 'AUTH' ? authGate : undefined;
    };
    await eventually('a probe has begun', () => probes > 0);
    await rig.send(9);
    expect(probes).toBe(1);
    releaseAuth();
    await rig.logged('sent', 10);
    expect(rig.events('Delivery resumed')).toHaveLength(1);
  });

  it('still gives each message its delay warning and its last attempt', async () => {
    const hop = await rig.provider((verb) => (verb === 'AUTH' ? '535 5.7.8 no' : undefined));
    const senderMx = await rig.provider();
    const nextHop = `host: "${hop.address}", user: u, password: pw, routes: ["example.org:${senderMx.address}"]`;
    await rig.start(nextHop, 'max_age: 3s, delay_warning: 1ms, destination_concurrency: 1');
    await rig.send(2);
    await rig.logged('deferred', 2);
    hop.script = () => undefined;
    await rig.logged('sent', 4);
    expect(hop.received).toHaveLength(2);
    expect(senderMx.received[1]?.text).toMatch(/Action: delayed.*delivery paused/s);
  });

  it('is paused without affecting other domains of its provider', async () => {
    const hop = await rig.provider((_verb, _, line) =>
      line.includes('@a.test') ? '451 4.7.28 <ann@a.test> is rate limited' : undefined,
    );
    const [a = '', b = ''] = addDomainsWithMx('mx.big.test', '127.0.0.1', 'a.test', 'b.test');
    await rig.start(`port: ${hop.port}`);
    for (const prefix of ['', ...'bcde']) await rig.send(1, { to: [prefix + a] });
    expect(await rig.logged('Delivery paused')).toMatchObject([
      {
        destination: 'a.test at mx.big.test for sender example.org',
        reason: expect.not.stringContaining('ann'),
      },
    ]);
    await rig.send(1, { to: [b] });
    await rig.logged('sent');
    expect(rig.events('deferred').map(({ to }) => to)).not.toContain(b);
  });

  it('leaves nothing in the store once its state has expired', async () => {
    const hop = await rig.provider(unavailable);
    await rig.start(`host: "${hop.address}"`);
    await rig.send(5);
    await rig.logged('deferred', 5);
    const redis = storeClient(store);
    onTestFinished(() => redis.disconnect());
    const q = 'helios:mail:{q}:';
    for (const key of ['destination-expiry', 'pause-expiry']) {
      const [name = ''] = await redis.zrangebyscore(q + key, '-inf', '+inf');
      expect(await redis.zadd(q + key, 'XX', 'CH', 0, name)).toBe(1);
    }
    const options = { timeoutMs: 10_000, onDamage: () => {} };
    await new SlotStore(rig.nodes[0]!.service.store, 'helios:mail:', systemClock, options).sweep();
    expect((await redis.keys(`${q}*`)).join()).not.toMatch(/destination|pause|slots|throttled/);
    expect(await redis.hkeys(`${q}settings`)).not.toContain(`limit:>${hop.address}`);
  });
});
