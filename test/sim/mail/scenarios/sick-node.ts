// A sick mail node does no more harm than a dead one, and a dead one does little.

import assert from 'node:assert/strict';
import type { MailMachine } from '../machine.js';
import { SMARTHOST } from '../settings.js';
import type { MailWorld } from '../world.js';
import {
  handoverRules,
  historyOf,
  mailboxesOf,
  NO_RETRY,
  type Scenario,
  timesLogged,
} from './scenario.js';

const SICKNESSES: Readonly<Record<string, (machine: MailMachine) => void>> = {
  blocklisted: (machine) => machine.blocklist(),
  'cut off': (machine) => machine.blockPort25(),
  'without DNS': (machine) => machine.breakDns('refusing'),
};

async function stepsAside(world: MailWorld, sickness: string): Promise<void> {
  const sick = world.node(3);
  let sent = 0;
  // The accepting node usually leases its message, and every message has a new destination.
  const send = async (): Promise<void> => {
    world.submit({ to: [`a@${world.provider(`d${++sent}.test`).name}`], node: 3 });
    await world.advance(300);
  };
  const sendUntil = async (what: string, isDone: (findings: string) => boolean): Promise<void> => {
    for (let count = 0; !isDone((await world.doctor()).join('; ')); count += 1) {
      assert(count < 60, `never happened: ${what}`);
      await send();
      await send();
    }
    await world.settle('1m');
  };
  const failures = (): number =>
    timesLogged(world, 'deferred') +
    handoverRules(world).filter((rule) => rule !== 'sick-node').length;

  SICKNESSES[sickness]!(sick);
  await sendUntil('doctor names the node', (findings) =>
    findings.includes('problem: SMTP node mx3: cannot deliver to MX hosts'),
  );
  const before = failures();
  for (let count = 0; count < 10; count += 1) await send();
  await world.settle('1m');
  assert(before > 0);
  // Only a refusal is probed with mail.
  assert(failures() - before <= (sickness === 'blocklisted' ? 3 : 0), 'the sick node keeps trying');

  sick.cure();
  const hasDelivered = (): boolean =>
    world.ledger.copies.some(({ process }) => process === 'mx3#1');
  await sendUntil('the node delivers again', (findings) => findings === '' && hasDelivered());
  assert.equal(world.ledger.copies.length, sent);
}

async function refusalOfEveryClient(world: MailWorld, tries: number): Promise<void> {
  const relay = world.provider(SMARTHOST);
  const judge = relay.judgeRecipient.bind(relay);
  relay.judgeRecipient = (caller, host, from, to) =>
    to === 'full@b.test' ? 'listed' : judge(caller, host, from, to);
  world.submit({ to: ['yes@b.test', 'full@b.test'] });
  await world.settle('1m');
  // A refusal on a reused connection is repeated on a fresh one.
  assert.equal(new Set(world.ledger.refusals.map(({ process }) => process)).size, tries);
  assert.deepEqual(mailboxesOf(world), ['yes@b.test', 'news@app.test']);
  assert.deepEqual(await world.doctor(), []);
}

async function secondResolver(world: MailWorld): Promise<void> {
  world.provider('b.test');
  world.node(1).breakDns('empty');
  for (let count = 1; count <= 6; count += 1) {
    world.submit({ to: [`a${count}@b.test`], node: 1 });
    await world.advance(200);
  }
  world.submit({ to: ['a1@typo.test'], node: 1 });
  await world.settle('1m');
  const reasons = world.node(1).logged.map(({ fields }) => fields.reason);
  assert(
    reasons.includes('5.1.2 domain b.test does not exist'),
    'the broken resolver was not asked',
  );
  assert.deepEqual(historyOf(world, 'a1@b.test'), ['accepted', 'delivered']);
  assert.deepEqual(historyOf(world, 'a1@typo.test'), ['accepted', 'bounced']);
}

async function hungNode(world: MailWorld): Promise<void> {
  const relay = world.provider(SMARTHOST);
  const callers = (): string =>
    [...relay.connections.values()].map(({ process }) => process).join();
  await world.finish(world.node(2).stop());
  relay.delayMs = (step, { process }) => {
    if (step !== 'RCPT') return 0;
    return process === 'mx1#1' ? Infinity : 20_000;
  };
  for (let count = 0; count < 4; count += 1) world.submit({ node: 1 });
  await world.until('it has all slots', () => callers() === 'mx1#1,mx1#1');
  await world.advance('1s');
  world.node(1).freeze();
  world.node(2).start();
  await world.until('other mail gets the slots', () => relay.connections.size === 4, '20s');
  relay.delayMs = () => 0;
  world.node(1).thaw();
  await world.until('the limit holds again', () => callers() === 'mx2#2,mx2#2', '5s');
  await world.settle('1m');
  assert.equal(world.ledger.copies.length, 4);
}

export const SICK_NODE_SCENARIOS: readonly Scenario[] = [
  ...Object.keys(SICKNESSES).map((sickness) => ({
    name: `a node that is ${sickness} steps aside until it is cured`,
    options: { settings: { queue: NO_RETRY, next_hop: { timeout: '2s' } } },
    story: (world: MailWorld) => stepsAside(world, sickness),
  })),
  {
    name: 'a refusal of every client tries another address once, and bounces',
    options: { hasSmarthost: true, settings: { queue: NO_RETRY } },
    story: (world) => refusalOfEveryClient(world, 2),
  },
  {
    name: 'a refusal of every client tries no node with the same address',
    options: {
      hasSmarthost: true,
      isBehindNat: true,
      settings: { queue: NO_RETRY, next_hop: { public_addresses: ['192.0.2.1'] } },
    },
    story: (world) => refusalOfEveryClient(world, 1),
  },
  {
    name: 'a domain does not exist only if a second resolver agrees',
    options: { nodes: 2, settings: { queue: NO_RETRY } },
    story: secondResolver,
  },
  {
    name: "a hung node frees a smarthost's slots before its jobs, and closes them when it resumes",
    options: {
      nodes: 2,
      hasSmarthost: true,
      settings: {
        queue: { destination_concurrency: 2, lease: '10m' },
        next_hop: { timeout: '5m' },
      },
    },
    story: hungNode,
  },
];
