// STARTTLS and AUTH on custom servers, by their callbacks, their certificate and their logins.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createSecureContext } from 'node:tls';
import type { SMTPServer, SMTPServerOptions } from 'smtp-server';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SharedMail, SharedMailSettings } from '../../../src/mail/exports.js';
import type { Daemon } from '../../harness/daemon.js';
import { SmtpClient } from './client.js';
import { ANN, KEY_PAIR, loginCommand, startMail, TLS_FILES } from './server-rules.js';
import { removeStore, startStore } from './store.js';

const LOGINS: Record<string, SharedMailSettings> = {
  users: { smtp: { auth: { users: [ANN] } } },
  'lists.secret': { lists: { secret: 'a-secret-for-these-tests-0123456789-0123456789' } },
  'users and smtp.tls': { smtp: { auth: { users: [ANN] }, tls: TLS_FILES } },
  'users in clear text': { smtp: { auth: { users: [ANN], allow_without_tls: true } } },
};

const sniOptions = { 'own.test': KEY_PAIR };
const CERTIFICATES: Record<string, SMTPServerOptions> = {
  'no certificate': {},
  key: KEY_PAIR,
  sniOptions: { sniOptions },
  SNICallback: { SNICallback: (_, done) => done(null, createSecureContext(KEY_PAIR)) },
  'implicit TLS and key': { secure: true, ...KEY_PAIR },
  'implicit TLS and sniOptions': { secure: true, sniOptions },
};

/** Each way also disables VRFY. */
type Way = (mail: SharedMail, own: SMTPServerOptions) => SMTPServer;

const disableVrfy: NonNullable<SMTPServerOptions['onConnect']> = (session, done) => {
  session.disabledCommands = ['vrfy'];
  done();
};

const WAYS: Record<string, Way> = {
  options: (mail, own) => mail.createServer({ ...own, disabledCommands: ['VRFY'] }),
  'a session list': (mail, own) =>
    mail.createServer({ ...own, disabledCommands: [], onConnect: disableVrfy }),
  'a copied session': (mail, own) => {
    const server = WAYS.options!(mail, own);
    const { onConnect } = server;
    server.onConnect = (session, done) => onConnect({ ...session }, done);
    return server;
  },
  'a replaced onConnect': (mail, own) => {
    const server = WAYS.options!(mail, { ...own, useXClient: true });
    server.onConnect = (_, done) => done();
    return server;
  },
};

async function listen(server: SMTPServer): Promise<number> {
  server.on('error', () => {});
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.server.address() as AddressInfo).port;
}

async function offers(client: SmtpClient): Promise<string[]> {
  return (await client.say('EHLO client.test')).match(/STARTTLS|AUTH/g) ?? [];
}

/** Resolves with a client in TLS, and the name in the certificate; null if the handshake fails. */
async function secureClient(port: number, isImplicit: boolean, host: string) {
  const client = SmtpClient.open(port);
  if (!isImplicit) {
    await client.reply();
    expect(await client.say('STARTTLS')).toMatch(/^220 /);
  }
  const name = await client.startTls(host);
  if (isImplicit && name !== null) await client.reply();
  return { client, name };
}

async function checkServer(port: number, own: SMTPServerOptions, logins: string): Promise<void> {
  const hasCertificate = Object.keys(own).length > 0 || logins.includes('smtp.tls');
  const allowsClearText = logins.includes('clear text');
  const isImplicit = own.secure === true;
  // This session stays open, and must not enable AUTH for the next.
  const secure = hasCertificate ? await secureClient(port, isImplicit, 'own.test') : null;
  if (secure !== null) {
    expect(secure.name).toBe('own.test');
    expect(await offers(secure.client)).toEqual(['AUTH']);
    const nameless = await secureClient(port, isImplicit, '');
    const hasDefault = own.SNICallback === undefined || logins.includes('smtp.tls');
    expect(nameless.name).toBe(hasDefault ? 'own.test' : null);
    nameless.client.end();
  }
  if (!isImplicit) {
    const plain = SmtpClient.open(port);
    await plain.reply();
    const expected = [allowsClearText ? ['AUTH'] : [], hasCertificate ? ['STARTTLS'] : []].flat();
    expect(await offers(plain)).toEqual(expected);
    expect(await plain.say('VRFY ann')).toMatch(/^500 /);
    const refusal = hasCertificate ? /^530 5\.7\.0 Must issue a STARTTLS/ : /^500 /;
    if (!allowsClearText) expect(await plain.say(loginCommand('ann', 'secret'))).toMatch(refusal);
    if (!hasCertificate) expect(await plain.say('STARTTLS')).toMatch(/^500 /);
    plain.end();
  }
  secure?.client.end();
}

let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
afterAll(() => removeStore(store));

describe.each(Object.keys(LOGINS))('with %s', (logins) => {
  let mail: SharedMail;
  beforeAll(() => {
    mail = startMail(store, LOGINS[logins]!);
    return mail.start();
  });
  afterAll(() => mail.stop());

  const rows = Object.keys(WAYS).flatMap((way) =>
    Object.keys(CERTIFICATES).map((kind) => [way, kind] as const),
  );
  it.concurrent.each(rows)('%s and %s: TLS and AUTH are safe', async (way, kind) => {
    const create = () => WAYS[way]!(mail, CERTIFICATES[kind]!);
    if (logins === 'users' && kind === 'no certificate') {
      expect(create).toThrow('Logins need TLS');
      return;
    }
    const server = create();
    await checkServer(await listen(server), CERTIFICATES[kind]!, logins);
    server.close();
  });
});

it.concurrent.each(Object.keys(WAYS))(
  '%s: a server that demands a login takes mail only after it',
  async (way) => {
    const mail = startMail(store, { node_id: way.replaceAll(' ', '-'), ...LOGINS.users });
    const server = WAYS[way]!(mail, { ...KEY_PAIR, authOptional: false });
    await mail.start(server);
    const client = SmtpClient.open((server.server.address() as AddressInfo).port);
    await client.reply();
    await client.say('EHLO client.test');
    expect(await client.message()).toMatch(/^530 /);
    await client.say('STARTTLS');
    await client.startTls();
    await client.say('EHLO client.test');
    expect(await client.say(loginCommand('ann', 'secret'))).toMatch(/^235 /);
    expect(await client.message()).toMatch(/^250 .*queued as/);
    client.end();
    await mail.stop();
  },
);
