// The callbacks of mail.createServer() add to the node's checks, and cannot drop them.

import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { createSecureContext } from 'node:tls';
import { SMTPServer } from 'smtp-server';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { type CustomServerOptions, SmtpReply } from '../../../src/mail/exports.js';
import type { Daemon } from '../../harness/daemon.js';
import { run } from '../../harness/programs.js';
import { SmtpClient } from './client.js';
import { startProxy, waitForNodes } from './proxy.js';
import { ANN, KEY_PAIR, loginCommand, startMail } from './server-rules.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
beforeEach(() => emptyStore(store));
afterAll(() => removeStore(store));

async function serve(options: CustomServerOptions, settings = {}) {
  const smtp = { mynetworks: [], relay_domains: ['example.net'], max_message_size: 100_000 };
  const mail = startMail(store, { smtp, ...settings });
  onTestFinished(() => mail.stop());
  const server = mail.createServer(options);
  await mail.start(server);
  return { mail, port: (server.server.address() as AddressInfo).port };
}

async function greet(port: number, isSecure = false): Promise<SmtpClient> {
  const client = SmtpClient.open(port);
  onTestFinished(() => client.end());
  await client.reply();
  if (isSecure) {
    await client.say('EHLO client.test');
    await client.say('STARTTLS');
    await client.startTls();
  }
  await client.say('EHLO client.test');
  return client;
}

it('runs callbacks before and after the relay rules, and survives one that throws', async () => {
  const passed: string[] = [];
  const { port } = await serve({
    async onRcptTo({ address }, _, done) {
      if (address.startsWith('bug@')) throw new TypeError('a bug');
      done(address.startsWith('early@') ? new Error('No such user') : null);
    },
    after: {
      onRcptTo({ address }, _, done) {
        passed.push(address);
        done(address.startsWith('late@') ? new SmtpReply(452, '4.2.2 Full') : null);
      },
    },
  });
  const client = await greet(port);
  const recipients = [
    'early@example.net',
    'bug@example.net',
    'a@other.test',
    'late@example.net',
    'a@example.net',
  ];
  const replies = await client.pipeline([
    'MAIL FROM:<a@a.test>',
    ...recipients.map((to) => `RCPT TO:<${to}>`),
  ]);
  expect(replies.map((reply) => reply.slice(0, 3)).join(' ')).toBe('250 550 451 554 452 250');
  expect(passed).toEqual(recipients.slice(3));
});

it('queues a message that onData has read, unless it refuses or the message is too large', async () => {
  const seen: number[] = [];
  const { mail, port } = await serve({
    async onData(stream, _, done) {
      const message = await text(stream);
      seen.push(message.length);
      done(message.includes('virus') ? new SmtpReply(554, '5.7.1 Virus') : null);
    },
  });
  const client = await greet(port);
  const bodyOf = (word: string, lines: number): string =>
    `Subject: x\r\n\r\n${`${word}\r\n`.repeat(lines)}`;
  expect(await client.message({ body: bodyOf('virus', 10) })).toMatch(/^554 5\.7\.1 Virus/);
  expect(await client.message({ body: bodyOf('large', 20_000) })).toMatch(/^552 /);
  expect(await client.message({ body: bodyOf('clean', 10_000) })).toMatch(/^250 /);
  expect(seen).toEqual([84, 70_014]);
  expect(await mail.queueDepth()).toMatchObject({ pending: 1 });
});

it('keeps to its own size, and survives a second start', async () => {
  const { mail, port } = await serve({ size: 100 });
  await expect(mail.start(mail.createServer())).rejects.toThrow('takes one server');
  const client = await greet(port);
  expect(await client.message({ body: `Subject: ${'x'.repeat(200)}\r\n\r\n` })).toMatch(/^552 /);
  expect(await client.message()).toMatch(/^250 /);
  expect(await mail.queueDepth()).toMatchObject({ pending: 1 });
});

const ownLogins: CustomServerOptions = {
  ...KEY_PAIR,
  onAuth({ username, password }, _, done) {
    if (username !== 'own') done(null);
    else if (password === 'right') done(null, { user: 'own' });
    else done(new Error('Wrong password'));
  },
};

it('lets the users of onAuth and of the node relay, and limits the guesses at both', async () => {
  const limits = [{ name: 'logins', of: 'failed-logins', by: 'client', max: 2, per: '1h' }];
  const { port } = await serve(ownLogins, {
    smtp: { mynetworks: [], auth: { users: [ANN] } },
    limits,
  });
  const logIn = async (user: string, password: string): Promise<string> => {
    const client = await greet(port, true);
    const reply = await client.say(loginCommand(user, password));
    return `${reply.slice(0, 3)} ${(await client.message()).slice(0, 3)}`;
  };
  for (let count = 0; count < 3; count += 1) expect(await logIn('own', 'right')).toBe('235 250');
  expect(await logIn('ann', 'secret')).toBe('235 250');
  expect(await logIn('own', 'wrong')).toBe('535 554');
  expect(await logIn('ann', 'wrong')).toBe('535 554');
  expect(await logIn('own', 'right')).toMatch(/^4\d\d /);
});

it('logs in its own users through the proxy, and hides the health checks', async () => {
  let connections = 0;
  await serve({ ...ownLogins, onConnect: (_, done) => done(void (connections += 1)) });
  const proxy = await startProxy(store, [], createSecureContext(KEY_PAIR));
  onTestFinished(() => proxy.stop());
  await waitForNodes(proxy, 1);
  expect(connections).toBe(0);
  const client = await greet(proxy.smtpPort, true);
  expect(await client.say(loginCommand('own', 'right'))).toMatch(/^235 /);
  expect(await client.message({ to: ['a@other.test'] })).toMatch(/^250 /);
});

it('refuses options that would be ignored or unsafe', async () => {
  const mail = startMail(store, { smtp: { auth: { users: [ANN] } } });
  onTestFinished(() => mail.stop());
  const create = (options: object) => () => mail.createServer(options);
  expect(create({ onRcpTo() {} })).toThrow('did you mean "onRcptTo"');
  expect(create({ authOptinal: false })).toThrow('did you mean "authOptional"');
  expect(create({ after: { onData() {} } })).toThrow('no callback after.onData');
  expect(create({ cert: KEY_PAIR.cert })).toThrow('both key and cert');
  expect(create({ secure: true })).toThrow('no certificate');
  expect(create({ secure: true, secured: true })).not.toThrow();
  expect(create(mail.serverOptions)).toThrow('adds serverOptions by itself');
  const foreign = new SMTPServer({ ...mail.serverOptions, secure: true });
  await expect(mail.start(foreign)).rejects.toMatchObject({ code: 'E_CONFIG' });
});

it('patches EventEmitter only for serverOptions, and warns once of allowInsecureAuth', async () => {
  const program = `
  import { EventEmitter, once } from 'node:events';
  import { connect } from 'node:net';
  import { SharedMail } from 'helios-atlas/smtp';
  const smtp = { host: '127.0.0.1', port: 0, auth: { users: ['${ANN}'] } };
  const mail = new SharedMail({ store: { url: '${urlOf(store)}' }, smtp });
  const server = mail.createServer({ allowInsecureAuth: true, secure: true, secured: true });
  await mail.start(server);
  for (const _ of [1, 2]) await once(connect(server.server.address().port, '127.0.0.1'), 'data');
  const isPatched = () => 'secureContext' in EventEmitter.prototype;
  console.log('patched', isPatched(), mail.serverOptions && isPatched());
  process.exit();`;
  const { output } = await run(process.execPath, ['--input-type=module', '-e', program]);
  expect(output).toContain('patched false true');
  expect(output.match(/allowInsecureAuth has no effect/g)).toHaveLength(1);
});
