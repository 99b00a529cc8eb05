// Attachments over a link to the store that is slow, but never silent.

import assert from 'node:assert/strict';
import type { MailWorld } from '../world.js';
import { type Scenario, timesLogged } from './scenario.js';

const ONE_NODE = { nodes: 1, settings: { queue: { lease: '30s' } } };
/** 2.5 Mbit/s. */
const BYTES_PER_SECOND = 312_500;

function linkOf(world: MailWorld) {
  return world.node(1).run!.link;
}

async function assertAcceptedAtOnce(world: MailWorld, count: number): Promise<void> {
  const { submissions, copies } = world.ledger;
  await world.until('all mail has arrived', () => copies.length === count, '2m');
  assert.deepEqual(
    submissions.map(({ result }) => result),
    Array(count).fill('accepted'),
  );
  assert.equal(timesLogged(world, 'Store lost', 'Store unreachable'), 0);
}

export const SLOW_LINK_SCENARIOS: readonly Scenario[] = [
  {
    name: 'slow link: an attachment is accepted, and soon makes way for other calls',
    options: ONE_NODE,
    async story(world) {
      linkOf(world).bytesPerSecond = BYTES_PER_SECOND;
      world.submit({ bytes: 5_000_000 });
      await world.advance('8s');
      const { node, process } = world.node(1).run!;
      const sentAt = world.loop.now;
      await world.finish(process.run(() => node.service.calls.waiting.command('ping')));
      assert(world.loop.now - sentAt < 2_000, 'a call waits behind a few parts only');
      await assertAcceptedAtOnce(world, 1);
    },
  },
  {
    name: 'slow link: many attachments at once are accepted',
    options: ONE_NODE,
    async story(world) {
      linkOf(world).bytesPerSecond = BYTES_PER_SECOND;
      for (let count = 0; count < 30; count += 1) world.submit({ bytes: 70_000 });
      await assertAcceptedAtOnce(world, 30);
    },
  },
];
