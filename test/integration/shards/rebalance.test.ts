// Background rebalancing through HTTP and helios-cli, on three shards of one node each. The tests
// build on each other.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import type { RebalanceStatus } from '../../../src/base/reports/rebalance-status.js';
import { HAS_BROWSER, navigate, openBrowser, openPage } from '../../harness/browser.js';
import type { Daemon } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http, httpPort } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, call, keyIn, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, jsonAt } from '../cli/run-cli.js';

const PATH = '/v1/cluster/rebalance';
const nodes = new ShardNodes();
let a: Daemon;
let b: Daemon;
let c: Daemon;

beforeAll(async () => {
  const start = (name: string): Promise<Daemon> => nodes.start(name, {}, [FREE_HTTP_PORT]);
  [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  await http(a, 'POST', '/v1/queues/invoices/enqueue', { payload: 'kept' });
});
afterAll(() => nodes.stop());

function waitForState(state: RebalanceStatus['state'], problem = /^/): Promise<RebalanceStatus> {
  return eventually(`the rebalancer is ${state}`, async () => {
    const status = (await http(a, 'GET', PATH)).body as RebalanceStatus;
    return status.state === state && problem.test(status.problem) ? status : null;
  });
}

function shardAt({ shards }: RebalanceStatus, node: Daemon): RebalanceStatus['shards'][number] {
  return shards.find((shard) => shard.nodes[0]!.address === addressOf(node))!;
}

function slotCounts({ shards }: RebalanceStatus): number[] {
  return shards.map(({ count }) => count).sort((one, other) => one - other);
}

it('reports an unsharded cluster as one shard', async () => {
  expect(await waitForState('idle')).toMatchObject({
    auto: false,
    plan: [],
    shards: [{ count: 16_384 }],
    total_queues: 1,
    local_queues: 1,
  });
  expect(await http(a, 'POST', PATH)).toMatchObject({ status: 409 });
});

it('moves nothing by default, for a preview, or for an invalid request', async () => {
  await jsonAt(a, 'shards', 'add', addressOf(b));
  const preview = await http(b, 'POST', PATH, { preview: true });
  expect(preview.body).toMatchObject({ state: 'idle', plan: [{ slots: '8192-16383' }] });
  const drain = await at(a, 'shards', 'drain', addressOf(a), '--background', '--preview');
  expect(drain.out).toContain('16,384 slots (0-16383)');
  expect((await http(a, 'POST', PATH, { dry_run: true })).status).toBe(400);
  expect((await http(a, 'POST', `${PATH}?preview=true`)).status).toBe(400);
  expect((await http(a, 'POST', PATH, { drain: 'nobody' })).status).toBe(409);
  expect((await at(a, 'shards', 'auto', 'maybe')).error).toContain('expected ON or OFF');
  const badName = await at(a, 'shards', 'move-queue', 'a b', addressOf(b));
  expect(badName.error).toMatch(/^helios-cli: .*name of a queue.*$/);
  expect(await ask(a.port, 'GROUPS BALANCER start')).toContain('NOPERM');
  expect(slotCounts(await waitForState('idle'))).toEqual([0, 16_384]);
});

it('waits for memory at the target, and leaves a pinned queue in place', async () => {
  expect(keySlot('invoices')).toBeGreaterThan(8191);
  await jsonAt(b, 'shards', 'move-queue', 'invoices', addressOf(a));
  await call(a, ['SET', keyIn(16_000, 16_383), 'x'.repeat(2 ** 21)]);
  await ask(a.port, 'CONFIG SET maxmemory 1mb');
  await eventually('the limit reaches the target', async () => {
    return (await ask(b.port, 'CONFIG GET maxmemory')).includes('1048576');
  });
  const started = await Promise.all([a, b].map((node) => http(node, 'POST', PATH)));
  expect(started.map(({ status }) => status)).toEqual([202, 202]);
  const blocked = await waitForState('blocked', /not have enough memory: the keys need 2\.0 MB/);
  // Smaller batches have moved every slot above the one that does not fit.
  expect(blocked.remaining_slots).toBe(keySlot(keyIn(16_000, 16_383)) - 8191);
  const manual = await at(a, 'shards', 'move', '0', addressOf(b));
  expect(manual.error).toContain('the cluster is rebalancing');

  await ask(a.port, 'CONFIG SET maxmemory 0');
  const done = await jsonAt<RebalanceStatus>(b, 'shards', 'status', '--wait');
  expect(slotCounts(done)).toEqual([8192, 8192]);
  const { body } = await http(b, 'GET', '/v1/cluster/sharding?queue=invoices');
  expect(body).toMatchObject({
    group: shardAt(done, a).id,
    pinned: true,
    members: [{ address: addressOf(a), leader: true }],
  });
});

it('moves one queue to a given shard', async () => {
  const moved = await http(a, 'PUT', '/v1/queues/invoices/shard', { shard: addressOf(b) });
  expect(moved.status).toBe(202);
  const status = await waitForState('idle');
  expect(slotCounts(status)).toEqual([8191, 8193]);
  const queues = [{ queue: 'invoices', shard: shardAt(status, b).id, pinned: true }];
  expect(status).toMatchObject({ local_queues: 0, queues });
  expect(await ask(b.port, 'KEYS *{invoices}*')).toContain('{invoices}');
});

it('stays paused when a shard is added, and reports a dead target', async () => {
  await http(b, 'POST', `${PATH}/pause`);
  await http(b, 'PUT', PATH, { auto: true });
  expect((await at(a, 'shards', 'add', addressOf(c))).out).toContain('in the background');
  expect((await waitForState('paused')).remaining_slots).toBe(5461);
  await eventually('b knows the new shard', async () => {
    return (await ask(b.port, 'GROUPS PLAN')).includes(`"${addressOf(c)}"`);
  });
  await c.kill();
  await jsonAt(b, 'shards', 'resume');
  await waitForState('blocked', /is unavailable/);
  expect(await at(a, 'shards', 'status')).toMatchObject({
    code: 1,
    out: expect.stringContaining('5,461 slots left'),
  });
});

it.skipIf(!HAS_BROWSER)('shows all shards and their migrations on the dashboard', async () => {
  await ask(a.port, `GROUPS MOVE 100-199 ${addressOf(c)}`);
  const browser = await openBrowser();
  try {
    const { page } = await openPage(browser, `http://127.0.0.1:${httpPort(a)}/#/cluster/shards`);
    const row = (hasText: string) => page.locator('#shards tbody tr', { hasText }).innerText();
    expect(await row('100 slots to')).toMatch(/active.*1 of 1\s+8,191/s);
    expect(await row(addressOf(b))).toMatch(/8,193.*2\.0 MB/s);
    expect(await row('unavailable')).toContain('100 slots from');
    expect(await page.innerText('#rebalance')).toContain('blocked with 5,461 slots left');
    await navigate(page, 'Overview');
    for (const finding of [
      /^the shard is unavailable/,
      /^rebalancing is blocked/,
      /slots 100-199 .* is stuck/,
    ]) {
      await page.getByText(finding).waitFor();
    }
    await page.locator('.shard', { hasText: '8,193 slots' }).getByText('leader').waitFor();
  } finally {
    await browser.close();
  }
});

it('does not restart a stopped rebalance by itself', async () => {
  expect((await at(b, 'shards', 'stop')).out).toContain('Rebalancing was stopped.');
  await c.start();
  expect(slotCounts(await waitForState('idle'))).toEqual([0, 8191, 8193]);
  await jsonAt(a, 'shards', 'rebalance', '--background');
  expect(slotCounts(await waitForState('idle'))).toEqual([5461, 5461, 5462]);
});

it('drains the owner of slot 0 and a shard with a pinned queue, but not the last shard', async () => {
  await http(c, 'POST', PATH, { drain: addressOf(a) });
  await jsonAt(c, 'shards', 'drain', addressOf(b), '--background');
  expect((await http(c, 'POST', PATH, { drain: addressOf(c) })).status).toBe(409);
  const status = await waitForState('idle');
  expect([a, b, c].map((node) => shardAt(status, node).state)).toEqual([
    'drained',
    'drained',
    'active',
  ]);
  expect((await at(c, 'shards', 'rebalance')).out).toBe('There is nothing to move.');
  const { body } = await http(c, 'POST', '/v1/queues/invoices/lease', {});
  expect(body).toMatchObject({ jobs: [{ payload: 'kept' }] });
});

it('moves slots back to a re-added shard, and audits manual and automatic rebalance starts', async () => {
  await jsonAt(c, 'shards', 'remove', addressOf(b));
  await jsonAt(c, 'shards', 'add', addressOf(b));
  expect(slotCounts(await jsonAt(c, 'shards', 'status', '--wait'))).toEqual([0, 8192, 8192]);
  const audit = JSON.stringify((await http(c, 'GET', '/admin/audit')).body);
  expect(audit).toContain(`GROUPS REBALANCE DRAIN ${addressOf(a)}`);
  expect(audit).toContain('Rebalance started automatically');
});

it('undrains, unpins and stops over HTTP', async () => {
  await jsonAt(a, 'shards', 'pause');
  const undrained = await http(a, 'POST', `${PATH}/undrain`, { shard: addressOf(a) });
  expect(undrained.body).toMatchObject({ remaining_slots: 5461 });
  expect((await http(a, 'DELETE', '/v1/queues/invoices/shard')).body).toMatchObject({
    pinned_slots: [],
  });
  expect((await http(a, 'DELETE', PATH)).body).toMatchObject({ remaining_slots: 0 });
  expect((await http(a, 'POST', `${PATH}/resume`)).body).toMatchObject({ state: 'idle' });
});

it('a drain fails during a pause, and the next rebalance finishes it', async () => {
  await jsonAt(a, 'shards', 'pause');
  await jsonAt(a, 'shards', 'drain', addressOf(b), '--preview');
  expect(shardAt(await waitForState('paused'), b).state).toBe('active');
  const { code, out } = await at(a, 'shards', 'drain', addressOf(b));
  expect([code, out]).toEqual([1, expect.stringContaining('run "shards resume"')]);
  await jsonAt(a, 'shards', 'rebalance');
  expect(shardAt(await waitForState('idle'), b)).toMatchObject({ count: 0, state: 'drained' });
});
