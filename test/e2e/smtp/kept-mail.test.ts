// Failed own mail is kept until its bounce is delivered, and can be resent.

import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { splitAdvice } from '../../../src/base/reports/advice-commands.js';
import { mailFindings } from '../../../src/mail/diagnostics/mail-findings.js';
import { KeptRoom } from '../../../src/mail/queue/kept-room.js';
import { readLoginStats } from '../../../src/mail/queue/login-counts.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { Rng } from '../../../src/store/base/rng.js';
import { HAS_BROWSER, openBrowser, openPage } from '../../harness/browser.js';
import type { Daemon } from '../../harness/daemon.js';
import { startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { authUser } from '../../harness/smtp-user.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { largeMessage, type MessageOptions, queueIdOf, SmtpClient, sendOne } from './client.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';
import { HANG_UP, type Provider, type Script } from './provider.js';
import { removeStore, urlOf } from './store.js';

let store: Daemon;
let rig: OutboundRig;

useOutboundRig((opened, shared) => {
  rig = opened;
  store = shared;
});

const refusesAll: Script = (verb) => (verb === 'MAIL' ? '530 Zugriff verweigert' : undefined);
const acceptsAll: Script = () => undefined;

/** Answers the commands that contain one of the keys. */
const answering =
  (replies: Record<string, string>): Script =>
  (_verb, _session, line) =>
    Object.entries(replies).find(([part]) => line.includes(part))?.[1];

async function start(script: Script, queue = ''): Promise<Provider> {
  const hop = await rig.provider(script);
  await rig.start(`host: "${hop.address}"`, queue);
  return hop;
}

async function submit(message: MessageOptions & { login?: string[] } = {}): Promise<string> {
  const reply = await sendOne(rig.nodes[0]!.smtpPort, message);
  expect(reply).toMatch(/^250 /);
  return queueIdOf(reply);
}

const service = () => rig.nodes[0]!.service;
const keptKeys = () =>
  service().store.command('keys', 'helios:mail:{q}:*kept*') as Promise<string[]>;
const untilNothingKept = () =>
  eventually('nothing is kept', async () => (await keptKeys()).length === 0);
const untilUnreported = (count: number) =>
  eventually(
    `${count} are unreported`,
    async () => (await service().queue.kept.status()).unreported === count,
  );

async function untilDrained(): Promise<void> {
  const waiting = "return redis.call('hlen', KEYS[1]) - redis.call('zcard', KEYS[2])";
  const keys = ['state', 'dead'].map((name) => `helios:mail:{q}:${name}`);
  await eventually(
    'no mail waits',
    async () => (await service().store.command('eval', waiting, 2, ...keys)) === 0,
    60_000,
  );
  // A delivery updates the kept copy after it has recorded the outcome of a bounce.
  for (const { metrics } of rig.nodes) {
    await eventually('no delivery runs', async () =>
      /^deliveries_active\S* 0$/m.test(await metrics.registry.metrics()),
    );
  }
}

it.each([100, 200_000])(
  'keeps %i bytes whose bounce is refused, and resends them once',
  async (bytes) => {
    const hop = await start(refusesAll);
    const body = `${largeMessage(bytes)}\xff\xfe\r\n`;
    await service().queue.jobs.admin.pause();
    const id = await submit({ body });
    const original = await buffer((await rig.queue.body(id))!);
    await service().queue.jobs.admin.resume();
    await untilUnreported(1);
    expect(await rig.doctor()).toBe('problem: 1 failed message with an undeliverable bounce');
    expect(await service().metrics.registry.metrics()).toMatch(/^queue_unreported_messages\S* 1$/m);
    for (const key of await keptKeys())
      expect(await service().store.command('pttl', key)).toBeGreaterThan(0);

    expect((await at(store, 'queue', 'resend', '--all')).out).toBe('1 message resent.');
    await untilUnreported(1);
    const [again = ''] = (await at(store, 'queue', '--unreported')).out.split(' ');
    expect((await buffer((await rig.queue.body(again))!)).equals(original)).toBe(true);
    hop.script = acceptsAll;
    await Promise.all([again, again, id].map((each) => rig.queue.change('resend', [each])));
    await untilDrained();
    expect(hop.received).toMatchObject([{ to: ['one@example.net'] }]);
    expect((await at(store, 'queue', 'resend', again)).error).toContain('has no kept copy');
    expect([await keptKeys(), await rig.doctor()]).toEqual([[], '']);
  },
);

it('only warns of a mistyped address whose sender has no mailbox', async () => {
  const unknown = '550 5.1.1 No such user';
  const hop = await start(answering({ RCPT: unknown }));
  await submit();
  await untilUnreported(1);
  const warning = 'warning: 1 undeliverable message whose bounce has failed too';
  expect(await rig.doctor()).toBe(warning);
  expect(await service().metrics.registry.metrics()).toMatch(/^queue_resendable_messages\S* 0$/m);

  hop.script = answering({ '<real@': '554 5.7.1 Client host blocked using RBL', RCPT: unknown });
  await submit({ to: ['typo@b.test', 'real@b.test'] });
  await untilUnreported(2);
  expect(await rig.doctor()).toBe(
    `problem: 1 failed message with an undeliverable bounce\n${warning}`,
  );
  expect(await service().metrics.registry.metrics()).toMatch(/^queue_resendable_messages\S* 1$/m);
});

it("resends nothing to unknown mailboxes if the operator follows doctor's advice", async () => {
  const blocked = '554 5.7.1 Client host blocked using RBL';
  const hop = await start(answering({ '<real': blocked, RCPT: '550 5.1.1 No such user' }));
  const futile = await submit({ to: ['typo1@b.test'] });
  const mixed = await submit({ to: ['typo2@b.test', 'real1@b.test'] });
  await submit({ to: ['real2@b.test'] });
  await untilUnreported(3);
  const [problem] = await mailFindings(service().store, 'helios:mail:');
  const [list = [], resend = []] = splitAdvice(problem!.advice)
    .filter(({ isCommand }) => isCommand)
    .map(({ text }) => text.split(' ').slice(1));
  const { out } = await at(store, ...list);
  expect([out.includes(mixed), out.includes(futile)]).toEqual([true, false]);

  hop.script = acceptsAll;
  expect((await at(store, ...resend)).out).toBe('2 messages resent.');
  await untilDrained();
  const recipients = () => hop.received.flatMap(({ to }) => to).sort();
  expect(recipients()).toEqual(['real1@b.test', 'real2@b.test']);
  expect(await rig.doctor()).toBe('warning: 2 undeliverable messages whose bounce has failed too');

  expect((await at(store, 'queue', 'resend', '--unreported')).out).toBe('2 messages resent.');
  await untilDrained();
  expect(recipients().slice(2)).toEqual(['typo1@b.test', 'typo2@b.test']);
});

it('drops mail to mistyped addresses before older resendable mail, and reports no loss', async () => {
  const hop = await start(refusesAll, 'max_size: 1mb');
  const body = largeMessage(200_000);
  const resendable = await submit({ body });
  await untilUnreported(1);
  hop.script = answering({ RCPT: '550 5.1.1 No such user' });
  await submit({ body });
  await untilUnreported(2);
  await submit({ body });
  await untilDrained();
  await eventually('one is dropped', async () => (await service().queue.kept.bytes()) < 500_000);
  expect(await rig.queue.show(resendable)).toMatchObject({ kept: { isUnreported: true } });
  expect(await service().queue.kept.status()).toMatchObject({ unreported: 2, dropped: 0 });
});

it('resends only the unreported recipients, while others are still deferred', async () => {
  const hop = await start(
    answering({ '<told': '550 no', '<untold': '450 wait', '<late': '450 wait' }),
  );
  const id = await submit({ to: ['ok@b.test', 'told@b.test', 'untold@b.test', 'late@b.test'] });
  await rig.logged('sent', 2);
  await untilNothingKept();
  hop.script = answering({ '<>': '501 no', '<untold': '550 no', '<late': '450 wait' });
  await rig.queue.change('retry', [id]);
  await untilUnreported(1);
  expect(await rig.queue.changeAll('delete', { unreported: true })).toBe(0);
  hop.script = acceptsAll;
  expect(await rig.queue.changeAll('resend', { to: 'untold@b.test' })).toBe(1);
  await rig.logged('sent', 3);
  expect(hop.received[2]!.to).toEqual(['untold@b.test']);
  expect(await rig.queue.show(id)).toMatchObject({ state: 'deferred', to: ['late@b.test'] });
});

it('dismisses one failed recipient, and counts the resend to the other as sent', async () => {
  await start(refusesAll);
  const id = await submit({ to: ['gone@b.test', 'kept@b.test'] });
  await untilUnreported(1);
  expect(await rig.queue.changeAll('delete', { unreported: true, to: 'gone@b.test' })).toBe(1);
  const left = ['kept@b.test'];
  expect(await rig.queue.show(id)).toMatchObject({ to: left, kept: { to: left } });
  expect(await rig.queue.change('resend', [id])).toEqual([true]);
  const counts = await eventually('the resend has bounced', async () => {
    await service().queue.figures.save();
    const [stats] = (await readLoginStats(service().calls.waiting, 'helios:mail:')).logins;
    return stats?.bounced === 3 ? stats : null;
  });
  expect(counts.sent).toBe(3);
});

it("shares one body among a message's jobs, until the last one is deleted", async () => {
  const hop = await rig.provider(refusesAll);
  await rig.start(`host: "${hop.address}", limits: [{ domain: c.test, concurrency: 1 }]`);
  const id = await submit({ to: ['a@b.test', 'a@c.test'], body: largeMessage(100_000) });
  await untilUnreported(2);
  expect(await service().queue.kept.bytes()).toBeLessThan(110_000);
  await rig.queue.change('delete', [id]);
  expect((await buffer((await rig.queue.body(`${id}.2`))!)).length).toBeGreaterThan(100_000);
  await rig.queue.changeAll('delete', { unreported: true });
  expect(await keptKeys()).toEqual([]);
});

it('lets mail without a bounce expire, and keeps no inbound mail', async () => {
  const hop = await rig.provider(refusesAll);
  await rig.start(`host: "${hop.address}"`, 'failed_retention: 3s', 1, {
    smtp: '{ mynetworks: 127.0.0.1, relay_domains: example.net, drain_timeout: 0 }',
    recipients: '{ verify: never }',
  });
  const outsider = SmtpClient.open(rig.nodes[0]!.smtpPort, '127.0.0.1', '127.0.0.9');
  await outsider.reply();
  await outsider.say('EHLO far.test');
  await outsider.message();
  outsider.end();
  await rig.logged('bounced', 2);
  expect(await keptKeys()).toEqual([]);
  const id = await submit({ from: '' });
  await rig.logged('bounced', 3);
  expect(await rig.queue.show(id)).toMatchObject({ kept: { isUnreported: false } });
  await eventually('the copy expires', async () => {
    await service().queue.purge();
    return (await keptKeys()).length === 0;
  });
  expect(await rig.doctor()).toBe('');
});

it('drops the oldest copies beyond half of the limit, and reports that', async () => {
  await start(refusesAll, 'max_size: 1mb');
  const body = largeMessage(200_000);
  const ids: string[] = [];
  for (const count of [1, 2, 3]) {
    ids.push(await submit({ body }));
    await rig.logged('bounced', 2 * count);
  }
  await eventually('one is dropped', async () =>
    /1 failed message dropped/.test(await rig.doctor()),
  );
  expect((await rig.queue.list({ unreported: true }, 9)).messages.map(({ id }) => id)).toEqual(
    ids.slice(1),
  );
});

it('drops the copies of the login that has the most, although another has older ones', async () => {
  const hop = await rig.provider(refusesAll);
  const users = ['bank', 'shop'].map((name) => authUser(name, 'secret'));
  await rig.start(`host: "${hop.address}"`, 'max_size: 1mb', 1, {
    smtp: JSON.stringify({ drain_timeout: 0, auth: { allow_without_tls: true, users } }),
  });
  const ids: string[] = [];
  for (const user of ['bank', 'shop', 'shop', 'shop']) {
    ids.push(await submit({ login: [user, 'secret'], body: largeMessage(140_000) }));
    await rig.logged('bounced', 2 * ids.length);
  }
  await eventually('one is dropped', async () => (await service().queue.kept.status()).dropped > 0);
  await untilUnreported(3);
  const { messages } = await rig.queue.list({ unreported: true }, 9);
  expect(messages.map(({ id }) => id)).toEqual([ids[0], ids[2], ids[3]]);
});

it('drops no needed copy for spare ones that arrive during a trim', async () => {
  const hop = await start(refusesAll);
  const body = largeMessage(200_000);
  const needed = await submit({ body });
  await untilUnreported(1);
  hop.script = answering({ RCPT: '550 5.1.1 No such user' });
  await submit({ body });
  await untilUnreported(2);
  const { kept } = service().queue;
  const sizes = await kept.sizes();
  vi.spyOn(kept, 'sizes').mockImplementationOnce(async () => {
    await submit({ body });
    await untilUnreported(3);
    return sizes;
  });
  const room = new KeptRoom(kept, systemClock, silentLogger);
  await room.measure();
  await room.trim({ limit: 700_000, queuedBytes: 0, isStoreFull: false });
  expect(await kept.status()).toMatchObject({ unreported: 2, dropped: 0 });
  expect(await rig.queue.show(needed)).toMatchObject({ kept: { isUnreported: true } });
});

it('refuses new mail before it drops a copy that a resend may deliver', async () => {
  const hop = await start(refusesAll, 'max_size: 1mb');
  const needed = await submit({ body: largeMessage(200_000) });
  await untilUnreported(1);
  hop.script = answering({ RCPT: '550 5.1.1 No such user' });
  await submit({ body: largeMessage(200_000) });
  await untilUnreported(2);
  hop.script = answering({ RCPT: '450 wait' });
  await submit({ body: largeMessage(900_000) });
  await untilUnreported(1);
  await service().capacity.measure();
  expect(await rig.queue.show(needed)).toMatchObject({ kept: { isUnreported: true } });
  expect(await service().queue.kept.status()).toMatchObject({ dropped: 0 });
  expect(await sendOne(rig.nodes[0]!.smtpPort, {})).toMatch(/^452 /);

  await rig.queue.changeAll('delete', { unreported: true });
  await rig.queue.changeAll('delete', {});
  await service().capacity.measure();
  await submit();
});

const REPLIES = [
  '550 5.1.1 User unknown',
  '554 5.7.1 Client host blocked',
  '554 Spam',
  '530 Authentication required',
  '599 ?',
  `550 no${HANG_UP}`,
  '552 Too many',
  '451 later',
  '421 busy',
  'nonsense',
  HANG_UP,
];

it.each([1, 2, 3])(
  'accounts for every recipient under random replies (seed %i)',
  { timeout: 90_000 },
  async (seed) => {
    const rng = new Rng(seed);
    const hop = await rig.provider((verb) =>
      rng.float() < (['CONNECT', 'EHLO'].includes(verb) ? 0.03 : 0.2)
        ? REPLIES[rng.below(REPLIES.length)]
        : undefined,
    );
    for (const source of ['127.0.0.2', '127.0.0.3'])
      await rig.start(
        `host: "${hop.address}", source_address: ${source}`,
        'retry_schedule: [100ms]',
      );
    const recipients: string[] = [];
    // A second try rescues most bounces, so 30 messages do not always leave an unreported one.
    for (let sent = 0; (await service().queue.kept.status()).unreported === 0; sent += 30) {
      for (let count = sent; count < sent + 30; count += 1) {
        const to = ['a', 'b', 'c'].slice(count % 3).map((name) => `${name}${count}@b.test`);
        recipients.push(...to);
        await submit({ to, body: largeMessage(count % 7 === 0 ? 70_000 : 2_000) });
      }
      await untilDrained();
    }
    await Promise.all(rig.nodes.map((node) => node.want('maintenance')));
    const delivered = () => hop.received.filter(({ from }) => from !== '').flatMap(({ to }) => to);
    const reported = hop.received.flatMap(
      ({ text }) => text.match(/(?<=^Final-Recipient: rfc822; )\S+/gm) ?? [],
    );
    const { messages } = await rig.queue.list({ unreported: true }, 100);
    const kept = messages.flatMap((message) => message.kept!.to);
    expect(Math.min(delivered().length, reported.length, kept.length)).toBeGreaterThan(0);
    expect([...delivered(), ...reported, ...kept].sort()).toEqual(recipients.sort());
    const { unreported, resendable } = await service().queue.kept.status();
    expect(unreported).toBe(messages.length);
    // Which replies a message gets depends on timing, so either count may be 0.
    const findings = await rig.doctor();
    const countOf = (finding: RegExp) => Number(finding.exec(findings)?.[1] ?? 0);
    expect(countOf(/problem: (\d+) failed message/)).toBe(resendable);
    expect(countOf(/warning: (\d+) undeliverable message/)).toBe(unreported - resendable);

    hop.script = acceptsAll;
    await rig.nodes[0]!.want('active');
    await rig.queue.changeAll('resend', {});
    await untilDrained();
    expect([...delivered(), ...reported].sort()).toEqual(recipients);
    expect(await keptKeys()).toEqual([]);
  },
);

it.skipIf(!HAS_BROWSER)('the dashboard resends a kept message', async () => {
  const gateway = await startAlone(`${temporaryDirectory()}/data`, [FREE_HTTP_PORT]);
  onTestFinished(() => removeStore(gateway));
  rig.storeUrl = urlOf(gateway);
  const hop = await start(refusesAll);
  const id = await submit({ body: largeMessage(100_000) });
  await untilUnreported(1);
  hop.script = acceptsAll;
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const url = `http://127.0.0.1:${httpPort(gateway)}/#/mail/queue?state=failed&message=${id}`;
  const { page, errors } = await openPage(browser, url);
  const drawer = page.getByRole('dialog', { name: `Message ${id}` });
  await drawer.getByText('bounce failed, kept').waitFor();
  await drawer.getByRole('button', { name: 'Resend' }).click();
  await page
    .getByRole('dialog', { name: 'Resend 1 message' })
    .getByRole('button', { name: 'Resend' })
    .click();
  await rig.logged('sent');
  expect(hop.received[0]!.text.length).toBeGreaterThan(100_000);
  expect(errors).toEqual([]);
});
