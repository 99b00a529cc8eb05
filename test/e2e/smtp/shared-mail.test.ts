// An application's own SMTP servers can act as regular SMTP nodes.

import type { SMTPServer } from 'smtp-server';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { SharedMail } from '../../../src/mail/exports.js';
import type { SmtpProxy } from '../../../src/mail/proxy/proxy.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { queueIdOf, SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { httpJson, startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { emptyStore, IS_CLUSTER, removeStore, startStore, urlOf } from './store.js';

interface EmbeddedServer {
  readonly mail: SharedMail;
  readonly server: SMTPServer;
}

let store: Daemon;
let sink: Sink;
let proxy: SmtpProxy;
const running: { stop(): Promise<void> }[] = [];

beforeAll(async () => {
  [store, sink] = await Promise.all([startStore(), startSink()]);
  proxy = await startProxy(store, ['--smtp-ports=relay:0,submission:0']);
});
beforeEach(() => emptyStore(store));
afterEach(async () => {
  await Promise.all(running.splice(0).map((one) => one.stop()));
});
afterAll(async () => {
  await proxy.stop();
  await sink.close();
  await removeStore(store);
});

function portOf({ server }: EmbeddedServer): number {
  const address = server.server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

/** Starts an embedded server with a custom rule that rejects the recipient `nobody`. */
async function startEmbedded(id: string, more = {}): Promise<EmbeddedServer> {
  const mail = new SharedMail({
    node_id: id,
    store: { url: urlOf(store), cluster: IS_CLUSTER, command_timeout: '10s' },
    smtp: { port: 0, hostname: 'own.test', drain_timeout: '3s' },
    next_hop: { host: '127.0.0.1', port: sink.port, tls: 'none', dns: ['127.0.0.1:9'] },
    log: { level: 'silent' },
    ...more,
  });
  running.push(mail);
  const server = mail.createServer({
    onRcptTo(recipient, _session, done) {
      if (!recipient.address.startsWith('nobody@')) done();
      else done(Object.assign(new Error('5.1.1 There is no such user'), { responseCode: 550 }));
    },
  });
  await mail.start(server);
  return { mail, server };
}

it('embedded servers get clients from helios-proxy, and hand them over for maintenance', async () => {
  const first = await startEmbedded('own-1', { proxy: { region: 'eu', weight: 3 } });
  const port = portOf(first);
  await waitForNodes(proxy, 1);
  const client = SmtpClient.open(proxy.smtpPort);
  expect(await client.reply()).toMatch(/^220 own\.test /);
  await client.say('EHLO client.test');
  await client.say('MAIL FROM:<ann@client.test>');
  expect(await client.say('RCPT TO:<nobody@example.net>')).toMatch(/^550 5\.1\.1 /);
  expect(await client.say('RCPT TO:<one@example.net>')).toMatch(/^250 /);

  const second = await startEmbedded('own-2');
  await waitForNodes(proxy, 2);
  expect(await at(store, 'smtp', 'leave', 'own-1')).toMatchObject({ code: 0 });
  expect([first.mail.state, portOf(first)]).toEqual(['maintenance', 0]);
  await eventually('the second server becomes leader', () => second.mail.cluster.isLeader);
  const { out } = await at(store, 'smtp', 'list');
  expect(out).toMatch(/^own-1 +maintenance +0 +0 +eu +127\.0\.0\.1:/m);
  expect(out).toMatch(/^own-2 +active, leads +\d /m);

  expect(await client.say('RCPT TO:<two@example.net>')).toMatch(/^250 /);
  expect(await client.say('DATA')).toMatch(/^354 /);
  const id = queueIdOf(await client.say('Subject: x\r\n\r\nx\r\n.'));
  client.end();
  await sink.until(() => sink.counts().has(id));
  expect(sink.received[0]!.to).toEqual(['one@example.net', 'two@example.net']);

  const user = SmtpClient.open(proxy.smtpPorts[1]!.port);
  await user.reply();
  await user.say('EHLO client.test');
  expect(await user.say('MAIL FROM:<ann@client.test>')).toMatch(/^530 5\.7\.0 Log in first/);
  user.end();

  await first.mail.want('active');
  expect([first.mail.state, portOf(first)]).toEqual(['active', port]);
  expect(await sendOne(port)).toMatch(/^250 /);
});

it('embedded servers share limits with helios-smtp, and have health checks and metrics', async () => {
  const limit = { name: 'mails', of: 'messages', by: 'client', max: 1, per: '1h' };
  const embedded = await startEmbedded('own-3', { metrics: { port: 0 }, limits: [limit] });
  const yaml = testYaml({ limits: `[${JSON.stringify(limit)}]` });
  const node = await startNode({ id: 'a', storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
  running.push(node);
  const { nodes } = await httpJson(node.httpPort, '/nodes');
  expect(nodes).toMatchObject([{ node_id: 'a' }, { node_id: 'own-3', state: 'active' }]);
  const { http_port: port } = (nodes as { http_port: number }[])[1]!;
  expect(await httpJson(port, '/readyz')).toEqual({ status: 'ready' });
  expect(await httpJson(port, '/cluster/status')).toMatchObject({ total_nodes: 2 });
  expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
  expect(await sendOne(portOf(embedded))).toMatch(/^450 4\.7\.1 Limit for 127\.0\.0\.1 reached/);
});

it('embedded servers keep their existing listening port', async () => {
  const mail = new SharedMail({
    node_id: 'own-4',
    store: { url: urlOf(store), cluster: IS_CLUSTER },
    log: { level: 'silent' },
  });
  running.push(mail);
  const server = mail.createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const port = portOf({ mail, server });
  await mail.start(server);
  expect(portOf({ mail, server })).toBe(port);
  expect(mail.cluster.view.nodes).toMatchObject([{ id: 'own-4', facts: { smtp_port: port } }]);
});

it('embedded servers may pass a changed copy of the session, and replace a callback', async () => {
  const mail = new SharedMail({
    node_id: 'own-5',
    store: { url: urlOf(store), cluster: IS_CLUSTER, command_timeout: '10s' },
    smtp: { host: '127.0.0.1', port: 0 },
    lists: { secret: 'a-secret-for-these-tests-0123456789-0123456789' },
    queue: { concurrency: 0 },
    log: { level: 'silent' },
  });
  running.push(mail);
  const server = mail.createServer();
  const { onConnect } = server;
  server.onConnect = (session, done) => onConnect({ ...session, remoteAddress: '192.0.2.9' }, done);
  server.onMailFrom = (_sender, _session, done) => done();
  await mail.start(server);
  const port = portOf({ mail, server });
  const client = SmtpClient.open(port);
  await client.reply();
  await client.say('EHLO client.test');
  await eventually('the session is listed', async () =>
    (await mail.sessions()).some((session) => session.client_ip === '192.0.2.9'),
  );
  await client.say('MAIL FROM:<ann@example.org>');
  expect(await client.say('RCPT TO:<bob@example.net>')).toMatch(/^250 /);
  await client.say('DATA');
  expect(await client.say('Subject: x\r\n\r\nx\r\n.')).toMatch(/^250 .*queued as/);
  client.end();
  await eventually('the session is removed', async () => (await mail.sessions()).length === 0);
});
