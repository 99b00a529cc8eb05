// Mail that reaches a return domain: our own bounces, probes, and the reports of forwarders.

import assert from 'node:assert/strict';
import { LateReports, reportText, UNKNOWN_USER } from '../late-reports.js';
import { REPORT_TAG } from '../ledger.js';
import { FATE, type SettingSections, SMARTHOST, WEBHOOK_SENDER } from '../settings.js';
import type { MailWorld, WorldOptions } from '../world.js';
import { historyOf, type Scenario } from './scenario.js';

const ONE_NODE = { nodes: 1, settings: FATE };

function behindSmarthost(settings: SettingSections = {}): WorldOptions {
  return { nodes: 1, hasSmarthost: true, settings: { ...FATE, ...settings } };
}

function routeBack(world: MailWorld): LateReports {
  const reports = new LateReports(world);
  reports.routeBack(world.provider(SMARTHOST));
  return reports;
}

async function keptMail(world: MailWorld): Promise<string[]> {
  await world.advance(200);
  const failed = await world.finish(world.operator.list(['failed']));
  return failed.flatMap(({ from, kept }) =>
    kept ? `${from} ${kept.isUnreported ? 'unreported' : 'waiting'}` : [],
  );
}

async function findingLevels(world: MailWorld): Promise<string[]> {
  return (await world.doctor()).map((finding) => finding.split(':')[0]!);
}

function lateBounces({ internet }: MailWorld): (string | undefined)[][] {
  return internet.webhook.events.filter(({ late }) => late).map(({ to, finalTo }) => [to, finalTo]);
}

const OWN_BOUNCES: readonly Scenario[] = [
  {
    name: 'return domain: mail whose bounce comes back stays kept, and can be resent',
    options: behindSmarthost(),
    async story(world) {
      const reports = routeBack(world);
      const smarthost = world.provider(SMARTHOST);
      smarthost.judgeSender = () => (world.ledger.refusals.length === 0 ? 'account' : null);
      world.submit({ to: ['ann@b.test'] });
      await world.settle();
      assert.deepEqual(reports.replies, [250]);
      assert.deepEqual(await keptMail(world), ['news@app.test unreported']);
      assert.deepEqual(await findingLevels(world), ['problem']);
      const [failed] = await world.finish(world.operator.list(['failed']));
      await world.finish(world.operator.change('resend', failed!.id));
      await world.settle();
      assert.equal(historyOf(world, 'ann@b.test').at(-1), 'delivered');
      assert.deepEqual(await world.doctor(), []);
    },
  },
  {
    name: 'return domain: a typo whose bounce comes back is only a warning',
    options: behindSmarthost(),
    async story(world) {
      routeBack(world);
      world.submit({ to: ['dead@b.test'] });
      await world.settle();
      assert.deepEqual(await findingLevels(world), ['warning']);
    },
  },
  {
    name: 'return domain: a bounce counts if its address has a mailbox',
    options: behindSmarthost({
      bounces: { return_domains: ['app.test', 'routed.test', 'relayed.test'] },
      smtp: { relay_domains: ['app.test'] },
      recipients: { list: ['news@app.test'] },
      next_hop: { routes: ['routed.test:mx1.app.test', `relayed.test:mx1.${SMARTHOST}`] },
    }),
    async story(world) {
      const senders = [
        'news@app.test',
        'unlisted@app.test',
        'a@routed.test',
        'a@relayed.test',
        'a@other.test',
      ];
      for (const from of senders) world.submit({ from, to: ['full@b.test'] });
      await world.settle();
      assert.deepEqual((await keptMail(world)).sort(), [
        'a@relayed.test unreported',
        'unlisted@app.test unreported',
      ]);
    },
  },
  {
    name: 'return domain: mail stays kept until a webhook that was down has caught up',
    options: behindSmarthost({ queue: { max_age: '5h' } }),
    async story(world) {
      const reports = routeBack(world);
      const { webhook } = world.internet;
      webhook.rejects = ({ type }) => type === 'bounced';
      world.submit({ from: WEBHOOK_SENDER, to: ['dead@b.test', 'full@b.test'] });
      await world.advance('5s');
      assert.deepEqual(await keptMail(world), [`${WEBHOOK_SENDER} waiting`]);
      await world.skip('1h');
      await world.until('the bounce is back', () => reports.replies.length === 1, '20s');
      assert.deepEqual(await keptMail(world), [`${WEBHOOK_SENDER} unreported`]);
      webhook.rejects = () => false;
      await world.skip('11m');
      await world.settle();
      await world.advance('4s');
      assert.deepEqual(await keptMail(world), []);
    },
  },
];

const IN_RELAY_DOMAIN = { smtp: { ...FATE.smtp, relay_domains: ['app.test'] } };

/** A submission to a full store trims the whole history. */
async function trimHistory(world: MailWorld): Promise<void> {
  world.limitMemory(1);
  world.submit({ to: ['ann@b.test'], tries: 1 });
  await world.advance('2s');
  world.limitMemory(null);
  await world.advance('3s');
}

const LOOPS: readonly Scenario[] = [
  {
    name: 'return domain in a relay domain: a loop ends at the first pass that a full store has not trimmed',
    options: behindSmarthost(IN_RELAY_DOMAIN),
    async story(world) {
      const reports = new LateReports(world);
      const { copies } = world.ledger;
      world.submit({ to: ['full@b.test'] });
      await world.settle();
      for (const isTrimmed of [true, true, false]) {
        const { length } = copies;
        if (isTrimmed) await trimHistory(world);
        reports.send('news@app.test', copies.at(-1)!.text);
        await world.settle();
        assert.equal(copies.length - length, Number(isTrimmed));
      }
      assert.deepEqual(reports.replies, [250, 250, 250]);
    },
  },
  {
    name: 'return domain in a relay domain: the hop limit ends a loop that the history does not show',
    options: behindSmarthost(IN_RELAY_DOMAIN),
    async story(world) {
      const reports = new LateReports(world);
      const offer = (text: string) =>
        world.finish(reports.offer(world.node(1).run!, '', 'news@app.test', text));
      const hops = 'Received: by smarthost.test\r\n'.repeat(100);
      assert.equal((await offer(`${hops}Message-ID: <${REPORT_TAG}@b.test>\r\n\r\n`))?.code, 250);
      await world.settle();
      await trimHistory(world);
      assert.match((await offer(world.ledger.copies[0]!.text))!.text, /more than 100 Received/);
    },
  },
  {
    name: 'return domain in a relay domain: a bounce passes the smarthost once, however fast',
    options: behindSmarthost(IN_RELAY_DOMAIN),
    async story(world) {
      routeBack(world);
      for (const ms of [0, 2_000]) {
        world.provider(SMARTHOST).delayMs = (step) => (step === 'final reply' ? ms : 0);
        world.submit({ to: ['full@b.test'] });
        await world.settle();
      }
      assert.equal(world.ledger.copies.length, 2);
      assert.deepEqual(await keptMail(world), Array(2).fill('news@app.test unreported'));
    },
  },
  {
    name: 'return domain in a relay domain: only mail in a loop is stopped',
    options: behindSmarthost(IN_RELAY_DOMAIN),
    async story(world) {
      const reports = new LateReports(world);
      const { copies } = world.ledger;
      const pass = async (from: string, to: string, text = copies.at(-1)!.text) => {
        const { length } = copies;
        const reply = await world.finish(reports.offer(world.node(1).run!, from, to, text));
        await world.settle();
        return copies.length > length ? 'forwarded' : reply?.code;
      };
      const ofOtherCluster = `X-Helios-Queue-Id: ${'0'.repeat(22)}\r\nMessage-ID: <${REPORT_TAG}@b.test>\r\n\r\n`;
      assert.equal(await pass('', 'news@app.test', ofOtherCluster), 'forwarded');
      assert.equal(await pass('', 'ann@app.test'), 'forwarded');
      assert.equal(await pass('', 'ann@app.test'), 250);
      for (const result of ['forwarded', 'forwarded', 554])
        assert.equal(await pass('bob@b.test', 'ann@app.test'), result);
    },
  },
  {
    name: 'return domain in a relay domain: the copy of a relayed bounce is resent by ID, or dropped first',
    options: behindSmarthost(IN_RELAY_DOMAIN),
    async story(world) {
      const smarthost = world.provider(SMARTHOST);
      for (const name of ['dead-noreply', 'news', 'news']) {
        const { length } = world.ledger.refusals;
        smarthost.judgeSender = () => (world.ledger.refusals.length === length ? 'account' : null);
        world.submit({ from: `${name}@app.test`, to: ['ann@b.test'] });
        await world.settle();
        // A refusal on a reused connection would be tried again.
        await world.advance('7s');
      }
      assert.deepEqual(await keptMail(world), ['dead-noreply@app.test unreported']);
      const failed = await world.finish(world.operator.list(['failed']));
      const [first, second] = failed.filter(({ from }) => from === 'news@app.test');
      assert(await world.finish(world.operator.change('resend', second!.id)));
      const { kept } = world.node(1).run!.node.service.queue;
      const sizes = await world.finish(kept.sizes());
      assert.equal(sizes.find(({ id }) => id === first!.id)?.use, 'relayed');
      const all = sizes.map(({ id }) => id);
      const dropped = await world.finish(kept.drop(all, { maxBytes: 0, mayLose: false }).next());
      assert.deepEqual(dropped.value, [first!.id]);
    },
  },
];

const INCOMING_MAIL: readonly Scenario[] = [
  {
    name: 'return domain: a probe and a report with a sender pass, and a letter is refused',
    options: ONE_NODE,
    async story(world) {
      world.provider('b.test').judgeRecipient = () => null;
      world.submit({ to: ['dead@b.test'] });
      await world.settle();
      const { from, to, text } = world.ledger.copies[0]!;
      const reports = new LateReports(world);
      const codeFor = async (data: string | null): Promise<number | undefined> =>
        (await world.finish(reports.offer(world.node(1).run!, 'postmaster@b.test', from, data)))
          ?.code;
      const report = reportText(text, [{ to, action: 'failed', reply: UNKNOWN_USER }]);
      const forwardedByHand = report.replace('multipart/report', 'multipart/mixed');
      assert.equal(await codeFor(null), 250);
      assert.equal(await codeFor('Subject: Where is my order?\r\n\r\nHello\r\n'), 550);
      assert.equal(await codeFor('Auto-Submitted: auto-forwarded\r\n\r\nHello\r\n'), 550);
      assert.equal(await codeFor(forwardedByHand), 550);
      assert.equal(await codeFor(report), 250);
      await world.settle();
      assert.deepEqual(lateBounces(world), [[to, undefined]]);
      assert.equal(world.ledger.copies.length, 1, 'nothing is relayed');
    },
  },
  {
    name: 'return domain: a report about a forwarded address counts for a sole recipient, even early',
    options: ONE_NODE,
    async story(world) {
      const reports = new LateReports(world);
      const forwarder = world.provider('b.test');
      const claim = { to: 'dead@c.test', action: 'failed', reply: UNKNOWN_USER } as const;
      forwarder.onCopies = ([copy]) => reports.send(copy!.from, reportText(copy!.text, [claim]));
      forwarder.delayMs = (step) => (step === 'final reply' ? 1_000 : 0);
      world.ledger.slandered.add('team@b.test');
      world.submit({ to: ['team@b.test'] });
      world.submit({ to: ['sales@b.test', 'ann@b.test'] });
      await world.settle();
      await world.advance(500);
      assert.deepEqual(lateBounces(world), [['team@b.test', 'dead@c.test']]);
      assert.deepEqual(await world.finish(world.operator.suppressed()), []);
    },
  },
  {
    name: "return domain: a refusal of the return address is the sender's problem",
    options: ONE_NODE,
    async story(world) {
      const receiver = world.provider('b.test');
      receiver.greylistMs = 1_000;
      receiver.refuse = () =>
        '450 4.1.7 <news@app.test>: Sender address rejected: unverified address';
      world.submit({ to: ['ann@b.test'] });
      await world.settle();
      assert.deepEqual(
        world.view.history().flatMap(({ cause }) => cause ?? []),
        ['sender'],
      );
    },
  },
];

export const RETURN_SCENARIOS = [...OWN_BOUNCES, ...LOOPS, ...INCOMING_MAIL];
