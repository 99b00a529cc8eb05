// One mailbox, sender, domain, login or node fails under generated traffic. The delay of all other
// mail is bounded in attempts and transactions, which do not depend on the speed of the machine.

import { expect, it } from 'vitest';
import { Rng } from '../../../src/store/base/rng.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient } from './client.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';
import type { Script } from './provider.js';

interface Mail {
  readonly from: string;
  readonly to: string;
}

const FIRST_SEED = Number(process.env.HELIOS_FUZZ_SEED ?? 1);
const SEEDS = Array.from(
  { length: 2 * Number(process.env.HELIOS_TEST_SCALE ?? 1) },
  (_, n) => FIRST_SEED + n,
);
const FAULTS = ['mailbox', 'sender', 'domain', 'login', 'node'] as const;
const THROTTLING = [
  '451 4.7.1 Ratelimit exceeded',
  '450 4.7.0 Too many messages, slow down',
  '421 4.7.0 Try again later',
];
const BAD_SOURCE = '127.0.0.3';
const BACKLOG = 100;
const OTHER_MAIL = 24;
/** Each of two nodes pauses each of two senders after five failures, with three more under way. */
const FAILURES_MAX = 2 * 2 * 8;

let rig: OutboundRig;

useOutboundRig((opened) => {
  rig = opened;
});

async function submit(messages: readonly Mail[]): Promise<void> {
  const client = SmtpClient.open(rig.nodes[0]!.smtpPort);
  await client.reply();
  await client.say('EHLO client.test');
  for (const { from, to } of messages)
    expect(await client.message({ from, to: [to] })).toMatch(/^250 /);
  client.end();
}

function scenarioOf(fault: (typeof FAULTS)[number], seed: number) {
  const rng = new Rng(seed);
  const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)]!;
  const ordinary = (): Mail => ({
    from: `app@${pick(['shop', 'blog'])}.test`,
    to: `user${rng.below(1e6)}@${pick(['a', 'b'])}.test`,
  });
  const failing = (): Mail => {
    const mail = ordinary();
    if (fault === 'mailbox') return { ...mail, to: 'bad@a.test' };
    if (fault === 'domain') return { ...mail, to: mail.to.replace(/@.*/, '@bad.test') };
    return fault === 'node' ? mail : { ...mail, from: 'list@bad.test' };
  };
  const stages = {
    mailbox: ['RCPT', '.'],
    domain: ['RCPT', '.'],
    sender: ['MAIL', 'RCPT', '.'],
    login: ['AUTH'],
    node: ['CONNECT', 'EHLO'],
  };
  const stage = pick(stages[fault]);
  const reply = fault === 'login' ? '535 5.7.8 Wrong password' : pick(THROTTLING);
  const counts = { failures: 0 };
  const script: Script = (verb, { client, commands }) => {
    const start = commands.findLastIndex((line) => line.startsWith('MAIL'));
    const isBad =
      verb === 'AUTH' || client === BAD_SOURCE || commands.slice(start).join().includes('bad');
    if (verb !== stage || !isBad) return undefined;
    // A refusal on a reused connection is repeated on a new one before it counts.
    if (verb === '.' || commands.filter((line) => line.startsWith('MAIL')).length <= 1)
      counts.failures += 1;
    return reply;
  };
  return {
    script,
    counts,
    backlog: Array.from({ length: BACKLOG }, failing),
    others: Array.from({ length: OTHER_MAIL }, ordinary),
  };
}

it.each(FAULTS.flatMap((fault) => SEEDS.map((seed) => [fault, seed] as const)))(
  'one failing %s defers no other mail (seed %d)',
  async (fault, seed) => {
    const { script, counts, backlog, others } = scenarioOf(fault, seed);
    const hop = await rig.provider(script);
    const route = `host: "${hop.address}", logins: [${fault === 'login' ? '"@bad.test list:old"' : ''}]`;
    await rig.start(
      `${route}, ${fault === 'node' ? `source_address: ${BAD_SOURCE}` : ''}`,
      'destination_concurrency: 4',
    );
    // With fewer workers than slots, this node cannot take all the mail.
    await rig.start(route, 'destination_concurrency: 4, concurrency: 2');
    const { admin } = rig.nodes[0]!.service.queue.jobs;
    await admin.pause();
    await submit([...backlog, ...others.slice(0, OTHER_MAIL / 2)]);
    await admin.resume();
    await eventually('the fault occurs', async () => {
      if (counts.failures === 0) await submit(backlog.slice(0, 10));
      return counts.failures > 0;
    });
    await submit(others.slice(OTHER_MAIL / 2));
    const isOther = (to: unknown): boolean => others.some((mail) => mail.to === to);
    const deferred = () => rig.events('deferred').filter(({ to }) => isOther(to));
    const sent = () => rig.events('sent').filter(({ to }) => isOther(to));
    await eventually(
      'the other mail is handled',
      () => sent().length + deferred().length >= OTHER_MAIL,
      50_000,
    );
    expect(deferred()).toEqual([]);
    expect(counts.failures).toBeLessThanOrEqual(
      FAILURES_MAX + rig.events('Delivery paused').length,
    );
  },
);

it('probes a paused domain with another recipient each time', async () => {
  const hop = await rig.provider((_verb, _, line) =>
    line.includes('<bad') ? THROTTLING[0] : undefined,
  );
  await rig.start(`host: "${hop.address}"`, 'concurrency: 0');
  const names = [...'01234', ...'5'.repeat(30)].map((n) => `bad${n}`);
  await submit([...names, 'bob'].map((name) => ({ from: 'app@shop.test', to: `${name}@a.test` })));
  await rig.start(`host: "${hop.address}"`, 'concurrency: 1, retry_schedule: [2s, ...]');
  await rig.logged('sent');
  const domainPauses = rig
    .events('Delivery paused')
    .filter(({ destination }) => String(destination).startsWith('a.test'));
  expect([1, 2]).toContain(domainPauses.length);
});

it.each(['reset@app.test', 'reset@news.test'])(
  '%s does not wait behind a newsletter to many domains',
  async (from) => {
    const hop = await rig.provider();
    const domains = Array.from({ length: 40 }, (_, n) => `d${n}.test`);
    for (const domain of [...domains, 'z.test'])
      rig.dns.zones[domain] = { addresses: ['127.0.0.1'] };
    await rig.start(`port: ${hop.port}`, 'concurrency: 0');
    await submit(domains.map((domain) => ({ from: 'list@news.test', to: `reader@${domain}` })));
    await submit([{ from, to: 'bob@z.test' }]);
    await rig.start(`port: ${hop.port}`, 'concurrency: 1');
    const sent = await rig.logged('sent', domains.length + 1);
    expect(sent.findIndex((line) => line.from === from)).toBeLessThan(4);
    expect(await rig.nodes[0]!.service.store.command('exists', 'helios:mail:{q}:lanes')).toBe(0);
  },
);
