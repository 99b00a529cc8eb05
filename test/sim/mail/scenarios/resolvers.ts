// A node whose resolver denies every domain, beside peers that are slow to look the domain up.

import assert from 'node:assert/strict';
import type { MailWorld } from '../world.js';
import { handoverRules, historyOf, mailboxesOf, type Scenario } from './scenario.js';

const OPTIONS = {
  nodes: 2,
  settings: { queue: { concurrency: 1 }, next_hop: { timeout: '1m' } },
};

/** Leaves only mx2 running, with its one worker busy for 20 seconds. */
async function occupyPeer(world: MailWorld): Promise<void> {
  const slow = world.provider('slow.test');
  slow.delayMs = (step) => (step === 'RCPT' ? 20_000 : 0);
  for (const machine of world.machines.filter((one) => one !== world.node(2)))
    await world.finish(machine.stop());
  world.submit({ to: ['sam@slow.test'], node: 2 });
  await world.until('mx2 is busy', () => slow.connections.size === 1);
}

async function startBroken(world: MailWorld, node: number): Promise<void> {
  world.node(node).breakDns('empty');
  world.node(node).start();
  await world.advance('2s');
}

async function submitToBroken(world: MailWorld): Promise<void> {
  world.provider('b.test');
  for (const to of ['ann@b.test', 'bob@typo.test']) world.submit({ to: [to], node: 1 });
  await world.advance('5s');
  assert(handoverRules(world).includes('second-lookup'));
}

async function assertOnlyTypoBounces(world: MailWorld): Promise<void> {
  await world.settle('2m');
  assert.equal(historyOf(world, 'ann@b.test').at(-1), 'delivered');
  assert.equal(historyOf(world, 'bob@typo.test').at(-1), 'bounced');
}

export const RESOLVER_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a denied domain waits for a busy peer, even if the denying node restarts',
    options: OPTIONS,
    async story(world) {
      await occupyPeer(world);
      await startBroken(world, 1);
      await submitToBroken(world);
      await world.finish(world.node(1).stop());
      await startBroken(world, 1);
      await assertOnlyTypoBounces(world);
    },
  },
  {
    name: 'a denied domain waits for a busy peer that has failed to connect there',
    options: OPTIONS,
    async story(world) {
      const provider = world.provider('b.test');
      world.provider('slow.test').delayMs = (step) => (step === 'RCPT' ? 10_000 : 0);
      provider.state = 'down';
      world.node(1).breakDns('empty');
      await world.advance('3s');
      world.node(1).freeze();
      world.submit({ to: ['ann@b.test'], node: 2 });
      await world.until('mx2 leaves it', () => handoverRules(world).includes('no-session'));
      world.submit({ to: ['sam@slow.test'], node: 2 });
      await world.advance(500);
      provider.heal();
      world.node(1).thaw();
      await world.settle('2m');
      assert(handoverRules(world).includes('second-lookup'));
      assert(mailboxesOf(world).includes('ann@b.test'));
    },
  },
  {
    name: 'a denied domain waits for a busy peer, even if two resolvers are broken',
    options: { ...OPTIONS, nodes: 3 },
    async story(world) {
      await occupyPeer(world);
      await startBroken(world, 1);
      await startBroken(world, 3);
      await submitToBroken(world);
      await assertOnlyTypoBounces(world);
    },
  },
  {
    name: 'a denied domain bounces once the only peer has stopped',
    options: OPTIONS,
    async story(world) {
      await occupyPeer(world);
      world.node(1).start();
      await world.advance('2s');
      world.submit({ to: ['bob@typo.test'], node: 1 });
      await world.advance('3s');
      assert.deepEqual(historyOf(world, 'bob@typo.test'), ['accepted']);
      world.spawn(world.node(2).stop());
      await world.advance('5s');
      assert.deepEqual(historyOf(world, 'bob@typo.test'), ['accepted', 'bounced']);
    },
  },
  {
    name: 'a denied domain bounces at once beside a peer whose port 25 is blocked',
    options: { nodes: 2, settings: { next_hop: { timeout: '2s' } } },
    async story(world) {
      world.node(2).blockPort25();
      for (let count = 0; !(await world.doctor()).join().includes('to MX hosts'); count += 1) {
        assert(count < 60, 'mx2 never steps aside');
        world.submit({ to: [`a@${world.provider(`d${count}.test`).name}`], node: 2 });
        await world.advance(600);
      }
      for (const node of [1, 2]) world.submit({ to: [`bob${node}@typo.test`], node });
      await world.advance('8s');
      for (const node of [1, 2])
        assert.deepEqual(historyOf(world, `bob${node}@typo.test`), ['accepted', 'bounced']);
    },
  },
];
