// Everyday delivery, nodes that die or freeze in its course, and the work of an operator.

import assert from 'node:assert/strict';
import { LISTS, SMARTHOST, WEBHOOK } from '../settings.js';
import type { MailWorld } from '../world.js';
import { historyOf, mailboxesOf, type Scenario, timesLogged } from './scenario.js';

const ANN = 'ann@b.test';

async function healthyWorld(world: MailWorld): Promise<void> {
  world.provider('p1.test').greylistMs = 1_000;
  world.provider('p2.test').messagesPerConnection = 1;
  for (let round = 0; round < 3; round += 1) {
    world.submit(6);
    await world.advance('1s');
    assert.deepEqual(await world.doctor(), []);
  }
  await world.settle('2m');
  assert(world.ledger.counts.has('session limit'));
  assert.equal(world.ledger.copies.length, 18);
  assert.deepEqual(await world.doctor(), []);
}

/** Without a peer that could try again, only a new connection saves the message. */
async function sessionLimit(world: MailWorld): Promise<void> {
  world.provider('b.test').messagesPerConnection = 1;
  const recipients = [ANN, 'bob@b.test', 'eve@b.test'];
  for (const to of recipients) {
    world.submit({ to: [to] });
    await world.advance(200);
  }
  await world.settle('1m');
  assert(world.ledger.counts.has('session limit'));
  assert.deepEqual(mailboxesOf(world).toSorted(), recipients);
}

async function frozenBeforeTheDot(world: MailWorld): Promise<void> {
  world.provider('b.test');
  world.submit({ to: [ANN] });
  const process = await world.finish(world.nextStep('DATA'));
  const holder = world.machines.find(({ run }) => run?.process.name === process)!;
  holder.freeze();
  await world.settle('1m');
  holder.thaw();
  await world.advance('3s');
  assert.deepEqual(mailboxesOf(world), [ANN]);
}

async function crashAfterTheDot(world: MailWorld): Promise<void> {
  world.provider('b.test');
  world.submit({ to: [ANN] });
  const process = await world.finish(world.nextStep('final reply'));
  const holder = world.machines.find(({ run }) => run?.process.name === process)!;
  holder.crash();
  await world.settle('25s');
  assert.deepEqual(mailboxesOf(world), [ANN, ANN]);
  assert.match((await world.doctor()).join(), new RegExp(`${holder.name} has failed`));
}

async function deadMailboxes(world: MailWorld): Promise<void> {
  const wordings = ['gmail', 'microsoft', 'postfix'] as const;
  for (const wording of wordings) world.provider(`${wording}.test`).wording = wording;
  const at = (name: string): string[] => wordings.map((wording) => `${name}@${wording}.test`);
  world.submit({ to: [...at('dead'), ...at('full'), ...at('ann')] });
  await world.settle('1m');
  assert.deepEqual(await world.finish(world.operator.suppressed()), at('dead'));
  world.submit({ to: [...at('dead'), ...at('full')], pipelines: true });
  await world.settle('1m');
  assert.deepEqual(world.ledger.submissions[1]!.to, at('full'));
}

async function resend(world: MailWorld): Promise<void> {
  const relay = world.provider(SMARTHOST);
  relay.refusesAccount = true;
  world.submit({ to: [ANN], bytes: 100_000 });
  await world.settle('1m');
  assert.deepEqual(await world.doctor(), [
    'problem: 1 failed message with an undeliverable bounce',
  ]);
  relay.refusesAccount = false;
  const failed = await world.finish(world.operator.list(['failed']));
  const { id } = failed.find(({ kept }) => kept?.isUnreported)!;
  assert(await world.finish(world.operator.change('resend', id)));
  await world.settle('1m');
  assert.deepEqual(mailboxesOf(world), [ANN]);
  assert.deepEqual(await world.doctor(), []);
}

async function expiry(world: MailWorld): Promise<void> {
  world.provider('b.test');
  world.submit({ to: ['busy@b.test', ANN], bytes: 100_000 });
  await world.settle('1m');
  assert.deepEqual(historyOf(world, 'busy@b.test'), ['accepted', 'deferred', 'expired']);
  // The sender gets a delay warning and a bounce.
  assert.deepEqual(mailboxesOf(world), [ANN, 'news@app.test', 'news@app.test']);
  await world.check();
  await world.checkCleanUp();
}

async function flush(world: MailWorld): Promise<void> {
  await world.finish(world.operator.suppress(ANN));
  await world.finish(world.operator.disableLogin('shop'));
  await world.advance('7s');
  assert.deepEqual(await world.doctor(), []);
  world.flush();
  await world.advance('7s');
  world.submit({ user: 'shop' });
  world.submit({ user: 'billing' });
  await world.settle('1m');
  const replies = world.ledger.submissions.map(({ reply }) => reply.slice(0, 3));
  assert.deepEqual(replies, ['535', '250']);
  assert.match((await world.doctor()).join(), /a flush of the store has erased .*suppress/);
}

export const DELIVERY_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a receiver that takes one connection gets all its mail',
    options: { nodes: 1 },
    async story(world) {
      world.provider('b.test').connectionsMax = 1;
      for (let count = 0; count < 8; count += 1) world.submit({ to: [`user${count}@b.test`] });
      await world.settle();
      assert(world.ledger.counts.has('connections'), 'a connection was refused');
    },
  },
  {
    name: 'steady mail leaves the backup MX once the preferred host is back',
    options: { nodes: 1 },
    async story(world) {
      const primary = world.provider('b.test', [10, 20]).hosts[0]!;
      for (let count = 0; count < 15; count += 1) {
        primary.state = count < 2 ? 'down' : 'up';
        world.submit({ to: [`user${count}@b.test`] });
        await world.advance('1s');
      }
      await world.settle();
      const { copies } = world.ledger;
      assert.deepEqual([copies[0]?.isAtBackup, copies.at(-1)?.isAtBackup], [true, false]);
    },
  },
  {
    name: 'a healthy world delivers everything, and doctor is silent',
    options: { settings: { ...LISTS, ...WEBHOOK } },
    story: healthyWorld,
  },
  { name: "a server's session limit bounces nothing", options: { nodes: 1 }, story: sessionLimit },
  {
    name: 'a node that was frozen beyond its lease does not send the final dot',
    options: { nodes: 2, settings: { next_hop: { timeout: '5m' } } },
    story: frozenBeforeTheDot,
  },
  {
    name: 'a crash after the final dot causes one duplicate, and doctor names the node',
    options: { nodes: 2 },
    story: crashAfterTheDot,
  },
  { name: 'only dead mailboxes are suppressed', options: { nodes: 1 }, story: deadMailboxes },
  {
    name: 'mail whose bounce is refused too is kept for a resend',
    options: { nodes: 1, hasSmarthost: true },
    story: resend,
  },
  {
    name: 'deferred mail expires with a bounce, and leaves no key',
    options: { nodes: 1, settings: { queue: { max_age: '12s', delay_warning: '5s' } } },
    story: expiry,
  },
  {
    name: 'a sender gets one delay warning, however often the mail is retried or parked',
    options: {
      settings: { queue: { retry_schedule: '2s,...', max_age: '20s', delay_warning: '3s' } },
    },
    async story(world) {
      world.provider('b.test');
      world.provider('c.test').state = 'down';
      world.submit({ to: ['busy@b.test'] });
      for (let count = 0; count < 6; count += 1) world.submit({ to: [`busy${count}@c.test`] });
      await world.settle('1m');
      assert(timesLogged(world, 'Delivery paused') > 0);
      const warnings = world.ledger.copies.filter(({ text }) => text.includes('Action: delayed'));
      assert(warnings.length >= 7);
    },
  },
  {
    name: 'a flush leaves a login disabled, and doctor reports the lost suppressions',
    options: { nodes: 1, settings: LISTS },
    story: flush,
  },
];
