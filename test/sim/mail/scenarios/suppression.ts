// What suppresses a recipient, and what casts doubt on "no such mailbox".

import assert from 'node:assert/strict';
import type { MailWorld } from '../world.js';
import { mailboxesOf, type Scenario, timesLogged } from './scenario.js';

function addresses(count: number, name: string): string[] {
  return Array.from({ length: count }, (_, at) => `${name}${at}@b.test`);
}

/** Resolves with the suppression list after one message to each address. */
async function sendTo(world: MailWorld, all: readonly string[], node?: number): Promise<string[]> {
  for (const [at, to] of all.entries()) {
    world.submit({ to: [to], node: node ?? (at % world.machines.length) + 1 });
    await world.advance(400);
  }
  await world.settle('1m');
  await world.advance(1_500);
  return world.finish(world.operator.suppressed());
}

async function clearRefusal(world: MailWorld): Promise<void> {
  world.provider('b.test');
  await sendTo(world, addresses(6, 'user'));
  const dead = addresses(6, 'dead');
  const list = dead.flatMap((to, at) => [to, `live${at}@b.test`]);
  assert.deepEqual(await sendTo(world, list.slice(0, 1)), ['dead0@b.test']);
  // In one transaction, the accepted recipients lie between the dead ones.
  world.submit({ to: list.slice(1) });
  assert.deepEqual(await sendTo(world, []), dead);
  assert.equal(timesLogged(world, 'deferred'), 0);
}

async function hourlyLimit(world: MailWorld): Promise<void> {
  Object.assign(world.provider('b.test'), { wording: 'misleading', quota: 3, quotaMs: 3_600_000 });
  assert.deepEqual(await sendTo(world, addresses(3, 'known')), []);
  assert.deepEqual(await sendTo(world, addresses(2, 'known')), [], 'despite a recent delivery');
  assert.deepEqual(await sendTo(world, addresses(2, 'new')), addresses(2, 'new'));
  assert.deepEqual(await sendTo(world, addresses(4, 'newer')), [], 'despite a run');
}

async function misledSickNode(world: MailWorld): Promise<void> {
  world.provider('b.test').wording = 'misleading';
  // A trial needs a peer that has succeeded, and the sick node may lease all of the first messages.
  await world.finish(world.node(1).stop());
  world.submit({ to: ['first@b.test'], node: 2 });
  await world.advance('1s');
  world.node(1).start();
  await world.advance('3s');
  world.node(1).blocklist();
  assert.deepEqual(await sendTo(world, addresses(24, 'user')), []);
  assert(timesLogged(world, 'Suppressions withdrawn') > 0);
  assert.match((await world.doctor()).join(), /SMTP node mx1/);
  assert(timesLogged(world, 'bounced') < 5, 'the node bounces mail after its run');
}

/** Only mx1 runs at first, so that both suppressions are its own. */
async function lateOverruling(world: MailWorld): Promise<void> {
  const provider = world.provider('b.test');
  let isGreylisting = true;
  provider.scriptedRefusal = (to, { process }) => {
    if (to !== 'ann@b.test') return null;
    if (process.startsWith('mx1')) return 'listed';
    return isGreylisting ? 'greylisted' : null;
  };
  await world.finish(world.node(2).stop());
  for (const to of ['dead-before@b.test', 'bob@b.test', 'dead-after@b.test']) {
    world.submit({ to: [to], node: 1 });
    await world.advance('1s');
  }
  world.node(2).start();
  await world.advance('3s');
  // Either node may lease a message, and a greylisted message stays with mx2.
  for (let sent = 0; !world.ledger.counts.has('listed'); sent++) {
    assert(sent < 20, 'mx1 leases none of the messages');
    world.submit({ to: ['ann@b.test'], node: 1 });
    await world.advance('1s');
  }
  await world.until('mx2 is refused too', () => world.ledger.counts.has('greylisted'));
  await world.advance('3s');
  const suppressed = await world.finish(world.operator.suppressed());
  assert.deepEqual(suppressed, ['dead-after@b.test', 'dead-before@b.test']);
  isGreylisting = false;
  assert.deepEqual(await sendTo(world, []), ['dead-before@b.test']);
}

async function doubtEnds(world: MailWorld): Promise<void> {
  world.provider('b.test');
  const dead = addresses(5, 'dead');
  assert.deepEqual(await sendTo(world, dead), []);
  assert.deepEqual(await sendTo(world, dead.slice(0, 1)), []);
  assert.deepEqual(await sendTo(world, ['ann@b.test', dead[1]!]), [dead[1]]);
  await world.skip('25h');
  assert.deepEqual(await sendTo(world, [dead[2]!]), [dead[1], dead[2]]);
}

async function greylistingPrimary(world: MailWorld): Promise<void> {
  const provider = world.provider('b.test', [10, 20]);
  provider.greylistMs = 2_000;
  provider.hosts[1]!.isStale = true;
  await sendTo(world, ['ann@b.test']);
  await world.settle('1m');
  assert(world.ledger.counts.has('stale'));
  assert.deepEqual(mailboxesOf(world), ['ann@b.test']);
}

async function staleBackup(world: MailWorld): Promise<void> {
  const [primary, backup] = world.provider('b.test', [10, 20]).hosts;
  primary!.state = 'down';
  backup!.isStale = true;
  assert.deepEqual(await sendTo(world, addresses(2, 'user')), []);
  assert(world.ledger.counts.has('stale'));
  assert.deepEqual(mailboxesOf(world), ['news@app.test', 'news@app.test']);
}

async function runAfterDeadAddresses(world: MailWorld): Promise<void> {
  world.provider('b.test');
  const listOf = (name: string): string[] => [
    `dead-${name}@b.test`,
    `${name}@b.test`,
    ...addresses(5, `dead-run-${name}`),
    `last-${name}@b.test`,
  ];
  assert.deepEqual(await sendTo(world, listOf('ann')), ['dead-ann@b.test']);
  world.submit({ to: listOf('bob') });
  assert.deepEqual(await sendTo(world, []), ['dead-ann@b.test', 'dead-bob@b.test']);
}

/** Resolves with the suppression list. Replies take random times, so transactions overtake others. */
async function mailing(world: MailWorld, list: readonly string[]): Promise<string[]> {
  const provider = world.provider('b.test');
  let connections = 0;
  provider.delayMs = (step) => {
    connections = Math.max(connections, provider.connections.size);
    return step === 'RCPT' || step === 'dot' ? world.chance.between(20, 400) : 0;
  };
  for (const to of list) {
    world.submit({ to: [to] });
    await world.advance(10);
  }
  const suppressed = await sendTo(world, []);
  assert.equal(connections, 10);
  return suppressed;
}

async function oldList(world: MailWorld): Promise<void> {
  const list = addresses(120, '').map((to) => (world.chance.of(0.3) ? 'dead' : 'live') + to);
  const dead = list.filter((to) => to.startsWith('dead'));
  const suppressed = await mailing(world, list);
  // Refusals look like a run while the deliveries between them are still in progress.
  assert(suppressed.length >= 0.7 * dead.length, `${suppressed.length} of ${dead.length}`);
  const missed = dead.filter((to) => !suppressed.includes(to));
  await world.skip('25h');
  assert.deepEqual((await sendTo(world, missed)).sort(), dead.sort());
}

async function limitInMailing(world: MailWorld): Promise<void> {
  Object.assign(world.provider('b.test'), { wording: 'misleading', quota: 25, quotaMs: 3_600_000 });
  assert.deepEqual(await mailing(world, addresses(50, 'user')), []);
}

async function silentPrimary(world: MailWorld): Promise<void> {
  world.provider('b.test', [10, 20]).hosts[0]!.state = 'down';
  for (let round = 0; round < 2; round += 1) {
    assert.deepEqual(await sendTo(world, ['ann@b.test', 'dead@b.test']), []);
    await world.skip('13h');
  }
  assert.deepEqual(await sendTo(world, ['dead@b.test', 'dead-new@b.test']), ['dead@b.test']);
}

async function twoOutagesOfPrimary(world: MailWorld): Promise<void> {
  await staleBackup(world);
  const primary = world.provider('b.test').hosts[0]!;
  await world.skip('25h');
  primary.state = 'up';
  await sendTo(world, ['full@b.test']);
  primary.state = 'down';
  assert.deepEqual(await sendTo(world, addresses(2, 'user')), []);
}

const TEN_CONNECTIONS = { queue: { concurrency: 10, destination_concurrency: 10 } };

export const SUPPRESSION_SCENARIOS: readonly Scenario[] = [
  { name: 'a dead mailbox costs one attempt, and is suppressed at once', story: clearRefusal },
  { name: 'an hourly limit with 5.1.1 leaves nobody suppressed', story: hourlyLimit },
  {
    name: 'a listed node that is told 5.1.1 leaves nobody suppressed',
    options: { nodes: 2 },
    story: misledSickNode,
  },
  {
    name: "a peer's late success withdraws a node's suppressions since its last delivery",
    options: { nodes: 2 },
    story: lateOverruling,
  },
  {
    name: 'a run withdraws only its own suppressions',
    options: { nodes: 1 },
    story: runAfterDeadAddresses,
  },
  ...[1, 3].flatMap((nodes) => [
    {
      name: `an old list over ten connections (${nodes} nodes) loses its dead addresses`,
      options: { nodes, settings: TEN_CONNECTIONS },
      story: oldList,
    },
    {
      name: `a limit with 5.1.1 over ten connections (${nodes} nodes) suppresses nobody`,
      options: { nodes, settings: TEN_CONNECTIONS },
      story: limitInMailing,
    },
  ]),
  {
    name: 'a backup MX suppresses after a day without the primary',
    options: { nodes: 1 },
    story: silentPrimary,
  },
  {
    name: 'an answer of the primary renews the doubt about a backup MX',
    options: { nodes: 1 },
    story: twoOutagesOfPrimary,
  },
  { name: 'doubt ends after a delivery, or after a day', options: { nodes: 1 }, story: doubtEnds },
  { name: 'a stale backup MX suppresses nobody', options: { nodes: 1 }, story: staleBackup },
  {
    name: 'a stale backup MX bounces nothing that the primary has greylisted',
    options: { nodes: 1 },
    story: greylistingPrimary,
  },
];
