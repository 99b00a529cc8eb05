// What the queue admits, and how long it keeps a body.

import assert from 'node:assert/strict';
import type { MailWorld } from '../world.js';
import { mailboxesOf, NO_RETRY, type Scenario } from './scenario.js';

async function sharedBody(world: MailWorld): Promise<void> {
  const parts = () => world.view.keys().filter(({ name }) => name.startsWith('{bodies}:job:'));
  world.provider('a.test');
  world.provider('b.test').greylistMs = 3 * 3_600_000;
  world.submit({ to: ['ann@a.test', 'bob@b.test'], bytes: 150_000 });
  await world.advance('1s');
  // The body's orphan check comes due meanwhile.
  await world.skip('2h');
  await world.advance('1s');
  assert.deepEqual(mailboxesOf(world), ['ann@a.test']);
  assert.equal(parts().length, 3);
  await world.skip('1h');
  await world.settle('1m');
  await world.advance(100);
  assert.deepEqual(mailboxesOf(world), ['ann@a.test', 'bob@b.test']);
  assert.deepEqual(parts(), []);
}

async function orphanedBody(world: MailWorld): Promise<void> {
  // The first message loads the scripts.
  world.submit({ bytes: 150_000 });
  await world.settle('1m');
  await world.advance(100);
  world.submit({ bytes: 150_000, tries: 1 });
  world.faultOf = (call) => (/(enqueue|hand_?over).*\{q\}/.test(call) ? 'lost request' : null);
  await world.until('the body is kept', () =>
    world.view.keys().some(({ name }) => name === '{bodies}:state'),
  );
  world.node(1).crash();
  // The enqueue may still be on its way.
  await world.advance(100);
  world.heal();
  await world.check();
  assert.equal(world.ledger.copies.length, 1);
  await world.checkCleanUp();
}

/** checks.ts verifies that nobody has exceeded the quota. */
async function quota(world: MailWorld): Promise<void> {
  for (const node of [1, 2, 1, 2, 1]) world.submit({ user: 'shop', node, tries: 1 });
  for (const node of [1, 2, 1]) world.submit({ user: 'billing', node, tries: 1 });
  await world.check();
  assert.equal(world.ledger.copies.length, 6);
}

async function reserve(world: MailWorld): Promise<void> {
  const { capacity } = world.node(1).run!.node.service;
  world.provider('b.test');
  const replyAt = async (share: number): Promise<string> => {
    const { files } = world.node(1);
    const queueMaxBytes = Math.round(capacity.use.bytes / share);
    world.node(1).files = { ...files, config: { ...files.config, queueMaxBytes } };
    world.node(1).reload();
    await world.advance('3s');
    world.submit({ tries: 1 });
    await world.advance('3s');
    return world.ledger.submissions.at(-1)!.reply.slice(0, 3);
  };
  world.submit({ to: ['busy@b.test'], bytes: 200_000 });
  await world.advance('3s');
  const replies: string[] = [];
  for (const share of [1.07, 1.12, 1.07, 1.03]) replies.push(await replyAt(share));
  assert.deepEqual(replies, ['250', '452', '452', '250']);
  await world.skip('2h');
  await world.advance('5s');
}

async function states(world: MailWorld): Promise<void> {
  const listed = async () => (await world.finish(world.operator.list())).map(({ state }) => state);
  world.provider('b.test').greylistMs = 1_000;
  world.submit({ to: ['ann@b.test'] });
  await world.advance('1s');
  await world.stopNodes();
  assert.deepEqual(await listed(), ['deferred']);
  await world.advance('70m');
  assert.deepEqual(await listed(), ['incoming']);
  assert.deepEqual(await world.finish(world.operator.queue.change('resend', ['unknown'])), [false]);
  world.heal();
}

async function lostReplies(world: MailWorld): Promise<void> {
  const letter = { hangsUp: 'after the dot', bytes: 150_000, node: 1 } as const;
  world.submit({ ...letter, keyIn: 'SMTP' });
  // The first request uses up the quota.
  world.submit({ ...letter, keyIn: 'HTTP', user: 'shop' });
  await world.check();
  const results = world.ledger.submissions.map(({ result }) => result);
  assert.deepEqual(results, ['in doubt', 'in doubt', 'accepted', 'accepted']);
  assert.equal(world.ledger.copies.length, 2);
  await world.checkCleanUp();
}

async function suppressedInRequests(world: MailWorld): Promise<void> {
  world.provider('b.test');
  await world.finish(world.operator.suppress('joe@b.test'));
  const request = { keyIn: 'HTTP', user: 'shop', hangsUp: 'after the dot' } as const;
  world.submit({ ...request, to: ['ann@b.test', 'joe@b.test'] });
  world.submit({ ...request, to: ['joe@b.test'], bytes: 150_000 });
  await world.check();
  const results = world.ledger.submissions.map(({ result }) => result);
  assert.deepEqual(results, ['in doubt', 'in doubt', 'accepted', 'accepted']);
  assert.deepEqual(
    world.ledger.copies.map(({ to }) => to),
    ['ann@b.test'],
  );
  await world.checkCleanUp();
}

async function delayedRequest(world: MailWorld): Promise<void> {
  world.provider('b.test');
  world.submit({ to: ['busy1@b.test'], keyIn: 'HTTP', user: 'shop' });
  world.submit({ to: ['busy2@b.test'] });
  await world.check();
  assert.equal(world.ledger.copies.filter(({ text }) => /Action: delayed/.test(text)).length, 1);
}

export const QUEUE_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a request skips its suppressed recipients, even if nobody is left',
    options: { nodes: 2 },
    story: suppressedInRequests,
  },
  {
    name: 'mail from the sending API causes no delay warning',
    options: { nodes: 1, settings: { queue: { max_age: '30s', delay_warning: '10s' } } },
    story: delayedRequest,
  },
  {
    name: 'a retry with an idempotency key queues nothing at another node',
    options: { nodes: 2, userQuota: 1 },
    story: lostReplies,
  },
  {
    name: 'a large body stays until its second domain has it',
    options: { nodes: 1, settings: { queue: { max_age: '24h' } } },
    story: sharedBody,
  },
  {
    name: 'a large body whose node crashes before the enqueue is deleted',
    options: { nodes: 1 },
    story: orphanedBody,
  },
  {
    name: 'a full queue refuses small destinations from 110% until it is below 105%',
    options: { nodes: 1, settings: { queue: NO_RETRY } },
    story: reserve,
  },
  {
    name: 'a queue listing shows a due retry as incoming, and an unknown ID is not resent',
    options: { nodes: 1, settings: { queue: NO_RETRY } },
    story: states,
  },
  {
    name: 'each login can use its whole quota across nodes, and no more',
    options: { nodes: 2, userQuota: 3 },
    story: quota,
  },
];
