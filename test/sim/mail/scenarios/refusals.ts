// Refusals whose wording says nothing, or the wrong thing. What happens next decides.

import assert from 'node:assert/strict';
import type { Refusal, RefusalCause } from '../ledger.js';
import type { Provider } from '../provider.js';
import type { Wording } from '../wording.js';
import type { MailWorld } from '../world.js';
import {
  handoverRules,
  historyOf,
  mailboxesOf,
  NO_RETRY,
  type Scenario,
  timesLogged,
} from './scenario.js';

const SENDER = 'news@app.test';

function providerWith(world: MailWorld, wording: Wording, domain = 'b.test'): Provider {
  return Object.assign(world.provider(domain), { wording });
}

/** Submits one message to each address, through all nodes in turn. */
async function sendTo(world: MailWorld, addresses: readonly string[], gapMs = 100): Promise<void> {
  for (const [at, to] of addresses.entries()) {
    world.submit({ to: [to], node: (at % world.machines.length) + 1 });
    await world.advance(gapMs);
  }
}

function addresses(count: number, name = 'user'): string[] {
  return Array.from({ length: count }, (_, at) => `${name}${at}@b.test`);
}

/** The nodes that were refused for each recipient. */
function refusedNodes({ ledger }: MailWorld, cause: RefusalCause): Set<string>[] {
  const refusals = ledger.refusals.filter((one) => one.cause === cause);
  return [...new Set(refusals.map(({ to }) => to))].map(
    (to) => new Set(refusals.filter((one) => one.to === to).map(({ process }) => process)),
  );
}

async function sickNode(world: MailWorld, wording: Wording, cause: RefusalCause, domains: number) {
  if (cause === 'listed') world.node(2).blocklist();
  else world.node(2).removeReverseDns();
  const all = Array.from(
    { length: 24 },
    (_, at) => `user${at}@${providerWith(world, wording, `d${at % domains}.test`).name}`,
  );
  await sendTo(world, all);
  await world.settle('1m');
  await world.advance('3s');
  assert(world.ledger.counts.has(cause));
  assert.deepEqual(mailboxesOf(world).sort(), all.sort());
  const findings = await world.doctor();
  assert(findings.length > 0 && findings.every((one) => one.includes('SMTP node mx2:')));
}

async function mixedReplies(world: MailWorld): Promise<void> {
  providerWith(world, 'meaningless').greylistMs = 2_000;
  world.submit({ to: ['dead@b.test', 'ann@b.test'] });
  await world.settle('1m');
  await world.advance('5s');
  assert.equal(refusedNodes(world, 'greylisted')[0]!.size, 1);
  assert.equal(refusedNodes(world, 'dead')[0]!.size, 2);
  assert.deepEqual(mailboxesOf(world), ['ann@b.test', SENDER]);
  assert.deepEqual(await world.doctor(), []);
}

async function deniedAfterGreylisting(world: MailWorld): Promise<void> {
  world.provider('b.test').greylistMs = 2_000;
  world.submit({ to: ['ann@b.test'] });
  await world.advance('1s');
  const [{ process }] = world.ledger.refusals as [Refusal];
  const owner = world.machines.find(({ run }) => run?.process.name === process)!;
  world.machines.find((one) => one !== owner)!.breakDns('empty');
  await world.finish(owner.stop());
  await world.advance('6s');
  assert(world.ledger.counts.has('DNS failure'));
  owner.start();
  await world.settle('1m');
  assert.deepEqual(mailboxesOf(world), ['ann@b.test']);
}

async function deniedAfterThrottling(world: MailWorld): Promise<void> {
  const provider = world.provider('b.test');
  provider.judgeSender = () => (world.ledger.counts.has('throttled') ? null : 'throttled');
  world.submit({ to: ['ann@b.test'] });
  await world.advance('1s');
  await world.stopNodes();
  world.node(1).breakDns('empty');
  world.node(1).start();
  await world.until('a lookup fails', () => world.ledger.counts.has('DNS failure'));
  await world.advance('1s');
  await world.stopNodes();
  world.heal();
  await world.settle('1m');
  assert.deepEqual(mailboxesOf(world), ['ann@b.test']);
}

async function deniedBesidePausedPeer(world: MailWorld): Promise<void> {
  const provider = Object.assign(world.provider('b.test'), { throttle: 0 });
  const recipients = addresses(12, 'user');
  const denying = world.machines.slice(1);
  for (const node of denying) node.breakDns('empty');
  await world.advance('3s');
  for (const node of denying) node.freeze();
  for (const to of recipients) {
    world.submit({ to: [to], node: 1 });
    await world.advance(100);
  }
  await world.until('mx1 leaves mail to its peers', () => handoverRules(world).includes('paused'));
  provider.throttle = Infinity;
  await world.advance(100);
  // A busy node takes as long to return to its paused mail.
  world.node(1).freeze();
  for (const node of denying) node.thaw();
  await world.advance('4s');
  world.node(1).thaw();
  assert(world.ledger.counts.has('DNS failure'));
  world.heal();
  await world.settle('1m');
  assert.deepEqual(mailboxesOf(world).toSorted(), recipients.toSorted());
}

async function twoSickNodes(world: MailWorld): Promise<void> {
  providerWith(world, 'meaningless');
  world.node(1).blocklist();
  await sendTo(world, addresses(12, 'early'));
  await world.advance('5s');
  assert.match((await world.doctor()).join(), /SMTP node mx1/);
  // Only the two sick nodes see the next message at first: mx1 probes with it, and mx2 is next.
  world.node(2).blocklist();
  world.node(3).freeze();
  world.node(2).freeze();
  world.submit({ to: ['ann@b.test'], node: 1 });
  await world.until('mx1 is refused', () => historyOf(world, 'ann@b.test').length === 2);
  world.node(2).thaw();
  await world.until(
    'mx2 is refused',
    () =>
      historyOf(world, 'ann@b.test').length === 3 ||
      refusedNodes(world, 'listed').at(-1)!.size === 2,
  );
  await world.advance(500);
  world.node(3).thaw();
  await world.settle('1m');
  assert.equal(historyOf(world, 'ann@b.test').at(-1), 'delivered');
}

async function confirmedRefusals(world: MailWorld): Promise<void> {
  providerWith(world, 'meaningless');
  await sendTo(world, addresses(8, 'dead'), 3_000);
  const tries = (): number[] => refusedNodes(world, 'dead').map(({ size }) => size);
  assert.deepEqual(tries(), [2, 2, 2, 2, 2, 1, 1, 1]);
  await world.skip('61m');
  await world.advance('3s');
  await sendTo(world, ['dead-later@b.test'], 3_000);
  assert.equal(tries().at(-1), 2);
}

async function greylisting(world: MailWorld, wording: Wording): Promise<void> {
  providerWith(world, wording).greylistMs = 5_000;
  await sendTo(world, addresses(18));
  await world.settle('1m');
  const nodes = refusedNodes(world, 'greylisted');
  assert.deepEqual(
    nodes.map(({ size }) => size),
    Array(18).fill(1),
  );
  assert(new Set(nodes.flatMap((each) => [...each])).size > 1, 'one node made all attempts');
  // The schedule has attempts after 0, 3 and 9 seconds.
  assert.equal(timesLogged(world, 'deferred'), 2 * 18);
  assert.equal(timesLogged(world, 'Delivery paused'), 0);
  assert.deepEqual(await world.doctor(), []);
}

async function ownerIsGone(world: MailWorld): Promise<void> {
  world.provider('b.test').greylistMs = 1_000;
  await sendTo(world, ['ann@b.test'], 1_000);
  const { process } = world.ledger.refusals[0]!;
  world.machines.find(({ run }) => run?.process.name === process)!.crash();
  await world.settle('25s');
  assert.deepEqual(mailboxesOf(world), ['ann@b.test']);
}

/** No other mail shows that the peer is accepted. */
async function loneMessage(world: MailWorld, minutes: number): Promise<void> {
  providerWith(world, 'meaningless');
  await world.finish(world.node(2).stop());
  world.node(1).removeReverseDns();
  await sendTo(world, ['ann@b.test'], 1_000);
  world.node(2).start();
  await world.advance('3s');
  await world.skip(`${minutes}m`);
  await world.settle('1m');
  assert.deepEqual(handoverRules(world), ['trial-by-age']);
  assert.deepEqual(mailboxesOf(world), ['ann@b.test']);
}

async function spamVerdict(world: MailWorld, wording: Wording): Promise<void> {
  providerWith(world, wording);
  await sendTo(world, addresses(6), 500);
  world.submit({ to: ['ann@b.test'], isSpam: true });
  await world.settle('1m');
  assert.equal(world.ledger.counts.get('spam'), 1);
  assert.equal(mailboxesOf(world).at(-1), SENDER);
}

async function throttledAtMail(world: MailWorld): Promise<void> {
  providerWith(world, 'misleading').throttle = 0;
  world.provider('c.test');
  await sendTo(world, [...addresses(30), 'ann@c.test'], 50);
  await world.advance('1s');
  assert.equal(world.ledger.counts.get('throttled'), 5);
  const paused = (await world.finish(world.operator.queue.destinations())).filter(
    ({ state }) => state === 'paused',
  );
  assert.deepEqual(
    paused.map(({ name }) => name),
    ['b.test at mx1.b.test for sender app.test'],
  );
  assert.deepEqual(mailboxesOf(world), ['ann@c.test']);
  world.heal();
}

async function refusedRetries(world: MailWorld, cause: RefusalCause): Promise<void> {
  const provider = providerWith(world, cause === 'quota' ? 'meaningless' : 'postfix');
  if (cause === 'quota') provider.quota = 0;
  else provider.greylistMs = 20 * 60_000;
  await sendTo(world, addresses(30), 50);
  await world.until('all are deferred', () => timesLogged(world, 'deferred') === 30);
  assert.equal(timesLogged(world, 'Delivery paused'), 0);
  await world.skip('18m');
  await world.advance('8s');
  assert.equal(timesLogged(world, 'Delivery paused'), 0);
  const retried = world.ledger.refusals.filter(({ at }) => at > 60_000).map(({ to }) => to);
  assert.equal(new Set(retried).size, 30);
  world.heal();
  await world.skip('18m');
}

/** The first node has no verdict for ann, who then travels with a dead address to a listed node. */
async function fellowTraveller(world: MailWorld): Promise<void> {
  const provider = providerWith(world, 'meaningless');
  const judge = provider.judgeRecipient.bind(provider);
  let first = '';
  provider.judgeRecipient = (caller, ...rest) => {
    first ||= caller.process;
    return judge({ ...caller, isListed: caller.process !== first }, ...rest);
  };
  provider.delayMs = (step) =>
    step === 'DATA' && timesLogged(world, 'deferred') === 0 ? Infinity : 0;
  world.submit({ to: ['dead@b.test', 'ann@b.test'] });
  await world.settle('1m');
  assert(world.ledger.refusals.some(({ to }) => to === 'ann@b.test'));
  assert.deepEqual(mailboxesOf(world).sort(), ['ann@b.test', SENDER]);
}

/** Each node rejects one recipient, and defers the other. */
async function opposedRecipients(world: MailWorld): Promise<void> {
  const provider = providerWith(world, 'postfix');
  provider.judgeRecipient = ({ process }, _host, _from, to) =>
    (process === 'mx1#1') === (to === 'ann@b.test') ? 'listed' : 'quota';
  world.submit({ to: ['ann@b.test', 'bob@b.test'] });
  await world.advance('8s');
  assert(world.ledger.refusals.length <= 16, 'the message goes back and forth');
  provider.judgeRecipient = () => null;
  await world.settle('1m');
  assert.deepEqual(mailboxesOf(world).sort(), ['ann@b.test', 'bob@b.test']);
}

/** Lets mx1 make the first attempt, and waits until its connection has closed. */
async function sendFromFirst(world: MailWorld, to: string): Promise<void> {
  world.node(2).freeze();
  world.submit({ to: [to], node: 1 });
  await world.until('mx1 has tried', () => historyOf(world, to).length > 1);
  world.node(2).thaw();
  await world.advance('7s');
}

/** mx1 is refused for each `x` of the pattern, and accepted for each `-`. */
async function rescues(world: MailWorld, wording: Wording, pattern: string): Promise<void> {
  providerWith(world, wording);
  for (const [at, sign] of [...pattern].entries()) {
    assert.deepEqual(await world.doctor(), []);
    if (sign === 'x') world.node(1).blocklist();
    else world.node(1).cure();
    await sendFromFirst(world, `user${at}@b.test`);
  }
  assert.match((await world.doctor()).join(), /SMTP node mx1: delivery fails for b.test/);
}

async function trialOnEvidence(world: MailWorld): Promise<void> {
  providerWith(world, 'meaningless');
  world.node(1).freeze();
  world.submit({ to: ['ann@b.test'], node: 2 });
  await world.settle('1m');
  world.node(1).thaw();
  const rules: unknown[][] = [];
  for (const to of addresses(4, 'busy')) {
    await sendFromFirst(world, to);
    rules.push(handoverRules(world));
  }
  // The peer is refused too, so the next trial has to wait.
  assert.deepEqual(rules, [[], [], ['trial-on-evidence'], ['trial-on-evidence']]);
  const { id } = (await world.finish(world.operator.list(['deferred'])))[2]!;
  const shown = await world.finish(world.operator.queue.show(id));
  assert.deepEqual([shown?.attempts, shown?.handover], [2, 'trial-on-evidence']);
  assert.deepEqual(await world.doctor(), []);
  await world.skip('70m');
}

const SLOW_RETRY = { retry_schedule: '16m,...', max_age: '2h', destination_concurrency: 1 };

export const REFUSAL_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a listed node behind NAT bounces nothing, although its refusals say nothing',
    options: { isBehindNat: true, settings: { queue: NO_RETRY } },
    story: (world) => sickNode(world, 'meaningless', 'listed', 2),
  },
  ...(
    [
      ['postfix', 24],
      ['meaningless', 1],
      ['meaningless', 24],
    ] as const
  ).map(([wording, domains]) => ({
    name: `a node with temporary refusals (${wording}, ${domains} domains) delays no mail`,
    options: { settings: { queue: NO_RETRY } },
    story: (world: MailWorld) => sickNode(world, wording, 'no reverse DNS', domains),
  })),
  {
    name: 'a recipient that travelled with another keeps its second try',
    options: { nodes: 2 },
    story: fellowTraveller,
  },
  {
    name: 'recipients that need different nodes neither bounce nor loop',
    options: { nodes: 2 },
    story: opposedRecipients,
  },
  {
    name: 'a node is sick after three rescues without a delivery between them',
    options: { nodes: 2 },
    story: (world) => rescues(world, 'meaningless', 'xx-xxx'),
  },
  {
    name: 'a node is sick after one rescue if the reply blames its address',
    options: { nodes: 2 },
    story: (world) => rescues(world, 'postfix', 'x'),
  },
  {
    name: 'the third deferral in a row gets a trial',
    options: { nodes: 2, settings: { queue: NO_RETRY } },
    story: trialOnEvidence,
  },
  { name: 'the try of a node that is known to be sick does not count', story: twoSickNodes },
  {
    name: 'second tries stop for an hour after five confirmed refusals',
    options: { nodes: 2 },
    story: confirmedRefusals,
  },
  ...(['postfix', 'meaningless'] as const).map((wording) => ({
    name: `greylisting (${wording}) costs three nodes no more attempts than one`,
    story: (world: MailWorld) => greylisting(world, wording),
  })),
  {
    name: 'a second try waits for the greylisted recipients of its message',
    options: { nodes: 2 },
    story: mixedReplies,
  },
  {
    name: 'a broken resolver bounces nothing that another node has got greylisted',
    options: { nodes: 2 },
    story: deniedAfterGreylisting,
  },
  {
    name: 'one denial does not bounce mail whose server has just deferred it',
    options: { nodes: 1 },
    story: deniedAfterThrottling,
  },
  ...[2, 3].map((nodes) => ({
    name: `a denial does not bounce mail that a paused peer has left (${nodes} nodes)`,
    options: { nodes, settings: { queue: { retry_schedule: '30s,...' } } },
    story: deniedBesidePausedPeer,
  })),
  { name: 'another node retries if the greylisted one has crashed', story: ownerIsGone },
  {
    name: 'a lone message leaves a sick node after 15 minutes',
    options: { nodes: 2, settings: { queue: { retry_schedule: '15m,...', max_age: '2h' } } },
    story: (world) => loneMessage(world, 17),
  },
  {
    name: 'a lone message leaves a sick node before it expires',
    options: { nodes: 2, settings: { queue: { retry_schedule: '10s' } } },
    story: (world) => loneMessage(world, 0),
  },
  ...(['misleading', 'meaningless'] as const).map((wording) => ({
    name: `spam (${wording}) is offered once, and its bounce arrives`,
    story: (world: MailWorld) => spamVerdict(world, wording),
  })),
  {
    name: "throttling at MAIL with a mailbox's status code pauses the narrowest scope",
    options: { nodes: 1, settings: { queue: { destination_concurrency: 1 } } },
    story: throttledAtMail,
  },
  {
    name: 'retries that are refused for 15 minutes follow their schedule',
    options: { nodes: 1, settings: { queue: SLOW_RETRY } },
    story: (world) => refusedRetries(world, 'quota'),
  },
  {
    name: 'long greylisting pauses nothing',
    options: { nodes: 1, settings: { queue: SLOW_RETRY } },
    story: (world) => refusedRetries(world, 'greylisted'),
  },
];
