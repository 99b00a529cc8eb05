// Late, repeated and forged reports, and webhooks that replace bounces.

import assert from 'node:assert/strict';
import { CALL_FAULTS } from '../../runtime/store-link.js';
import { LateReports, reportText, UNKNOWN_USER } from '../late-reports.js';
import { FATE, WEBHOOK_SENDER } from '../settings.js';
import type { MailWorld } from '../world.js';
import { historyOf, type Scenario } from './scenario.js';

const ONE_NODE = { nodes: 1, settings: FATE };
const LATE = ['accepted', 'delivered', 'bounced'];

function gatewayAt(world: MailWorld, domain: string): LateReports {
  const reports = new LateReports(world);
  reports.makeGateway(world.provider(domain));
  return reports;
}

async function suppressed(world: MailWorld): Promise<string[]> {
  await world.advance(500);
  return world.finish(world.operator.suppressed());
}

async function unmatched(world: MailWorld): Promise<(string | undefined)[]> {
  await world.advance(500);
  const search = world.operator.queue.history.search({ outcomes: ['unmatched'] }, 50);
  const { messages } = await world.finish(search);
  return messages.map(({ recipients }) => recipients[0]!.events[0]!.reply?.split(';')[0]).sort();
}

function noticesTo({ ledger }: MailWorld, address: string): number {
  return ledger.copies.filter(({ from, to }) => from === '' && to === address).length;
}

const LATE_BOUNCES: readonly Scenario[] = [
  {
    name: 'a late bounce reaches the application, and suppresses a dead mailbox',
    options: { settings: FATE },
    async story(world) {
      gatewayAt(world, 'b.test').delaysMs = [2_000];
      for (const name of ['dead', 'full', 'ann'])
        world.submit({ to: [`${name}@b.test`], user: 'shop' });
      await world.settle();
      const late = world.internet.webhook.events.filter((event) => event.late);
      assert.deepEqual(late.map(({ to, cause, user }) => `${to} ${cause} ${user}`).sort(), [
        'dead@b.test mailbox shop',
        'full@b.test mailbox shop',
      ]);
      assert.deepEqual(await suppressed(world), ['dead@b.test']);
      const search = world.operator.queue.history.search({ outcomes: ['delivered'] }, 50);
      const { messages } = await world.finish(search);
      assert.deepEqual(
        messages.map(({ recipients }) => recipients[0]!.to),
        ['ann@b.test'],
      );
      assert.equal(noticesTo(world, 'news@app.test'), 0, 'the setting opens no relay');
    },
  },
  {
    name: 'a repeated report changes nothing, at once or hours later',
    options: { settings: FATE },
    async story(world) {
      const reports = gatewayAt(world, 'b.test');
      reports.delaysMs = [1_000];
      reports.repeatRate = 1;
      world.submit({ to: ['dead@b.test'] });
      await world.settle();
      assert.deepEqual(await suppressed(world), ['dead@b.test']);
      world.store.call('del', ...(world.store.call('keys', '*:lists:suppress*') as string[]));
      await world.skip('2h');
      const { from, to, text } = world.ledger.copies[0]!;
      reports.send(from, reportText(text, [{ to, action: 'failed', reply: UNKNOWN_USER }]));
      await world.settle();
      await world.advance('4s');
      assert.deepEqual(reports.replies, [250, 250, 250]);
      assert.deepEqual(historyOf(world, to), LATE);
      assert.deepEqual(await suppressed(world), []);
    },
  },
  {
    name: 'a forged report is listed, and counts for nothing',
    options: ONE_NODE,
    async story(world) {
      const reports = gatewayAt(world, 'b.test');
      // Both recipients get the same queue ID and Message-ID, in separate transactions.
      world.provider('c.test');
      world.submit({ to: ['ann@b.test', 'eve@c.test'] });
      await world.settle();
      const [ann, eve] = world.ledger.copies.toSorted((a, b) => a.to.localeCompare(b.to));
      const claim = { to: ann!.to, reply: UNKNOWN_USER };
      // Eve's token speaks only for her own address, which may forward to Ann.
      world.ledger.slandered.add(eve!.to);
      reports.forge(ann!, 'no token');
      reports.forge(ann!, 'wrong token');
      reports.send(eve!.from, reportText(eve!.text, [{ ...claim, action: 'failed' }]));
      reports.send(ann!.from, reportText(ann!.text, [{ ...claim, action: 'delayed' }]));
      reports.send(ann!.from, `Auto-Submitted: auto-replied\r\n\r\nI am away.\r\n${ann!.text}`);
      await world.settle();
      assert.deepEqual(await unmatched(world), [
        'it has no message/delivery-status part',
        'it quotes no token',
        'its token belongs to no recorded delivery',
      ]);
      assert.deepEqual(historyOf(world, ann!.to), ['accepted', 'delivered']);
      assert.deepEqual(await suppressed(world), []);
    },
  },
  {
    name: 'a recipient cannot suppress another one of its transaction',
    options: ONE_NODE,
    async story(world) {
      const reports = gatewayAt(world, 'b.test');
      world.submit({ to: ['eve@b.test', 'ann@b.test'] });
      await world.settle();
      const { from, text } = world.ledger.copies[0]!;
      const claims = [{ to: 'ann@b.test', action: 'failed', reply: UNKNOWN_USER }] as const;
      world.ledger.slandered.add('ann@b.test');
      reports.send(from, reportText(text.replace(/(Token: \w+)\.2\./, '$1.1.'), claims));
      reports.send(from, reportText(text, claims));
      await world.settle();
      assert.deepEqual(await unmatched(world), ['its token belongs to no recorded delivery']);
      assert.deepEqual(historyOf(world, 'ann@b.test'), LATE);
      assert.deepEqual(await suppressed(world), []);
    },
  },
  {
    name: 'a report that overtakes the reply to the data is deferred',
    options: ONE_NODE,
    async story(world) {
      const reports = gatewayAt(world, 'b.test');
      reports.delaysMs = [0];
      world.provider('b.test').delayMs = (step) => (step === 'final reply' ? 3_000 : 0);
      world.submit({ to: ['dead@b.test'] });
      await world.settle();
      assert.deepEqual(reports.replies, [451, 250]);
    },
  },
  {
    name: 'a report is recorded once, whatever happens to its write',
    options: ONE_NODE,
    async story(world) {
      gatewayAt(world, 'b.test').delaysMs = [500];
      const dead = CALL_FAULTS.map((_, at) => `dead${at}@b.test`);
      for (const [at, fault] of CALL_FAULTS.entries()) {
        let faults = 0;
        world.faultOf = (call) =>
          /^(?:script|history_append) .*:history$/.test(call) && faults++ === 0 ? fault : null;
        world.submit({ to: [dead[at]!] });
        await world.settle();
        assert(faults > 0, `the write had a ${fault}`);
      }
      assert.deepEqual(await suppressed(world), dead);
    },
  },
  {
    name: 'a report is forwarded to a relay domain, and read even if its address is unknown',
    options: {
      nodes: 1,
      settings: {
        ...FATE,
        smtp: { ...FATE.smtp, relay_domains: ['app.test'] },
        recipients: { list: ['news@app.test'] },
      },
    },
    async story(world) {
      gatewayAt(world, 'b.test').delaysMs = [500];
      world.submit({ from: 'news@app.test', to: ['dead1@b.test'] });
      world.submit({ from: 'noreply@app.test', to: ['dead2@b.test'] });
      await world.settle();
      assert.equal(noticesTo(world, 'news@app.test'), 1);
      assert.equal(noticesTo(world, 'noreply@app.test'), 0);
    },
  },
];

const REPLACED_BOUNCES: readonly Scenario[] = [
  {
    name: 'a webhook replaces the bounces of the named senders and logins',
    options: { settings: { ...FATE, bounces: { ...FATE.bounces, webhook_logins: ['Billing'] } } },
    async story(world) {
      world.provider('b.test');
      world.submit({ from: WEBHOOK_SENDER, to: ['dead1@b.test', 'full@b.test', 'ann@b.test'] });
      world.submit({ from: 'invoice@app.test', user: 'billing', to: ['dead2@b.test'] });
      world.submit({ from: 'news@app.test', user: 'shop', to: ['dead3@b.test'] });
      await world.settle('1m');
      const senders = [WEBHOOK_SENDER, 'invoice@app.test', 'news@app.test'];
      assert.deepEqual(
        senders.map((sender) => noticesTo(world, sender)),
        [0, 0, 1],
      );
      const failed = await world.finish(world.operator.list(['failed']));
      assert.deepEqual(
        failed.flatMap(({ from, kept }) => (kept ? from : [])),
        ['news@app.test'],
      );
      await world.check();
      await world.checkCleanUp();
    },
  },
  {
    name: 'a bounce goes out after an hour unless the webhook has acknowledged all its failures',
    options: { nodes: 1, settings: { ...FATE, queue: { max_age: '5h' } } },
    async story(world) {
      const { webhook } = world.internet;
      webhook.rejects = ({ type, to }) => type === 'bounced' && to === 'full@b.test';
      world.provider('b.test');
      world.submit({ from: WEBHOOK_SENDER, to: ['dead@b.test', 'full@b.test'] });
      await world.advance('5s');
      assert(webhook.events.some(({ type }) => type === 'bounced'));
      await world.skip('59m');
      await world.advance('2s');
      assert.equal(noticesTo(world, WEBHOOK_SENDER), 0);
      await world.skip('1m');
      await world.until('the bounce arrives', () => noticesTo(world, WEBHOOK_SENDER) === 1, '20s');
      webhook.rejects = () => false;
      await world.skip('11m');
      await world.advance('4s');
    },
  },
];

export const FATE_SCENARIOS = [...LATE_BOUNCES, ...REPLACED_BOUNCES];
