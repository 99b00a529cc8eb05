// Logins that helios-proxy moves between programs of different versions, or with a user that has no
// name. The session stays that of its user, or ends with 421.

import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { SMTPServer } from 'smtp-server';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { type CustomServerOptions, SharedMail, SmtpReply } from '../../../src/mail/exports.js';
import { type Daemon, END_WITH_PARENT } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { hasRelease, PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { endProcess, httpJson } from './node.js';
import { connectSecurely, loginByKey } from './paths.js';
import { type ListedNode, startProxy } from './proxy.js';
import { KEY_PAIR, loginCommand, TLS_FILES } from './server-rules.js';
import { clusterFlags, emptyStore, IS_CLUSTER, removeStore, startStore, urlOf } from './store.js';

type Version = 'old' | 'new';
type Logins = 'built-in' | 'onAuth' | 'XOAUTH2' | 'an object';

const OLD = releaseDirectory(PREVIOUS_RELEASE);
const COMMANDS: Record<Logins, string> = {
  'built-in': loginCommand('ANN', 'secret'),
  onAuth: loginCommand('bob', 'key-of-ann'),
  XOAUTH2: `AUTH XOAUTH2 ${btoa('user=bob\x01auth=Bearer key-of-ann\x01\x01')}`,
  'an object': loginCommand('bob', 'key-of-ann'),
};

let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
beforeEach(() => emptyStore(store));
afterAll(() => removeStore(store));

const tellUser: NonNullable<CustomServerOptions['onRcptTo']> = (_, { user }, done) =>
  done(new SmtpReply(450, `4.0.0 ${JSON.stringify(user)}`));

async function startMailNode(id: string, version: Version, logins: Logins): Promise<SharedMail> {
  const Mail: typeof SharedMail =
    version === 'new'
      ? SharedMail
      : createRequire(join(OLD, 'package.json'))('helios-atlas/smtp').SharedMail;
  const users = [authUser('ann', 'secret'), authUser('bob', 'secret')];
  const mail = new Mail({
    node_id: id,
    store: { url: urlOf(store), cluster: IS_CLUSTER, command_timeout: '10s' },
    smtp: { port: 0, tls: TLS_FILES, auth: { users } },
    queue: { concurrency: 0 },
    next_hop: { dns: ['127.0.0.1:9'] },
    log: { level: 'silent' },
  });
  onTestFinished(() => mail.stop());
  const options: CustomServerOptions = { authMethods: ['PLAIN', 'XOAUTH2'], onRcptTo: tellUser };
  await mail.start(
    logins === 'an object'
      ? new SMTPServer({
          ...mail.serverOptions,
          ...options,
          onAuth: (_, __, done) => done(null, { user: { id: 'ann' } }),
        })
      : mail.createServer(logins === 'built-in' ? options : { ...options, onAuth: loginByKey }),
  );
  return mail;
}

async function startProxyOf(version: Version): Promise<{ smtpPort: number; httpPort: number }> {
  if (version === 'new') {
    const proxy = await startProxy(store, [], createSecureContext(KEY_PAIR));
    onTestFinished(() => proxy.stop());
    return proxy;
  }
  const [smtpPort, httpPort] = (await freePorts(2)) as [number, number];
  const flags = [
    `--valkey-url=${urlOf(store)}`,
    `--smtp-port=${smtpPort}`,
    `--metrics-port=${httpPort}`,
    `--smtp-tls-cert=${TLS_FILES.cert}`,
    `--smtp-tls-key=${TLS_FILES.key}`,
    '--nodes-check-interval=100ms',
    ...clusterFlags(urlOf(store)),
  ];
  const env = { ...process.env, NODE_OPTIONS: END_WITH_PARENT };
  const child = spawn(join(OLD, 'bin/helios-proxy'), flags, { env });
  onTestFinished(() => endProcess(child, 'SIGKILL'));
  // The proxy lists its nodes before it opens the SMTP port.
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  await eventually('the proxy is ready', async () => /\bReady\b/.test(output));
  return { smtpPort, httpPort };
}

async function waitForNode(httpPort: number, id: string): Promise<void> {
  await eventually(`${id} is up`, async () => {
    const { nodes = [] } = await httpJson(httpPort, '/nodes').catch(() => ({ nodes: [] }));
    return (nodes as ListedNode[]).some((node) => node.id === id && node.state === 'up');
  });
}

const ANN = '450 4.0.0 "ann"';
const ENDED = '421 4.7.0 The server of this session has stopped; log in again';

it.skipIf(!hasRelease(PREVIOUS_RELEASE)).each<[Logins, Version, Version, Version, string]>([
  ['XOAUTH2', 'new', 'new', 'new', ANN],
  ['an object', 'new', 'new', 'new', '450 4.0.0 {"id":"ann"}'],
  ['built-in', 'new', 'old', 'new', ANN],
  ['built-in', 'new', 'new', 'old', ANN],
  ['built-in', 'old', 'old', 'new', ANN],
  ['onAuth', 'new', 'old', 'old', ANN],
  ['onAuth', 'new', 'old', 'new', ANN],
  ['onAuth', 'new', 'new', 'old', ANN],
  ['onAuth', 'old', 'new', 'new', ANN],
])('%s: the %s proxy moves a login from the %s to the %s node', async (...row) => {
  const [logins, proxyVersion, from, to, expected] = row;
  const first = await startMailNode('first', from, logins);
  const { smtpPort, httpPort } = await startProxyOf(proxyVersion);
  await waitForNode(httpPort, 'first');
  const [client] = await connectSecurely(smtpPort);
  expect(await client.say(COMMANDS[logins])).toMatch(/^235 (2\.7\.0 )?Authentication successful\r/);
  expect(await client.say('MAIL FROM:<ann@example.org>')).toMatch(/^250 /);
  await startMailNode('second', to, logins);
  await waitForNode(httpPort, 'second');
  await first.stop();
  expect((await client.say('RCPT TO:<a@example.net>')).trim()).toBe(expected);
});

it.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  'ends a session whose login the next node refuses',
  async () => {
    const first = await startMailNode('first', 'old', 'onAuth');
    const { smtpPort, httpPort } = await startProxyOf('new');
    await waitForNode(httpPort, 'first');
    const [client] = await connectSecurely(smtpPort);
    expect(await client.say(COMMANDS.onAuth)).toMatch(/^235 /);
    await startMailNode('second', 'new', 'built-in');
    await first.stop();
    expect((await client.say('MAIL FROM:<bob@example.org>')).trim()).toBe(ENDED);
  },
);
