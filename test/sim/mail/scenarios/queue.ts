// What the queue admits, and how long it keeps a body.

import assert from 'node:assert/strict';
import type { MailWorld } from '../world.js';
import { mailboxesOf, type Scenario } from './scenario.js';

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
  world.submit({ bytes: 150_000, tries: 1 });
  world.faultOf = (call) => (/enqueue.*\{q\}/.test(call) ? 'lost request' : null);
  await world.until('the body is stored', () => world.ledger.counts.has('lost request'));
  world.node(1).crash();
  world.heal();
  await world.check();
  await world.checkCleanUp();
}

/** checks.ts verifies that nobody has exceeded the quota. */
async function quota(world: MailWorld): Promise<void> {
  for (const node of [1, 2, 1, 2, 1]) world.submit({ user: 'shop', node, tries: 1 });
  for (const node of [1, 2, 1]) world.submit({ user: 'billing', node, tries: 1 });
  await world.check();
  assert.equal(world.ledger.copies.length, 6);
}

export const QUEUE_SCENARIOS: readonly Scenario[] = [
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
    name: 'each login can use its whole quota across nodes, and no more',
    options: { nodes: 2, userQuota: 3 },
    story: quota,
  },
];
