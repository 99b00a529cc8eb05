// Crosses the ways to build a custom server with its certificate and its logins. The client drills
// run the same table with old versions of smtp-server.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { createSecureContext } from 'node:tls';
import type { SMTPServer, SMTPServerOptions } from 'smtp-server';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SharedMail, type SharedMailSettings } from '../../../src/mail/exports.js';
import { certificate } from '../../harness/certificates.js';
import type { Daemon } from '../../harness/daemon.js';
import { authUser } from '../../harness/smtp-user.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { SmtpClient } from './client.js';
import { IS_CLUSTER, removeStore, startStore, urlOf } from './store.js';

export const ANN = authUser('ann', 'secret');
export const loginCommand = (user: string, password: string): string =>
  `AUTH PLAIN ${Buffer.from(`\0${user}\0${password}`).toString('base64')}`;

export const TLS_FILES = certificate(temporaryDirectory(), 'own.test');
export const KEY_PAIR = { cert: readFileSync(TLS_FILES.cert), key: readFileSync(TLS_FILES.key) };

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

export const CREATED: Record<string, Way> = {
  createServer: (mail, own) => mail.createServer({ ...own, disabledCommands: ['VRFY'] }),
  'createServer with a session list and allowInsecureAuth': (mail, own) =>
    mail.createServer({ ...own, allowInsecureAuth: true, onConnect: disableVrfy }),
};

export function waysWith(Server: typeof SMTPServer): Record<string, Way> {
  const way =
    (change: (options: SharedMail['serverOptions']) => SMTPServerOptions): Way =>
    (mail, own) => {
      const options = change(mail.serverOptions);
      const disabledCommands = [...(options.disabledCommands ?? [])];
      if (options.onConnect?.name !== 'withList') disabledCommands.push('VRFY');
      return new Server({ ...options, ...own, disabledCommands });
    };
  return {
    serverOptions: way((options) => options),
    'a replaced list': way((options) => ({ ...options, disabledCommands: [] })),
    'a copied session and allowInsecureAuth': way((options) => ({
      ...options,
      allowInsecureAuth: true,
      onConnect: (session, done) => options.onConnect({ ...session }, done),
    })),
    'a session list': way((options) => ({
      ...options,
      onConnect: function withList(session, done) {
        options.onConnect(session, () => disableVrfy(session, done));
      },
    })),
    'a replaced onConnect': way((options) => ({
      ...options,
      useXClient: true,
      onConnect: (_, done) => done(),
    })),
  };
}

export async function listen(server: SMTPServer): Promise<number> {
  server.on('error', () => {});
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.server.address() as AddressInfo).port;
}

export function startMail(store: Daemon, settings: SharedMailSettings): SharedMail {
  return new SharedMail({
    store: { url: urlOf(store), cluster: IS_CLUSTER, command_timeout: '10s' },
    queue: { concurrency: 0 },
    limits: [],
    recipients: { verify: 'never' },
    next_hop: { dns: ['127.0.0.1:9'] },
    log: { level: 'silent' },
    ...settings,
    smtp: { host: '127.0.0.1', port: 0, ...settings.smtp },
  });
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

export function describeServerRules(ways: Record<string, Way>): void {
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

    const rows = Object.keys(ways).flatMap((way) =>
      Object.keys(CERTIFICATES).map((kind) => [way, kind] as const),
    );
    it.concurrent.each(rows)('%s and %s: TLS and AUTH are safe', async (way, kind) => {
      const create = () => ways[way]!(mail, CERTIFICATES[kind]!);
      if (way in CREATED && logins === 'users' && kind === 'no certificate') {
        expect(create).toThrow('Logins need TLS');
        return;
      }
      const server = create();
      await checkServer(await listen(server), CERTIFICATES[kind]!, logins);
      server.close();
    });
  });

  it.concurrent.each(Object.keys(ways))(
    '%s: a server that demands a login takes mail only after it',
    async (way) => {
      const mail = startMail(store, { node_id: way.replaceAll(' ', '-'), ...LOGINS.users });
      const server = ways[way]!(mail, { ...KEY_PAIR, authOptional: false });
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
}
