// Feedback loops: the fields that ask for complaints, and reports that outlive the history.

import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { purgeLogin } from '../../../src/mail/admin/purge.js';
import type { ListPage, Suppression } from '../../../src/mail/list-types.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { CountedReports } from '../../../src/mail/reports/counted-reports.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { startAlone } from '../../harness/daemon.js';
import { complaintText } from '../../harness/feedback-report.js';
import { FREE_HTTP_PORT } from '../../harness/http-api.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { queueIdOf, sendOne } from './client.js';
import { ListsRig } from './lists-rig.js';
import { refuse } from './next-hop.js';
import { removeStore, urlOf } from './store.js';

const NAMESPACE = 'helios:mail:';
const RETURNS = { bounces: { return_domains: ['bounces.example.org', 'bounces.esp.test'] } };
const SENDER = 'app@bounces.example.org';
let rig: ListsRig;
let url: string;

beforeEach(async () => {
  const store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  onTestFinished(() => removeStore(store));
  url = urlOf(store);
  rig = await ListsRig.open(url);
});

async function arrivalOf(reply: string) {
  expect(reply).toMatch(/^250/);
  const find = () => rig.sink.received.find(({ queueId }) => queueId === queueIdOf(reply)) ?? null;
  return eventually('the message arrives', find);
}

async function deliver({ smtpPort }: SmtpNode, from: string, header: string): Promise<string> {
  const body = `${header}\r\n\r\nHello\r\n`;
  return (await arrivalOf(await sendOne(smtpPort, { from, to: ['ann@b.test'], body }))).text;
}

function fieldsOf(text: string, name: string): string[] {
  return text.replace(/\r\n /g, '').match(new RegExp(`^${name}:.*`, 'gm')) ?? [];
}

it('asks for complaints only under the signatures that RFC 9477 requires', async () => {
  const node = await rig.node(RETURNS);
  await rig.addDomain();
  const signersOf = async (from: string, header: string): Promise<string[] | null> => {
    const text = await deliver(node, from, `Feedback-ID: a:b:c:d\r\n${header}`);
    if (fieldsOf(text, 'CFBL-[\\w-]+').length === 0) return null;
    expect(fieldsOf(text, 'CFBL-Address')).toEqual([`CFBL-Address: ${from}; report=arf`]);
    expect(fieldsOf(text, 'CFBL-Feedback-ID').join()).toMatch(/^\S+ [\w:-]+$/);
    for (const signature of fieldsOf(text, 'DKIM-Signature'))
      expect(signature).toContain('cfbl-address:cfbl-feedback-id:feedback-id;');
    return (await rig.signaturesOf(text)).map((name) => name.split('_domainkey.')[1]!).sort();
  };
  const provider = 'app@bounces.esp.test';
  expect(await signersOf(SENDER, 'From: shop@example.org')).toEqual(['example.org']);
  expect(await signersOf(SENDER, 'From: shop@news.example.org')).toEqual(['example.org']);
  expect(await signersOf(SENDER, 'From: shop@unsigned.test')).toBeNull();
  expect(await signersOf('shop@example.org', 'From: shop@example.org')).toBeNull();
  expect(await signersOf(provider, 'From: shop@example.org')).toBeNull();
  rig.publish((await rig.smtp('domains add esp.test')).records);
  await rig.cli(`smtp domains check --dns ${rig.dns.address}`);
  await rig.settle();
  expect(await signersOf(provider, 'From: shop@example.org')).toEqual(['esp.test', 'example.org']);

  const own = 'CFBL-Address: fbl@example.org';
  const text = await deliver(node, SENDER, `From: shop@example.org\r\n${own}`);
  expect(fieldsOf(text, 'CFBL-[\\w-]+')).toEqual([own]);
});

it('suppresses for the login, once, from a feedback ID that another node has sealed', async () => {
  const sender = await rig.node(RETURNS);
  await rig.addDomain();
  const { password } = await rig.smtp('logins add news --senders *');
  const { client } = await rig.login(sender, 'news', password);
  const body = 'From: news@example.org\r\n\r\nHello\r\n';
  const { text } = await arrivalOf(
    await client.message({ from: SENDER, to: ['ann@b.test'], body }),
  );
  const { store } = sender.service;
  await eventually('it has left', async () => (await sender.service.queue.depth()).leased === 0);
  const reader = await rig.node(RETURNS);
  const complain = async (mask: string): Promise<string[]> => {
    const history = (await store.command('keys', `${NAMESPACE}{q}:history*`)) as string[];
    if (history.length > 0) await store.command('del', ...history);
    const fields = ['Feedback-Type: abuse', `Original-Rcpt-To: <${mask}>`];
    const report = complaintText(fieldsOf(text, 'CFBL-Feedback-ID')[0]!, fields);
    const reply = await sendOne(reader.smtpPort, { from: '', to: [SENDER], body: report });
    expect(reply).toMatch(/^250/);
    const { items } = await rig.smtp<ListPage<Suppression>>('suppressions list');
    return items.map(({ address, login }) => `${address} ${login}`);
  };
  expect(await complain('xxx@xxx.com')).toEqual(['ann@b.test news']);
  await rig.smtp('suppressions remove --all');
  expect(await complain('redacted@')).toEqual([]);
});

it('sets the return path of a listed login, so that its complaints count', async () => {
  const node = await rig.node({ bounces: { ...RETURNS.bounces, return_path_logins: ['News'] } });
  await rig.addDomain();
  const sendAs = async (name: string) => {
    const { password } = await rig.smtp(`logins add ${name} --senders example.org`);
    const { client } = await rig.login(node, name, password);
    return arrivalOf(await client.message({ from: 'app@example.org', to: ['ann@b.test'] }));
  };
  expect((await sendAs('shop')).from).toBe('app@example.org');
  const { from, text } = await sendAs('news');
  expect(from).toBe('bounces@bounces.example.org');
  expect(fieldsOf(text, 'From')).toEqual(['From: <app@example.org>']);
  expect(fieldsOf(text, 'CFBL-Address')).toEqual([`CFBL-Address: ${from}; report=arf`]);
  const body = complaintText(text.split('\r\n\r\n')[0]!, ['Feedback-Type: abuse']);
  expect(await sendOne(node.smtpPort, { from: '', to: [from], body })).toMatch(/^250/);
  const { items } = await rig.smtp<ListPage<Suppression>>('suppressions list');
  expect(items).toMatchObject([{ address: 'ann@b.test', login: 'news' }]);
});

it('sets the return path of mail over HTTP without a setting, and tags its complaint', async () => {
  const node = await rig.node({ ...RETURNS, smtp: { api: { port: 0 } } });
  const { password } = await rig.smtp('logins add shop --senders example.org');
  const tags = [{ name: 'order', value: '1042' }];
  await fetch(`http://127.0.0.1:${node.apiPort}/emails`, {
    method: 'POST',
    headers: { authorization: `Bearer shop:${password}` },
    body: JSON.stringify({
      from: 'app@example.org',
      to: 'ann@b.test',
      subject: 'Hi',
      text: 'Hi',
      tags,
    }),
  });
  const { from, text, queueId } = await eventually(
    'the message arrives',
    () => rig.sink.received[0] ?? null,
  );
  expect(from).toBe('bounces@bounces.example.org');
  await eventually('it has left', async () => (await node.service.queue.depth()).leased === 0);
  const body = complaintText(text.split('\r\n\r\n')[0]!, ['Feedback-Type: abuse']);
  expect(await sendOne(node.smtpPort, { from: '', to: [from], body })).toMatch(/^250/);
  const { history } = JSON.parse((await rig.cli(`--json queue show ${queueId}`)).out);
  const last = history.recipients[0].events.at(-1);
  expect(last).toMatchObject({ type: 'complained', tags: { order: '1042' } });
});

it("sends its own bounce to the client's sender, not to the return path", async () => {
  const rcpt = (to: string) => (to === 'gone@b.test' ? refuse(550, '5.1.1 No user') : undefined);
  rig = await ListsRig.open(url, { rcpt });
  const node = await rig.node({ bounces: { ...RETURNS.bounces, return_path_logins: [':none'] } });
  await sendOne(node.smtpPort, { from: 'app@example.org', to: ['gone@b.test', 'ann@b.test'] });
  await rig.sink.until(() => rig.sink.received.length === 2);
  expect(rig.sink.received).toMatchObject([
    { from: 'bounces@bounces.example.org', to: ['ann@b.test'] },
    { from: '', to: ['app@example.org'] },
  ]);
});

it("refuses a customer's mail whose author is in the operator's return domain", async () => {
  const node = await rig.node(RETURNS);
  const { password } = await rig.smtp('logins add acme --senders acme.test,bounces.example.org');
  const { client } = await rig.login(node, 'acme', password);
  const send = (header: string) =>
    client.message({ from: SENDER, body: `${header}\r\n\r\nHi\r\n` });
  expect(await send('From: hello@acme.test')).toMatch(/^250/);
  for (const header of ['From: billing@bounces.example.org', 'Subject: no author']) {
    expect(await send(header)).toMatch(/^550 .* is in a return domain/);
  }
});

it('ignores a complaint about mail from before a purge, but not one about later mail', async () => {
  const node = await rig.node(RETURNS);
  const { store, queue } = node.service;
  const { password } = await rig.smtp('logins add News --senders *');
  const { client } = await rig.login(node, 'News', password);
  const send = async (to: string): Promise<string> =>
    (await arrivalOf(await client.message({ from: SENDER, to: [to] }))).text;
  const before = await send('old@b.test');
  await eventually('it has left', async () => (await queue.depth()).leased === 0);
  // Without a list of nodes, the purge does not wait for them.
  const access = { store, db: 0, namespace: NAMESPACE, nodes: [], clock: systemClock, warn() {} };
  await purgeLogin(access, 'news');
  for (const text of [before, await send('new@b.test')]) {
    const body = complaintText(text.split('\r\n\r\n')[0]!, ['Feedback-Type: abuse']);
    expect(await sendOne(node.smtpPort, { from: '', to: [SENDER], body })).toMatch(/^250/);
  }
  const { items } = await rig.smtp<ListPage<Suppression>>('suppressions list');
  expect(items.map(({ address }) => address)).toEqual(['new@b.test']);
  const { out } = await rig.cli('queue history --outcome complained');
  expect(out).toContain('new@b.test');
  expect(out).not.toContain('old@b.test');
});

it("accepts Outlook's older complaint, but not a person's forward or reply", async () => {
  const node = await rig.node(RETURNS);
  const text = await deliver(node, SENDER, 'From: shop@example.org');
  const send = (subject: string, attached: string): Promise<string> => {
    const head = `Subject: ${subject}\r\nContent-Type: multipart/mixed; boundary=b`;
    const body = `${head}\r\n\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n${attached}\r\n--b--\r\n`;
    return sendOne(node.smtpPort, { from: 'staff@b.test', to: [SENDER], body });
  };
  const suppressed = async () => (await rig.smtp<ListPage<Suppression>>('suppressions list')).items;
  const subject = ' complaint about message from 192.0.2.1';
  const marked = `X-HmXmrOriginalRecipient: <ann@b.test>\r\n${text}`;
  for (const prefix of ['Fwd:', 'Re:']) await send(prefix + subject, marked);
  await send(subject, text);
  expect(await suppressed()).toEqual([]);
  expect(await send(subject, marked)).toMatch(/^250/);
  expect(await suppressed()).toMatchObject([{ address: 'ann@b.test', source: 'complaint' }]);
});

it('hides the key from users without access to the mail keys, and doctor names such a node', async () => {
  const { store } = (await rig.node(RETURNS)).service;
  await store.command('acl', 'setuser', 'app', 'on', '>pw', '~*', '+@all', '-@admin');
  await rig.node({ ...RETURNS, lists: {} }, url.replace('//', '//app:pw@'));
  const findings = await rig.doctor();
  expect(findings.match(/cannot read the key of report tokens/g)).toHaveLength(1);
});

it('remembers a bounded number of reports, and lets one caller count each', async () => {
  const { calls, store } = (await rig.node()).service;
  const counted = new CountedReports(calls, NAMESPACE, 3);
  const add = (to: string) => counted.add({ type: 'bounced', queueId: 'q1', from: SENDER, to });
  expect(await Promise.all([add('ann@b.test'), add('Ann@B.test')])).toEqual([true, false]);
  for (const name of ['a', 'b', 'c', 'd']) await add(`${name}@b.test`);
  expect(await store.command('zcard', `${NAMESPACE}{cluster}:reports`)).toBe(3);
});

it('forwards mail for postmaster@ and abuse@ by alias or route, and no other mail', async () => {
  const host = `127.0.0.1:${rig.sink.port}`;
  const aliases = ['postmaster', 'ann'].map((name) => ({
    recipient: `${name}@bounces.example.org`,
    targets: 'operator@staff.test',
  }));
  const routes = ['bounces.esp.test', 'staff.test'].map((domain) => ({ domain, host }));
  const { smtpPort } = await rig.node({
    ...RETURNS,
    smtp: { mynetworks: ['10.0.0.0/8'] },
    rewrite: { aliases },
    next_hop: { routes },
  });
  const send = (to: string) => sendOne(smtpPort, { from: 'loop@b.test', to: [to] });
  const recipientsFor = async (to: string) => (await arrivalOf(await send(to))).to;
  expect(await recipientsFor('Postmaster@bounces.example.org')).toEqual(['operator@staff.test']);
  expect(await recipientsFor('abuse@bounces.esp.test')).toEqual(['abuse@bounces.esp.test']);
  for (const to of ['abuse@bounces.example.org', 'ann@bounces.example.org', 'ann@bounces.esp.test'])
    expect(await send(to)).toMatch(/^550/);
  expect(await send('postmaster@staff.test')).toMatch(/^554/);
});
