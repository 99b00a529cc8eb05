// A resend obeys today's lists. A flush that erases mail is reported, and so is a missed reload.

import assert from 'node:assert/strict';
import type { MailConfig } from '../../../../src/mail/settings/settings.js';
import { LISTS } from '../settings.js';
import type { MailWorld } from '../world.js';
import { historyOf, mailboxesOf, NO_RETRY, type Scenario } from './scenario.js';

const ANN = 'ann@b.test';
const BOB = 'bob@b.test';
const EVE = 'eve@b.test';
const NO_MAILBOX = 'dead-noreply@app.test';

async function kept({ operator }: MailWorld) {
  const failed = await operator.list(['failed']);
  return failed.flatMap(({ id, kept }) => (kept === undefined ? [] : { id, to: kept.to }));
}

async function resend(world: MailWorld): Promise<void> {
  const { operator } = world;
  const provider = world.provider('b.test');
  const judge = provider.judgeRecipient;
  provider.judgeRecipient = (_caller, _host, _from, to) => (to === EVE ? 'dead' : 'account');
  world.submit({ from: NO_MAILBOX, to: [ANN, BOB, EVE] });
  world.submit({ from: NO_MAILBOX, to: ['shopper@b.test'], user: 'shop' });
  await world.settle('1m');
  provider.judgeRecipient = judge;
  await world.finish(operator.suppress(ANN));
  await world.finish(operator.disableLogin('shop'));
  world.ledger.actions.push({ what: 'resend', target: 'all', from: 0, confirmedAt: 0 });
  assert.equal(await world.finish(operator.queue.changeAll('resend', { unreported: true })), 1);
  await world.settle('1m');
  assert.deepEqual(mailboxesOf(world), [BOB]);
  const problems = (await world.doctor()).filter((one) => one.startsWith('problem'));
  assert.deepEqual(problems, [], 'another resend would be refused too');

  for (const { id } of await world.finish(kept(world)))
    await world.finish(operator.change('resend', id));
  await world.settle('1m');
  await world.advance('2s');
  assert.deepEqual(mailboxesOf(world), [BOB, EVE]);
  assert.deepEqual(await world.finish(operator.suppressed()), [ANN]);
  const left = (await world.finish(kept(world))).flatMap(({ to }) => to);
  assert.deepEqual(left.sort(), [ANN, 'shopper@b.test']);
}

async function concurrentResends(world: MailWorld): Promise<void> {
  world.provider('b.test');
  world.submit({ from: NO_MAILBOX, to: ['full@b.test'] });
  await world.settle('1m');
  const [message] = await world.finish(kept(world));
  const resend = (): Promise<unknown> => world.operator.queue.change('resend', [message!.id]);
  world.ledger.actions.push({ what: 'resend', target: message!.id, from: 0, confirmedAt: 0 });
  await world.finish(Promise.all(Array.from({ length: 12 }, resend)));
  await world.settle('1m');
  assert.deepEqual(historyOf(world, 'full@b.test'), ['accepted', 'bounced', 'accepted', 'bounced']);
}

async function flushedQueue(world: MailWorld): Promise<void> {
  const node = world.node(1);
  const warnings = (): number =>
    node.logged.filter(({ fields }) => /erased the mail queue/.test(String(fields.what))).length;
  world.submit(1);
  await world.settle('1m');
  world.flush();
  await world.advance('7s');
  assert.deepEqual([await world.doctor(), warnings()], [[], 0], 'the queue was empty');

  world.provider('b.test');
  world.submit({ to: ['busy@b.test'] });
  await world.advance('1s');
  await world.stopNodes();
  // The second flush finds an empty queue, and must not hide the first.
  world.flush();
  world.flush();
  const erased = ['problem: a flush of the store has erased the mail queue'];
  assert.deepEqual(await world.doctor(), erased);
  node.start();
  await world.advance('7s');
  assert.deepEqual([await world.doctor(), warnings()], [erased, 1]);
  assert.deepEqual(node.run!.node.service.lists.erased, ['queue']);
}

async function missedReload(world: MailWorld): Promise<void> {
  const reload = async (node: number, changes: Partial<MailConfig>): Promise<string[]> => {
    const machine = world.node(node);
    machine.files = { ...machine.files, config: { ...machine.files.config, ...changes } };
    machine.reload();
    await world.advance('4s');
    return world.doctor();
  };
  assert.deepEqual(await reload(3, { concurrency: 0, nextHopPort: 27 }), []);
  assert.deepEqual(await reload(1, { nextHopPort: 26 }), [
    'warning: SMTP nodes differ in next_hop.port: (mx1) against (mx2)',
  ]);
  assert.deepEqual(await reload(2, { nextHopPort: 26 }), []);
  // A node that only accepts mail is compared once it has taken outgoing mail.
  assert.deepEqual(await reload(3, { queueMaxBytes: 123_456_789 }), []);
  for (const node of [1, 3]) world.submit({ node });
  await world.advance('4s');
  assert.deepEqual(await world.doctor(), [
    'warning: SMTP nodes differ in queue.max_size: (mx1) against (mx3)',
  ]);
  const { queueMaxBytes } = world.node(1).files.config;
  assert.deepEqual(await reload(3, { queueMaxBytes }), []);
}

export const OPERATOR_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a resend obeys suppressions and disabled logins, and keeps what they refuse',
    options: { nodes: 1, settings: LISTS },
    story: resend,
  },
  { name: 'concurrent resends are recorded once', options: { nodes: 1 }, story: concurrentResends },
  {
    name: 'an erased queue is reported although no node was running, and an empty one is not',
    options: { nodes: 1, settings: { queue: NO_RETRY } },
    story: flushedQueue,
  },
  {
    name: 'doctor names the setting of a missed reload',
    options: { nodes: 3 },
    story: missedReload,
  },
];
