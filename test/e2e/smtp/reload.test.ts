// On SIGHUP a node reloads its files without disconnecting clients.

import type { ChildProcess } from 'node:child_process';
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { certificate } from '../../harness/certificates.js';
import type { Daemon } from '../../harness/daemon.js';
import { authUser } from '../../harness/smtp-user.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, registeredPorts, spawnNode } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

const directory = temporaryDirectory();
const file = join(directory, 'node.yaml');
const [cert, key, recipientsFile] = ['cert.pem', 'key.pem', 'people'].map((name) =>
  join(directory, name),
);
let store: Daemon;
let sink: Sink;
let other: Sink;
let node: ChildProcess;
let port = 0;
let output = '';

/** `smtp` holds settings for the smtp section, and `rest` holds other YAML sections. */
function writeConfig(smtp: string, rest = '', drain = '1s'): void {
  const tls = `tls: { cert: ${cert}, key: ${key} }`;
  const fixed = `host: 127.0.0.1, drain_timeout: ${drain}, hostname: mx.test, mynetworks: [], ${tls}`;
  writeFileSync(
    file,
    `smtp: { ${fixed}, ${smtp} }\nrecipients: { file: ${recipientsFile} }\nstore: { command_timeout: 30s }\n${rest}\n`,
  );
}

function useCertificate(name: string): void {
  const made = certificate(directory, name);
  copyFileSync(made.cert, cert!);
  copyFileSync(made.key, key!);
}

/** Sends SIGHUP, waits until the node logs `text`, and returns the new log output. */
async function reload(text: string): Promise<string> {
  const from = output.length;
  node.kill('SIGHUP');
  await eventually(`the log has ${text}`, () => output.includes(text, from));
  return output.slice(from);
}

async function certificateName(): Promise<string> {
  const socket = connectTcp(port, '127.0.0.1');
  for (const line of ['EHLO pc.test', 'STARTTLS', '']) {
    await new Promise((resolve) => socket.once('data', resolve));
    if (line !== '') socket.write(`${line}\r\n`);
  }
  const secured = connectTls({ socket, rejectUnauthorized: false });
  await new Promise((resolve) => secured.once('secureConnect', resolve));
  const { subject } = secured.getPeerCertificate();
  secured.destroy();
  return String(subject.CN);
}

beforeAll(async () => {
  store = await startStore();
  [sink, other] = await Promise.all([startSink(), startSink()]);
  useCertificate('first.test');
  writeFileSync(recipientsFile!, 'ann@ours.test\n');
  writeConfig('relay_domains: [ours.test]', 'log: { level: info }');
  node = spawnNode({ id: 'node-1', storeUrl: urlOf(store), nextHopPort: null }, file);
  node.stdout?.on('data', (chunk) => {
    output += chunk;
  });
  port = (await registeredPorts('node-1', store)).smtp_port;
  await eventually('the node is ready', () => output.includes('Ready'));
});
afterAll(async () => {
  await endProcess(node, 'SIGTERM');
  await Promise.all([sink.close(), other.close()]);
  await removeStore(store);
  rmSync(directory, { recursive: true });
});

it('a configuration reload applies the new rules to open SMTP sessions without closing them', async () => {
  const client = SmtpClient.open(port);
  await client.reply();
  await client.say('EHLO pc.test');
  await client.say('MAIL FROM:<a@far.test>');
  expect(await client.say('RCPT TO:<bob@ours.test>')).toMatch(/^550 /);
  expect(await client.say('RCPT TO:<bob@new.test>')).toMatch(/^554 /);
  expect(await certificateName()).toBe('first.test');

  useCertificate('second.test');
  writeFileSync(recipientsFile!, 'bob@ours.test\n');
  const route = (to: Sink): string => `next_hop: { host: 127.0.0.1, port: ${to.port}, tls: none }`;
  const users = `auth: { users: ["${authUser('ann', 'pw')}"], allow_without_tls: yes }`;
  writeConfig(`relay_domains: [ours.test, new.test], port: 1, ${users}`, route(sink), '2s');
  const log = await reload('Reload skipped a changed setting');
  expect(log).toMatch(/Configuration reloaded \[changed .*smtp\.relay_domains smtp\.auth\.users/);
  // The --smtp-port flag overrides the file, so the port has not changed.
  expect(log).not.toContain('smtp.port');
  expect(log).toContain('smtp.drain_timeout');

  expect(await client.say('RCPT TO:<bob@ours.test>')).toMatch(/^250 /);
  expect(await client.say('RCPT TO:<bob@new.test>')).toMatch(/^250 /);
  expect(await client.say('DATA')).toMatch(/^354 /);
  client.write('Subject: x\r\n\r\nx\r\n');
  expect(await client.say('.')).toMatch(/^250 /);
  await client.say('EHLO pc.test');
  expect(await client.say(`AUTH PLAIN ${btoa('\0ann\0pw')}`)).toMatch(/^235 /);
  client.end();
  expect(await certificateName()).toBe('second.test');
  await sink.until(() => sink.received.flatMap(({ to }) => to).length === 2);

  writeConfig('relay_domains: [ours.test, new.test]', route(other));
  await reload('Configuration reloaded');
  expect(await sendOne(port, { to: ['bob@new.test'] })).toMatch(/^250 /);
  await other.until(() => other.received.length === 1);
});

it('reloading an invalid configuration file changes nothing, and logs the reason', async () => {
  writeConfig('relay_domains: [third.test]', 'next_hop: { tls: perhaps }');
  expect(await reload('reload failed')).toMatch(/next_hop\.tls: .*perhaps/);
  writeConfig('relay_domains: [third.test]');
  writeFileSync(cert!, 'no certificate');
  onTestFinished(() => useCertificate('second.test'));
  expect(await reload('reload failed')).toContain(`${cert} contains no certificate`);
  expect(await sendOne(port, { to: ['bob@new.test'] })).toMatch(/^250 /);
  expect(await sendOne(port, { to: ['bob@third.test'] })).toMatch(/^554 /);
  expect(await certificateName()).toBe('second.test');
});
