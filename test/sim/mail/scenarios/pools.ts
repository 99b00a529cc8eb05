// The mail of a pool leaves from the addresses of that pool, whatever happens to them.

import assert from 'node:assert/strict';
import type { Provider } from '../provider.js';
import { filesOf, SMARTHOST } from '../settings.js';
import type { MailWorld } from '../world.js';
import { NO_RETRY, type Scenario, timesLogged } from './scenario.js';

const A = '203.0.113.1';
const B = '203.0.113.2';
const NEXT_HOP = {
  pools: [A, B].map((address) => ({ name: 'bulk', address, helo: 'bulk.app.test' })),
  sender_routes: [{ sender: 'news@app.test', host: 'mx', pool: 'bulk' }],
};
const OPTIONS = { settings: { next_hop: NEXT_HOP } };
const WITHOUT_RETRY = { settings: { next_hop: NEXT_HOP, queue: NO_RETRY } };
const WARMING = { ...NEXT_HOP, pools: NEXT_HOP.pools.map((one) => ({ ...one, warm_up: true })) };
const PLACEMENTS = { 'one node': [[A, B]], 'two nodes': [[A], [B]] };

/** Gives the nodes their addresses, and returns the source of each RCPT from then on. */
async function prepare(world: MailWorld, placement: readonly string[][], provider: Provider) {
  for (const [at, addresses] of placement.entries()) world.node(at + 1).poolAddresses = addresses;
  const offers: { to: string; address: string }[] = [];
  provider.scriptedRefusal = (to, { address }) => {
    offers.push({ to, address });
    return null;
  };
  await world.advance('5s');
  return offers;
}

function send(world: MailWorld, count: number, name = 'bulk', from = 'news@app.test'): void {
  for (let at = 0; at < count; at += 1) world.submit({ from, to: [`${name}${at}@b.test`] });
}

function addressesOf(offers: readonly { to: string; address: string }[], name: string): string[] {
  const own = offers.filter(({ to }) => to.startsWith(name));
  return [...new Set(own.map(({ address }) => address))].sort();
}

/** The store calls that return a message to the queue, from now on. */
function countRequeues(world: MailWorld): () => number {
  let count = 0;
  world.faultOf = (call) => {
    if (call.startsWith('delivery_requeue')) count += 1;
    return null;
  };
  return () => count;
}

async function sharesTheMail(world: MailWorld, placement: string[][]): Promise<void> {
  const offers = await prepare(world, placement, world.provider('b.test'));
  const requeues = countRequeues(world);
  world.provider('b.test').delayMs = (step) => (step === 'dot' ? 200 : 0);
  send(world, 100);
  send(world, 10, 'reset', 'shop@app.test');
  await world.settle('1m');
  assert.deepEqual(addressesOf(offers, 'bulk'), [A, B]);
  assert(addressesOf(offers, 'reset').every((address) => address.startsWith('192.0.2.')));
  assert(requeues() <= 150, `${requeues()} requeues`);
  for (const { type, to, sourceAddress } of world.view.history()) {
    if (type !== 'delivered') continue;
    const { address } = offers.findLast((offer) => offer.to === to)!;
    assert.equal(sourceAddress, to.startsWith('bulk') ? address : undefined);
  }
}

async function avoidsListedAddress(world: MailWorld, placement: string[][]): Promise<void> {
  await prepare(world, placement, world.provider('b.test'));
  world.node(1).blocklist(A);
  for (let round = 0; round < 10; round += 1) {
    send(world, 4, `bulk${round}-`);
    await world.advance('1s');
  }
  await world.settle('1m');
  assert.equal(world.ledger.copies.filter(({ to }) => to.startsWith('bulk')).length, 40);
  assert.match((await world.doctor()).join(), /mx1: delivery fails for b.test from 203.0.113.1:/);
  const before = world.ledger.refusals.length;
  send(world, 20, 'more');
  world.node(2).crash();
  world.node(2).start();
  await world.settle('2m');
  assert(world.ledger.refusals.length - before <= 10, 'the listed address keeps trying');
  // The node's own address is not affected.
  const handovers = timesLogged(world, 'Delivery left to other nodes');
  send(world, 10, 'reset', 'shop@app.test');
  await world.settle('1m');
  assert.equal(timesLogged(world, 'Delivery left to other nodes'), handovers);
}

async function retriesFromSameAddress(world: MailWorld, placement: string[][]): Promise<void> {
  const offers = await prepare(world, placement, world.provider('b.test'));
  world.provider('b.test').greylistMs = 8_000;
  send(world, 20);
  await world.settle('1m');
  for (let at = 0; at < 20; at += 1) assert.equal(addressesOf(offers, `bulk${at}@`).length, 1);
}

async function passesThrottledAddress(world: MailWorld, placement: string[][]): Promise<void> {
  const provider = world.provider('b.test');
  await prepare(world, placement, provider);
  let nextAt = 0;
  provider.judgeSender = ({ address }) => {
    if (address !== A) return null;
    if (world.loop.now < nextAt) return 'throttled';
    nextAt = world.loop.now + 5_000;
    return null;
  };
  for (let round = 0; round < 10; round += 1) {
    send(world, 20, `bulk${round}-`);
    await world.advance('1s');
  }
  // Half of the mail would take the throttled address over eight minutes.
  await world.settle('2m');
}

async function restsWithoutBudget(world: MailWorld, placement: string[][]): Promise<void> {
  const offers = await prepare(world, placement, world.provider('b.test'));
  send(world, 200);
  await world.advance('30s');
  assert.deepEqual(addressesOf(offers, 'bulk'), [A, B]);
  const requeues = countRequeues(world);
  const logged = timesLogged(world, 'deferred');
  await world.advance('1m');
  assert(world.view.queued > 0, 'the budgets are not spent');
  // Each address is probed with one message every ten seconds.
  assert(requeues() <= 14, `${requeues()} requeues`);
  assert.equal(timesLogged(world, 'deferred'), logged);
  for (const machine of world.machines) {
    await world.finish(machine.stop());
    machine.files = filesOf(machine.name, OPTIONS.settings, world.userQuota);
    machine.start();
  }
}

async function waitsForAnAddress(world: MailWorld): Promise<void> {
  const offers = await prepare(world, [], world.provider('b.test'));
  send(world, 50);
  await world.advance('10s');
  const requeues = countRequeues(world);
  await world.advance('1m');
  assert.deepEqual(offers, []);
  assert(requeues() <= 15, `${requeues()} requeues`);
  assert.match((await world.doctor()).join(), /problem: no running node has .*203.0.113.1/);
  world.node(2).poolAddresses = [A];
  world.node(3).poolAddresses = [B];
  await world.settle('1m');
  const delivered = world.view.history().filter(({ type }) => type === 'delivered');
  assert.deepEqual([...new Set(delivered.map(({ attempt }) => attempt))], [1]);
}

async function leavesRemovedPool(world: MailWorld): Promise<void> {
  const offers = await prepare(world, [], world.provider('b.test'));
  send(world, 30);
  await world.advance('10s');
  for (const machine of world.machines) {
    await world.finish(machine.stop());
    machine.files = filesOf(machine.name, {}, world.userQuota);
  }
  world.node(1).start();
  await world.advance('1m');
  // The stopped nodes may still have the pool, so the mail that they accepted waits.
  assert(offers.length < 30, `${offers.length} offers`);
  assert.match((await world.doctor()).join(), /mail waits for the pool bulk, which no running/);
  for (const machine of world.machines) machine.start();
  await world.settle('2m');
  assert.equal(offers.length, 30);
  await world.advance('10s');
  assert.doesNotMatch((await world.doctor()).join(), /pool/);
}

async function awaitsRestartingAddress(world: MailWorld): Promise<void> {
  await prepare(world, PLACEMENTS['two nodes'], world.provider('b.test'));
  world.node(1).blocklist(A);
  await world.finish(world.node(2).stop());
  send(world, 5);
  await world.advance('20s');
  world.node(2).start();
  await world.settle('5m');
  assert.equal(world.ledger.copies.filter(({ to }) => to.startsWith('bulk')).length, 5);
}

async function outlivesItsNode(world: MailWorld): Promise<void> {
  const offers = await prepare(world, PLACEMENTS['two nodes'], world.provider('b.test'));
  world.provider('b.test').delayMs = (step) => (step === 'MAIL' ? 500 : 0);
  send(world, 100);
  await world.advance('3s');
  world.node(1).crash();
  await world.settle('2m');
  assert.deepEqual(addressesOf(offers, 'bulk'), [A, B]);
  world.heal();
  await world.advance('5s');
}

async function takesNoFallback(world: MailWorld, placement: string[][]): Promise<void> {
  const provider = world.provider('b.test');
  await prepare(world, placement, provider);
  const viaFallback = await prepare(world, [], world.provider(SMARTHOST));
  provider.state = 'down';
  send(world, 50);
  send(world, 1, 'reset', 'shop@app.test');
  await world.advance('30s');
  const requeues = countRequeues(world);
  await world.advance('1m');
  assert(requeues() <= 60, `${requeues()} requeues`);
  provider.state = 'up';
  await world.settle('2m');
  assert.deepEqual(
    viaFallback.map(({ to }) => to),
    ['reset0@b.test'],
  );
}

async function bouncesUnknownDomain(world: MailWorld, placement: string[][]): Promise<void> {
  await prepare(world, placement, world.provider('b.test'));
  world.submit({ to: ['a@nowhere.test', 'dead@b.test'] });
  await world.settle('30s');
  assert.equal(world.view.history().filter(({ type }) => type === 'bounced').length, 2);
}

export const POOL_SCENARIOS: readonly Scenario[] = [
  { name: 'a pool waits until a node has an address', options: OPTIONS, story: waitsForAnAddress },
  { name: 'a pool that is removed releases its mail', options: OPTIONS, story: leavesRemovedPool },
  { name: 'a pool awaits its unlisted address', options: OPTIONS, story: awaitsRestartingAddress },
  { name: 'a pool outlives one of its nodes', options: OPTIONS, story: outlivesItsNode },
  ...Object.entries(PLACEMENTS).flatMap(([where, placement]): Scenario[] => [
    {
      name: `a pool on ${where} shares its mail among its addresses`,
      options: OPTIONS,
      story: (world) => sharesTheMail(world, placement),
    },
    {
      name: `a pool on ${where} avoids its listed address`,
      options: WITHOUT_RETRY,
      story: (world) => avoidsListedAddress(world, placement),
    },
    {
      name: `a pool on ${where} retries greylisted mail from the same address`,
      options: OPTIONS,
      story: (world) => retriesFromSameAddress(world, placement),
    },
    {
      name: `a pool on ${where} does not wait for its throttled address`,
      options: OPTIONS,
      story: (world) => passesThrottledAddress(world, placement),
    },
    {
      name: `a pool on ${where} rests when its budgets are spent`,
      options: { settings: { next_hop: WARMING } },
      story: (world) => restsWithoutBudget(world, placement),
    },
    {
      name: `a pool on ${where} takes no fallback`,
      options: { settings: { next_hop: { ...NEXT_HOP, fallback: `mx1.${SMARTHOST}` } } },
      story: (world) => takesNoFallback(world, placement),
    },
    {
      name: `a pool on ${where} bounces undeliverable mail`,
      options: WITHOUT_RETRY,
      story: (world) => bouncesUnknownDomain(world, placement),
    },
  ]),
];
