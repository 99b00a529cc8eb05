// When a node leaves mail to its peers, and what it reports about itself.

import { expect, it } from 'vitest';
import {
  type DeliveryTarget,
  NodeHealth,
} from '../../../../../src/mail/deliver/handover/node-health.js';
import { NodeStanding } from '../../../../../src/mail/deliver/handover/standing.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { TestClock } from '../../../../../src/testing/exports.js';

function setUp() {
  const clock = new TestClock();
  const route = new NodeStanding('mx');
  const rescued: string[] = [];
  const health = new NodeHealth({
    clock,
    log: silentLogger,
    peers: async () => [
      { id: 'peer', source: 'peer', rescued, confirmed: [], accepted: [], pools: {} },
    ],
    canConnect: async () => false,
  });
  const targetAt = (name: string): DeliveryTarget => ({
    to: { name, domain: name, host: null, tls: 'none', usesDomainPolicy: false, login: null },
    sender: new NodeStanding(`sender at ${name}`),
    destination: new NodeStanding(name),
    route,
  });
  return { clock, health, rescued, targetAt };
}

it('leaves a destination to the peers only while its connection stalls', async () => {
  const { clock, health, targetAt } = setUp();
  const target = targetAt('a.test');
  const end = health.watchConnection(target);
  await clock.advance(4_000);
  expect(health.obstacle(target)).toBeNull();
  await clock.advance(2_000);
  expect(health.obstacle(target)).toEqual({ reason: 'connections stall', isWide: false });
  expect(health.obstacle(targetAt('b.test'))).toBeNull();
  end(false);
  expect(health.obstacle(target)).toBeNull();
});

it('merges the faults since its last delivery into one fault of all MX delivery', async () => {
  const { clock, health, rescued, targetAt } = setUp();
  const fail = async (name: string): Promise<void> => {
    await clock.advance(10);
    const at = clock.monotonic();
    health.suspicions.set(name, {
      ...targetAt(name),
      kind: 'blamed address',
      reason: 'listed',
      at,
    });
    rescued.push(name);
    await health.check();
  };
  await fail('earlier.test');
  health.noteSuccess(targetAt('good.test'));
  for (const name of ['a.test', 'b.test', 'c.test']) await fail(name);
  expect(health.problems).toEqual([
    'cannot deliver to MX hosts: listed',
    'delivery fails for earlier.test: listed',
  ]);
});
