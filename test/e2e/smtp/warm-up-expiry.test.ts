// Mail that expires behind a warm-up budget says nothing about the sender's list.

import { expect, it } from 'vitest';
import { readLoginStats } from '../../../src/mail/queue/login-counts.js';
import { eventually } from '../../harness/waiting.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';

let rig: OutboundRig;

useOutboundRig((opened) => {
  rig = opened;
});

it('counts the mail as expired, and not as bounces of its login', async () => {
  const provider = await rig.provider();
  const pools = 'pools: [{ name: new, address: 127.0.0.1, helo: out.example, warm_up: true }]';
  const route = `{ sender: ann@example.org, host: "${provider.address}", pool: new }`;
  const nextHop = `tls: none, host: "${provider.address}", ${pools}, sender_routes: [${route}]`;
  await rig.start(nextHop, 'max_age: 3s');
  await rig.send(8, { from: 'ann@example.org' });
  await eventually('five messages and three bounces', () => provider.received.length === 8);
  const { queue, calls } = rig.nodes[0]!.service;
  await queue.figures.save();
  const { logins } = await readLoginStats(calls.waiting, 'helios:mail:');
  expect(logins).toMatchObject([{ sent: 8, delivered: 5, bounced: 0, expired: 3 }]);
});
