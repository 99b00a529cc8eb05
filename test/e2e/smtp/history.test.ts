// The mail history from SMTP to helios-cli and the HTTP APIs.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { createTransport } from 'nodemailer';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { HistoryPage } from '../../../src/mail/history/history-types.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { certificate } from '../../harness/certificates.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http, httpPort } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { serveSmtp } from '../../harness/smtp-server.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { WebhookReceiver } from '../../harness/webhook-receiver.js';
import { at } from '../../integration/cli/run-cli.js';
import { queueIdOf, SmtpClient, sendOne } from './client.js';
import { type LogLine, perClientLimit, recordingLogger, startNode, testYaml } from './node.js';
import { HANG_UP, Provider } from './provider.js';
import { emptyStore, removeStore, urlOf } from './store.js';

let store: Daemon;
let hop: Provider;

beforeAll(async () => {
  store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  let session = 0;
  hop = await Provider.start((verb, _, line) => {
    if (verb !== 'RCPT') return undefined;
    session += 1;
    if (line.includes('<gone')) return '550 5.1.1 No such user';
    if (line.includes('<odd')) return `550 \x1b[2J\u202e${'x'.repeat(700)}`;
    return line.includes('<full') ? `452 4.2.2 Mailbox full s${session}` : undefined;
  });
});
afterAll(async () => {
  hop.close();
  await removeStore(store);
});
beforeEach(() => emptyStore(store));

async function start(sections: Record<string, string> = {}): Promise<SmtpNode> {
  const node = await startNode({
    id: 'mx1',
    storeUrl: urlOf(store),
    nextHopPort: hop.port,
    yaml: testYaml(sections),
  });
  onTestFinished(() => node.stop());
  return node;
}

async function queue(...args: string[]): Promise<string> {
  const { code, out } = await at(store, 'queue', ...args);
  expect(code).toBe(0);
  return out;
}

/** Waits until the search has a result. */
function found(...filters: string[]) {
  return eventually(`a message with ${filters.join(' ')}`, async () => {
    return (
      (JSON.parse(await queue('history', '--json', ...filters)) as HistoryPage).messages[0] ?? null
    );
  });
}

it('tells what happened to each recipient, and collapses repeated deferrals', async () => {
  const node = await start({ queue: '{ retry_schedule: "10ms,10ms,10ms" }' });
  const to = ['Bob@example.net', 'gone@example.net', 'full@example.net'];
  const body = 'Subject: private\r\nMessage-Id:\r\n <One@app.test> (comment)\r\n\r\nhi\r\n';
  const id = queueIdOf(await sendOne(node.smtpPort, { to, body }));
  await found('--outcome', 'expired');
  const accepted = { type: 'accepted' };
  expect(await found('--message-id', 'one@app.test')).toMatchObject({
    id,
    messageId: 'One@app.test',
    subject: '',
    node: 'mx1',
    client: '127.0.0.1',
    bytes: body.length,
    recipients: [
      { outcome: 'delivered', events: [accepted, { server: hop.address, attempt: 1 }] },
      { outcome: 'bounced', events: [accepted, { status: '5.1.1' }] },
      { outcome: 'expired', events: [accepted, { type: 'deferred' }, { attempt: 4 }] },
    ],
  });
  await found('--from', '<>', '--outcome', 'delivered');
  expect(await queue('--to', 'bob@example.net')).toContain('<Bob@example.net> delivered: 250');
  expect(await queue('--state', 'failed')).toContain('to gone@example.net, full@example.net,');
  expect(await queue('history', '--to', 'nobody.test')).toMatch(/^No messages; .* back to 20/);
  expect(await queue('history', '--to', 'bob')).toContain('<Bob@example.net> delivered: 250');
  expect(await queue('history', '--to', 'bo')).toContain('take a whole address');
  expect(await at(store, 'queue', 'delete', '--to', 'gone@')).toMatchObject({
    code: 2,
    error: expect.stringContaining('only the history finds local parts'),
  });
});

it('does not list a delivered recipient as failed', async () => {
  await sendOne((await start()).smtpPort, { to: ['bob@example.net', 'gone@example.net'] });
  await found('--outcome', 'bounced');
  expect(await queue('--state', 'failed', '--to', 'bob@example.net')).toContain('No messages.');
});

it('records why mail waits for a paused destination, without an attempt', async () => {
  const { script } = hop;
  onTestFinished(() => {
    hop.script = script;
  });
  hop.script = (verb) =>
    verb === 'CONNECT' ? `421 4.3.2 Closed for repairs${HANG_UP}` : undefined;
  const node = await start();
  const event = await eventually('a message waits without an attempt', async () => {
    const id = queueIdOf(await sendOne(node.smtpPort));
    const last = (await found('--id', id, '--outcome', 'deferred')).recipients[0]!.events.at(-1)!;
    return last.attempt === undefined && last;
  });
  expect(event.reply).toContain('Closed for repairs');
});

it.each([
  ['discard', 'discarded'],
  ['quarantine', 'held'],
  ['reject', 'refused'],
])("records the content filter's %s as %s", async (action, outcome) => {
  const filter = createServer((request, response) => {
    request.resume().on('end', () => response.end(JSON.stringify({ action, score: 20 })));
  });
  await once(filter.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void filter.close());
  const node = await start({
    filter: `{ url: "http://127.0.0.1:${(filter.address() as AddressInfo).port}" }`,
  });
  const reply = await sendOne(node.smtpPort, { to: ['bob@example.net'] });
  if (action !== 'reject') {
    // The events are stored before the 250 reply.
    const { body } = await http(store, 'GET', `/v1/mail/history/${queueIdOf(reply)}`);
    expect(body).toMatchObject({ recipients: [{ outcome }] });
  }
  expect((await found('--outcome', outcome)).recipients).toMatchObject([{ to: 'bob@example.net' }]);
});

it('shows a delivered message in the CLI and both HTTP APIs, while a webhook hangs', async () => {
  const receiver = await WebhookReceiver.start();
  onTestFinished(() => receiver.close());
  receiver.statusOf = () => null;
  const node = await start({ metrics: '{ token: secret }', history: receiver.yaml });
  const following = queue('history', '--follow', '--since', '1h', '--limit', '2');
  await sendOne(node.smtpPort);
  expect(await following).toMatch(/ accepted on mx1.*\n.* delivered on mx1/);
  await eventually('a request hangs', () => receiver.requests.length > 0);
  const id = queueIdOf(await sendOne(node.smtpPort));
  const message = await found('--id', id, '--outcome', 'delivered');
  expect(await queue('show', id)).toContain(`delivered on mx1, attempt 1, server ${hop.address}`);
  expect(await at(store, 'queue', 'show', '--queued', id)).toMatchObject({
    code: 1,
    error: expect.stringContaining(id),
  });
  expect((await http(store, 'GET', `/v1/mail/history/${id}`)).body).toEqual(message);
  const search = `history?message_id=${id}@mx.test&since=2d`;
  expect((await http(store, 'GET', `/v1/mail/${search}`)).body).toMatchObject({
    messages: [message],
  });
  const base = `http://127.0.0.1:${node.httpPort}`;
  const headers = { authorization: `Basic ${btoa(':secret')}` };
  expect(await (await fetch(`${base}/queue/${search}`, { headers })).json()).toMatchObject({
    messages: [message],
  });
  expect((await fetch(`${base}/queue/${search}`)).status).toBe(401);
  const metrics = await (await fetch(`${base}/metrics`)).text();
  expect(metrics).toMatch(/^webhook_events_dropped_total\{webhook="[\d.:]+#\w+".* 0$/m);
  expect(metrics).toMatch(/^history_events_unrecorded_total\S+ 0$/m);
  for (const path of ['history?since=soon', 'history?cursor=1', 'activity?hours=169']) {
    expect((await http(store, 'GET', `/v1/mail/${path}`)).status).toBe(400);
  }
});

it('requires the same key permissions as the queue', async () => {
  await ask(store.port, 'ACL SETUSER app on >secret ~app:* +@all -@admin -@dangerous');
  await ask(store.port, 'ACL SETUSER postmaster on >secret %R~helios:mail:* +@read');
  for (const [user, status] of [
    ['app', 403],
    ['postmaster', 200],
  ]) {
    const headers = { authorization: `Basic ${btoa(`${user}:secret`)}` };
    for (const path of ['queue', 'history', 'activity']) {
      const response = await fetch(`http://127.0.0.1:${httpPort(store)}/v1/mail/${path}`, {
        headers,
      });
      expect(response.status, `${user} ${path}`).toBe(status);
    }
  }
});

it('escapes and cuts remote text', async () => {
  const node = await start({ history: '{ subjects: true }' });
  const body = `Subject: a\x1b[2Jb\r\nMessage-ID: <\x07${'m'.repeat(900)}@x>\r\n\r\nhi\r\n`;
  await sendOne(node.smtpPort, { to: ['odd@example.net'], body });
  const { subject, messageId, recipients } = await found('--outcome', 'bounced');
  expect([subject, messageId]).toEqual(['a\\x1b[2Jb', `\\x07${'m'.repeat(496)}`]);
  expect(recipients[0]!.events[1]!.reply!.length).toBeLessThanOrEqual(500);
  expect(await queue('history')).not.toMatch(/(?!\n)[\p{Cc}\u202e]/u);
});

it('records the refusals of relay clients only', async () => {
  const strict = await start({ smtp: '{ host: 127.0.0.1, mynetworks: [192.0.2.1] }' });
  expect(await sendOne(strict.smtpPort)).toMatch(/^554 /);
  await strict.stop();
  expect(await queue('history')).toContain('No messages; the history is empty.');
  const node = await start({ limits: perClientLimit(1, 'of: messages, per: 1h') });
  await sendOne(node.smtpPort);
  const reply = (await sendOne(node.smtpPort)).trim();
  const { recipients } = await found('--outcome', 'refused', '--from', 'sender@example.org');
  expect(recipients[0]!.events).toMatchObject([{ reply, client: '127.0.0.1' }]);
});

it('records the refusal of a sender under the recipients that were pipelined behind it', async () => {
  const node = await start();
  const client = SmtpClient.open(node.smtpPort);
  onTestFinished(() => client.end());
  await client.reply();
  await client.say('EHLO client.test');
  const mail = 'MAIL FROM:<ann@example.org>';
  const [reply] = await client.pipeline([`${mail} SIZE=99999999999`, 'RCPT TO:<a@b.test>', 'DATA']);
  await client.pipeline(['RSET', 'RCPT TO:<early@b.test>']);
  await client.pipeline([`${mail} SIZE=99999999999`, mail, mail, 'RCPT TO:<odd@b.test> NOTIFY=X']);
  await found('--to', 'odd@b.test');
  const { messages } = (await http(store, 'GET', '/v1/mail/history')).body as HistoryPage;
  const events = messages.flatMap(({ recipients }) => recipients[0]!.events).reverse();
  expect(events.map(({ from, to, reply }) => `${from} ${to} ${reply?.slice(0, 3)}`)).toEqual([
    'ann@example.org  552',
    'ann@example.org a@b.test 552',
    ' early@b.test 503',
    'ann@example.org  552',
    'ann@example.org  503',
    'ann@example.org odd@b.test 501',
  ]);
  expect(reply).toContain(events[1]!.reply!.slice(4));
});

it('records the TLS version of a delivery, and logs both handshakes', async () => {
  const files = certificate(dirname(store.dataDir), 'localhost');
  const tls = { cert: readFileSync(files.cert, 'utf8'), key: readFileSync(files.key, 'utf8') };
  const server = await serveSmtp(tls);
  const lines: LogLine[] = [];
  const nextHopPort = server.port;
  const yaml = testYaml({ next_hop: '{ tls: opportunistic }' });
  const node = await startNode(
    { id: 'mx1', storeUrl: urlOf(store), nextHopPort, yaml, log: recordingLogger(lines) },
    tls,
  );
  onTestFinished(() => node.stop().then(() => server.close()));
  const client = createTransport({
    host: '127.0.0.1',
    port: node.smtpPort,
    tls: { rejectUnauthorized: false },
  });
  await client.sendMail({ from: 'ann@example.org', to: 'bob@example.net', text: 'hi' });
  const { recipients } = await found('--outcome', 'delivered');
  expect(recipients[0]!.events[1]!.tls).toMatch(/^TLSv1\.3 TLS_/);
  expect(lines.filter(({ event }) => event.endsWith('bound TLS'))).toMatchObject([
    { client: '127.0.0.1', protocol: 'TLSv1.3' },
    { verified: false, protocol: 'TLSv1.3' },
  ]);
});
