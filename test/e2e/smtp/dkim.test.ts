// DKIM signing of mail from trusted clients. The tests verify signatures according to RFC 6376.

import { spawnSync } from 'node:child_process';
import { createHash, createPublicKey, generateKeyPairSync, verify } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { readDkimKeys } from '../../../src/mail/settings/key-files.js';
import type { Daemon } from '../../harness/daemon.js';
import { hasPrograms } from '../../harness/programs.js';
import { mailConfigOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sendOne } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
const ed25519 = generateKeyPairSync('ed25519');
let directory: string;
let store: Daemon;
let sink: Sink;
let node: SmtpNode;
/** Rewrites the subject of spam. */
let filter: Server;

beforeAll(async () => {
  directory = temporaryDirectory();
  const file = join(directory, 'dkim.pem');
  writeFileSync(file, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const edFile = join(directory, 'ed.pem');
  writeFileSync(edFile, ed25519.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  store = await startStore();
  sink = await startSink({ rcpt: (to) => (to === 'bad@c.test' ? refuse(550, 'no') : undefined) });
  filter = createServer(async (request, response) => {
    const text = (await request.toArray()).join('');
    const spam = { action: 'rewrite subject', subject: 'Spam' };
    response.end(JSON.stringify(text.includes('\nSubject: buy') ? spam : { action: 'no action' }));
  });
  await new Promise<void>((resolve) => filter.listen(0, '127.0.0.1', resolve));
  writeFileSync(join(directory, 'generic'), 'root@host.local ops@a.test\n');
  const yaml = testYaml({
    rewrite: `{ sender_files: [${join(directory, 'generic')}], from_header: true }`,
    dkim: `{ keys: [{ domain: a.test, selector: s1, file: ${file} }, "a.test:s2:${edFile}"] }`,
    smtp: '{ hostname: mx.a.test, relay_domains: [a.test] }',
    filter: `{ url: "127.0.0.1:${(filter.address() as AddressInfo).port}" }`,
  });
  node = await startNode({ id: 'n', storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
});
afterAll(async () => {
  await node.stop();
  filter.close();
  await Promise.all([sink.close(), removeStore(store)]);
  rmSync(directory, { recursive: true });
});

/** Verifies the RSA signature. Returns `valid`, `none`, or the part that does not match. */
function verifySignature(text: string): string {
  const end = text.indexOf('\r\n\r\n');
  const fields = text.slice(0, end).split(/\r\n(?![ \t])/);
  const [signature = ''] = fields;
  if (!signature.startsWith('DKIM-Signature:')) return 'none';
  const tags = new Map(
    signature
      .slice('DKIM-Signature:'.length)
      .split(';')
      .map((tag) => {
        const [name = '', ...value] = tag.replace(/\s/g, '').split('=');
        return [name, value.join('=')] as const;
      }),
  );
  expect(`${tags.get('s')}._domainkey.${tags.get('d')}`).toBe('s1._domainkey.a.test');
  const lines = text
    .slice(end + 4)
    .replace(/[ \t]+/g, ' ')
    .replace(/ \r\n/g, '\r\n')
    .replace(/(\r\n)*$/, '');
  const body = lines === '' ? '' : `${lines}\r\n`;
  const hash = createHash('sha256').update(body, 'latin1').digest('base64');
  if (hash !== tags.get('bh')) return 'other body';
  const relaxed = (field: string): string => {
    const colon = field.indexOf(':');
    const value = field.slice(colon + 1).replace(/\r\n/g, '');
    return `${field.slice(0, colon).toLowerCase()}:${value.replace(/[ \t]+/g, ' ').trim()}`;
  };
  const names = tags.get('h')?.split(':') ?? [];
  expect(names).toEqual(expect.arrayContaining(['from', 'subject', 'date', 'message-id']));
  const signed = names.map((name) =>
    relaxed(fields.findLast((field) => field.toLowerCase().startsWith(`${name}:`)) ?? ''),
  );
  const unsigned = relaxed(signature).replace(/(; ?b=).*$/, '$1');
  const data = Buffer.from([...signed, unsigned].join('\r\n'), 'latin1');
  const bytes = Buffer.from(tags.get('b') ?? '', 'base64');
  return verify('sha256', data, createPublicKey(privateKey), bytes) ? 'valid' : 'other header';
}

const HAS_DKIMPY = hasPrograms('dkimverify');
const DKIMPY = `
import dkim, sys
records = {b's1': 'k=rsa; p=' + sys.argv[1], b's2': 'k=ed25519; p=' + sys.argv[2]}
lookup = lambda name, timeout: ('v=DKIM1; ' + records[name[:2]]).encode()
message = sys.stdin.buffer.read()
print(all(dkim.DKIM(message).verify(idx=at, dnsfunc=lookup) for at in (0, 1)))`;

/** Verifies the RSA and Ed25519 signatures with Debian's python3-dkim. */
function verifyWithDkimpy(text: string): string {
  const key = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
  const edKey = ed25519.publicKey.export({ type: 'spki', format: 'der' }).subarray(-32);
  const args = ['-c', DKIMPY, key.toString('base64'), edKey.toString('base64')];
  const { stdout, stderr } = spawnSync('/usr/bin/python3', args, {
    input: Buffer.from(text, 'latin1'),
  });
  return stdout.toString().trim() === 'True' ? 'valid' : `no: ${stderr}`;
}

const LINE = `some  text\t with spaces ${'x\xe9'.repeat(300)}  \r\n`;
const LONG_FROM = `To: ${'b@c.test, '.repeat(500)}b@c.test\r\nFrom: ann@a.test`;

it.each([
  ['a message', 'From: Ann <ann@a.test>', 'hello  you \r\n\r\n\r\n', 'valid'],
  ['a message stored in many parts', 'From: ann@a.test', LINE.repeat(2_000), 'valid'],
  ['a message with folded lines', LONG_FROM, `${'<td>text</td> '.repeat(4_000)}\r\n`, 'valid'],
  ['a message from a subdomain', 'From: "b@c.test, x"\r\n <ann@b.a.test>', '', 'valid'],
  ['a message from cron', 'From: root (Cron Daemon)', 'done\r\n', 'valid'],
  ['a message with an unquoted @ in the name', 'From: b@c.test <ann@a.test>', '', 'valid'],
  ['a message with text after the address', 'From: Ann <ann@a.test> via app', '', 'valid'],
  ['no message from another domain', 'From: "ann@a.test" <b@c.test>', 'hello\r\n', 'none'],
])('signs %s', async (_, from, body, expected) => {
  const count = sink.received.length;
  const message = `${from}\r\nSubject:  two \r\n\tlines\r\n\r\n${body}`;
  expect(await sendOne(node.smtpPort, { body: message })).toMatch(/^250 /);
  await sink.until(() => sink.received.length > count);
  const { text } = sink.received[count]!;
  expect(verifySignature(text)).toBe(expected);
  expect(text).not.toMatch(/.{999}/);
  if (HAS_DKIMPY && expected === 'valid') expect(verifyWithDkimpy(text)).toBe(expected);
});

it.each([
  [
    'the fields for one-click unsubscription',
    'b@c.test',
    /list-unsubscribe:\s*list-unsubscribe-post/,
  ],
  ['bounces', 'bad@c.test', /^From: .*MAILER-DAEMON@mx\.a\.test/m],
])('signs %s with both keys', async (_, to, expected) => {
  const count = sink.received.length;
  const list =
    'List-Unsubscribe: <https://a.test/u>\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click';
  const body = `From: ann@a.test\r\nSubject: news\r\n${list}\r\n\r\nhello\r\n`;
  await sendOne(node.smtpPort, { to: [to], body });
  await sink.until(() => sink.received.length > count);
  const { text } = sink.received[count]!;
  expect(text).toMatch(expected);
  expect(text.split('\r\n\r\n')[0]).toMatch(/a=rsa-sha256.*a=ed25519-sha256/s);
  expect(verifySignature(text)).toBe('valid');
  if (HAS_DKIMPY) expect(verifyWithDkimpy(text)).toBe('valid');
});

it('signs the message as modified by the content filter', async () => {
  const count = sink.received.length;
  const body = `From: ann@a.test\r\nSubject: buy\r\n\r\n${LINE.repeat(200)}`;
  expect(await sendOne(node.smtpPort, { body })).toMatch(/^250 /);
  await sink.until(() => sink.received.length > count);
  const { text } = sink.received[count]!;
  expect(text).toContain('\r\nSubject: Spam\r\n');
  expect(verifySignature(text)).toBe('valid');
});

it('rejects an ECDSA key, which DKIM does not support', () => {
  const file = join(directory, 'ec.pem');
  const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(file, pair.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const config = mailConfigOf(`dkim: { keys: ["a.test:s1:${file}"] }`);
  expect(() => readDkimKeys(config)).toThrow(
    /dkim\.keys: .*ec\.pem is not a usable key; expected .* RSA/,
  );
});

it('signs the rewritten From, and bounces to the rewritten sender', async () => {
  const body = 'From: root (Cron Daemon)\r\nSubject: job\r\n\r\ndone\r\n';
  await sendOne(node.smtpPort, {
    from: 'root@host.local',
    to: ['cron@c.test', 'bad@c.test'],
    body,
  });
  const sentTo = (address: string) => sink.received.find(({ to }) => to.includes(address));
  await sink.until(() => sentTo('ops@a.test') !== undefined);
  const { from, text } = sentTo('cron@c.test')!;
  expect([from, verifySignature(text)]).toEqual(['ops@a.test', 'valid']);
  expect(text).toContain('\r\nFrom: ops@a.test (Cron Daemon)\r\n');
  expect(sentTo('ops@a.test')?.from).toBe('');
});

it('does not rewrite mail from a client that may not relay', async () => {
  const yaml = testYaml({
    rewrite:
      '{ senders: [{ sender: root@host.local, replacement: ops@a.test }], from_header: true }',
    smtp: '{ mynetworks: [192.0.2.0/24], relay_domains: [a.test] }',
  });
  const mx = await startNode({ id: 'mx', storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
  const count = sink.received.length;
  await sendOne(mx.smtpPort, {
    from: 'root@host.local',
    to: ['ann@a.test'],
    body: 'From: root@host.local\r\n\r\n',
  });
  await sink.until(() => sink.received.length > count);
  await mx.stop();
  expect(sink.received[count]).toMatchObject({
    from: 'root@host.local',
    text: expect.stringContaining('From: root@host.local'),
  });
});
