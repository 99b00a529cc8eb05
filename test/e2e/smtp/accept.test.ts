// What a node accepts from devices, scripts, users and untrusted clients, and how it rewrites it.

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { connect as connectSocket } from 'node:net';
import { connect as connectTls, createSecureContext } from 'node:tls';
import SMTPConnection from 'nodemailer/lib/smtp-connection';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { SmtpProxy } from '../../../src/mail/proxy/proxy.js';
import { certificate } from '../../harness/certificates.js';
import type { Daemon } from '../../harness/daemon.js';
import { authUser } from '../../harness/smtp-user.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { SmtpClient } from './client.js';
import { type Received, type Sink, startSink } from './next-hop.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { removeStore, startStore, urlOf } from './store.js';

describe('a node with MX and submission ports', () => {
  let store: Daemon;
  let sink: Sink;
  let node: SmtpNode;
  let proxy: SmtpProxy;
  let startProxyAt: (ports: string, ...flags: string[]) => Promise<SmtpProxy>;
  let directory: string;
  let ca: string;
  const lines: LogLine[] = [];

  beforeAll(async () => {
    directory = temporaryDirectory();
    const { cert, key } = certificate(directory, 'localhost');
    ca = readFileSync(cert, 'utf8');
    store = await startStore();
    sink = await startSink();
    // 127.0.0.1 is a trusted device. Untrusted clients connect through a proxy at 127.0.0.2.
    const smtp = `{ host: 127.0.0.1, hostname: mx.test, relay_domains: [ours.test],
      proxy_from: [127.0.0.2], ports: [relay:0, submission:0, submissions:0],
      tls: { cert: ${cert}, key: ${key} },
      auth: { users: ["${authUser('ann', 'secret')}"], senders: ["ann:ann@ours.test"] } }`;
    const plan = { id: 'node-1', storeUrl: urlOf(store), nextHopPort: sink.port };
    const tls = { cert: ca, key: readFileSync(key, 'utf8') };
    const log = recordingLogger(lines);
    node = await startNode({ ...plan, yaml: testYaml({ smtp }), log }, tls);
    const files = [`--smtp-tls-cert=${cert}`, `--smtp-tls-key=${key}`];
    startProxyAt = (ports, ...flags) =>
      startProxy(store, [`--smtp-ports=${ports}`, ...files, ...flags], createSecureContext(tls));
    proxy = await startProxyAt('relay:0,submission:0,submissions:0');
    await waitForNodes(proxy, 1);
  });
  afterAll(async () => {
    await proxy.stop();
    await node.stop();
    await sink.close();
    await removeStore(store);
    rmSync(directory, { recursive: true });
  });

  const portFor = (purpose: string, at = 'the node'): number => {
    if (at === 'the proxy') {
      return proxy.smtpPorts.find((one) => one.purpose === purpose)!.port;
    }
    return Number(lines.find(({ event }) => event === 'Ready')?.[purpose]);
  };

  const waitForMessage = async (text: string): Promise<Received> => {
    const find = (): Received | undefined => sink.received.find((one) => one.text.includes(text));
    await sink.until(() => find() !== undefined);
    return find()!;
  };

  /** Connects and sends EHLO, as an untrusted client if `address` is given. */
  const greet = async (hello = 'EHLO client.test', address = ''): Promise<SmtpClient> => {
    const from = address === '' ? '127.0.0.1' : '127.0.0.2';
    const client = SmtpClient.open(node.smtpPort, '127.0.0.1', from);
    if (address !== '') client.write(`PROXY TCP4 ${address} 127.0.0.1 40000 25\r\n`);
    expect(await client.reply()).toMatch(/^220 /);
    expect(await client.say(hello)).toMatch(/^250/);
    return client;
  };

  it('accepts non-standard input from devices and scripts', async () => {
    const client = await greet('EHLO HP LaserJet 400');
    const senders = [
      '<ilo.@host.test>',
      '<a..b@host.test>',
      '<x@my_host>',
      '<a@example.>',
      'a@b.test',
    ];
    for (const sender of senders) {
      expect(await client.say(`MAIL FROM: ${sender} SIZE=100`)).toMatch(/^250 /);
      await client.say('RSET');
    }
    expect(await client.say('MAIL FROM:<root>')).toMatch(/^250 /);
    expect(await client.say('RCPT TO:admin')).toMatch(/^250 /);
    await client.say('DATA');
    client.write('UPS on battery\nLoad: 41 %\n\nSite: Hall 3\r\n');
    expect(await client.say('.')).toMatch(/^250 /);
    client.end();
    const { from, to, text } = await waitForMessage('Hall 3');
    expect([from, to]).toEqual(['root@ours.test', ['admin@ours.test']]);
    const [header = '', ...paragraphs] = text.split('\r\n\r\n');
    expect(header).toMatch(/^Received: from hp\?laserjet\?400 \(localhost \[127\.0\.0\.1\]\)\r\n/);
    expect(header).toMatch(/\r\nFrom: <root@ours\.test>\r\nDate: .*\r\nMessage-ID: <.*@mx\.test>$/);
    expect(paragraphs).toEqual(['UPS on battery\r\nLoad: 41 %', 'Site: Hall 3\r\n']);
  });

  it('adds and removes header fields only for submitted mail', async () => {
    const body = 'Bcc: secret@ours.test\r\nSubject: bcc\r\n\r\n';
    const device = await greet();
    expect(await device.message({ body: `${body}device\r\n` })).toMatch(/^250 /);
    device.end();
    expect((await waitForMessage('\r\ndevice')).text).not.toContain('Bcc');
    const untrusted = await greet('EHLO client.test', '192.0.2.9');
    const message = { to: ['ann@ours.test'], body: `${body}stranger\r\n` };
    expect(await untrusted.message(message)).toMatch(/^250 /);
    untrusted.end();
    const { text } = await waitForMessage('\r\nstranger');
    expect(text).toContain('(unknown [192.0.2.9])');
    expect(text).toMatch(
      /\r\nX-Helios-Queue-Id: \w+\r\nBcc: secret@ours\.test\r\nSubject: bcc\r\n\r\n/,
    );
  });

  it('folds a line of any length', async () => {
    const client = await greet();
    const body = `Subject: long\r\n\r\n${'x'.repeat(200_000)}\r\n`;
    expect(await client.message({ body })).toMatch(/^250 /);
    client.end();
    const { text } = await waitForMessage('Subject: long');
    expect(Math.max(...text.split('\r\n').map((line) => line.length))).toBe(998);
    expect(text.replaceAll('\r\n ', '')).toContain('x'.repeat(200_000));
  });

  it('refuses an address with angle brackets, which it cannot deliver or bounce to', async () => {
    const client = await greet();
    expect(await client.say('MAIL FROM:<"a<b>"@x.test>')).toMatch(/^501 /);
    expect(await client.say('MAIL FROM:<"a b"@x.test>')).toMatch(/^250 /);
    expect(await client.say('RCPT TO:<"a>"@ours.test>')).toMatch(/^501 /);
    client.end();
  });

  it('logs each rejection in the mail log', async () => {
    const client = await greet('EHLO pc', '192.0.2.9');
    await client.say('MAIL FROM:<a b@x.test>');
    await client.say('MAIL FROM:<a@x.test> SIZE=99999999999');
    await client.say('MAIL FROM:<a@x.test>');
    await client.say('RCPT TO:<b@y.test>');
    await client.say('RCPT TO:<b@ours.test>');
    await client.say('DATA');
    client.write('bare\nline\r\n');
    expect(await client.say('.')).toMatch(/^550 /);
    client.end();
    const refused = lines.filter(({ event, helo }) => event === 'rejected' && helo === 'pc');
    expect(refused.map(({ verb, code, from, to }) => [verb, code, from, to])).toEqual([
      ['MAIL', 501, 'a b@x.test', undefined],
      ['MAIL', 552, 'a@x.test', undefined],
      ['RCPT', 554, 'a@x.test', ['b@y.test']],
      ['DATA', 550, 'a@x.test', ['b@ours.test']],
    ]);
  });

  describe.each([
    ['submission', 'the node'],
    ['submissions', 'the node'],
    ['submission', 'the proxy'],
    ['submissions', 'the proxy'],
  ])('at the port %s of %s', (purpose, at) => {
    const connect = async (): Promise<SMTPConnection> => {
      const connection = new SMTPConnection({
        host: '127.0.0.1',
        port: portFor(purpose, at),
        secure: purpose === 'submissions',
        requireTLS: true,
        tls: { ca, servername: 'localhost' },
      });
      await new Promise<void>((resolve, reject) => {
        connection.once('error', reject);
        connection.connect(() => resolve());
      });
      connection.removeAllListeners('error');
      connection.on('error', () => undefined);
      return connection;
    };
    const send = (connection: SMTPConnection, from: string, text: string): Promise<string> =>
      new Promise((resolve) => {
        const envelope = { from, to: ['x@elsewhere.test'] };
        connection.send(envelope, text, (error, info) => {
          resolve(error === null ? (info?.response ?? '') : String(error.response));
        });
      });

    it('users authenticate and may send only as themselves', async () => {
      const connection = await connect();
      expect(await send(connection, 'ann@ours.test', 'x')).toMatch(/^530 5\.7\.0 /);
      await new Promise<void>((resolve, reject) => {
        const user = { user: 'ann', pass: 'secret' };
        connection.login(user, (error) => (error ? reject(error) : resolve()));
      });
      const senderRejected = '5\\.7\\.1 Sender address rejected: ';
      expect(await send(connection, 'boss@ours.test', 'x')).toMatch(
        new RegExp(`^553 ${senderRejected}`),
      );
      const forged = 'From: Boss <boss@ours.test>\r\n\r\nx';
      expect(await send(connection, 'ann@ours.test', forged)).toMatch(
        new RegExp(`^550 ${senderRejected}`),
      );
      const genuine = `From: Ann <ann@ours.test>\r\n\r\nfrom ${purpose} at ${at}.`;
      expect(await send(connection, 'ann@ours.test', genuine)).toMatch(/^250 /);
      connection.quit();
      const { text } = await waitForMessage(`from ${purpose} at ${at}.`);
      expect(text).toContain('with ESMTPSA id');
      expect(text).toMatch(/\r\nDate: .*\r\nMessage-ID: /);
    });
  });

  it('an implicit TLS port works behind a load balancer', async () => {
    const balancedProxy = await startProxyAt('submissions:0', '--smtp-proxy-from=127.0.0.1');
    await waitForNodes(balancedProxy, 1);
    const socket = connectSocket(balancedProxy.smtpPort, '127.0.0.1');
    socket.write('PROXY TCP4 192.0.2.7 10.0.0.1 4711 465\r\n');
    const secure = connectTls({ socket, ca, servername: 'localhost' });
    const [greeting] = await once(secure, 'data');
    expect(String(greeting)).toMatch(/^220 mx\.test /);
    secure.destroy();
    await balancedProxy.stop();
  });

  it('requires STARTTLS before AUTH, and AUTH before MAIL', async () => {
    const client = SmtpClient.open(portFor('submission'));
    await client.reply();
    const capabilities = await client.say('EHLO client.test');
    expect(capabilities).toContain('STARTTLS');
    expect(capabilities).not.toContain('AUTH');
    expect(await client.say('MAIL FROM:<ann@ours.test>')).toMatch(/^530 5\.7\.0 /);
    client.end();
  });
});
