// Logins that helios-proxy moves between programs of different versions, or whose user the node has
// not named. The session stays that of its user, or ends with 421.

import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { type CustomServerOptions, SharedMail, SmtpReply } from '../../../src/mail/exports.js';
import { mailKeys } from '../../../src/mail/keys.js';
import { NodeLink } from '../../../src/mail/proxy/node-link.js';
import { proxyIdentity } from '../../../src/mail/receive/adapter/proxy-link.js';
import type { ProxiedClient } from '../../../src/mail/receive/proxied-session.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { type Daemon, END_WITH_PARENT } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { hasRelease, PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { endProcess, httpJson } from './node.js';
import { connectSecurely, loginByKey } from './paths.js';
import { type ListedNode, nodesOf, startProxy, waitForNodes } from './proxy.js';
import { KEY_PAIR, loginCommand, TLS_FILES } from './server-rules.js';
import {
  clusterFlags,
  emptyStore,
  IS_CLUSTER,
  removeStore,
  startStore,
  storeClient,
  urlOf,
} from './store.js';

type Version = 'old' | 'new';
type Logins = 'built-in' | 'onAuth' | 'XOAUTH2' | 'a long name';

const OLD = releaseDirectory(PREVIOUS_RELEASE);
const COMMANDS: Record<Logins, string> = {
  'built-in': loginCommand('ANN', 'secret'),
  onAuth: loginCommand('bob', 'key-of-ann'),
  XOAUTH2: `AUTH XOAUTH2 ${btoa('user=bob\x01auth=Bearer key-of-ann\x01\x01')}`,
  'a long name': loginCommand('bob', 'key-of-ann'),
};

let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
beforeEach(() => emptyStore(store));
afterAll(() => removeStore(store));

/** Too long for the handshake, so the proxy repeats the login on the next node. */
const LONG_NAME = 'ann'.padEnd(3_000, 'n');
const logInLongName: CustomServerOptions['onAuth'] = (_, __, done) =>
  done(null, { user: LONG_NAME });

const tellUser: NonNullable<CustomServerOptions['onRcptTo']> = (_, { user }, done) =>
  done(new SmtpReply(450, `4.0.0 ${JSON.stringify(user === LONG_NAME ? 'long' : user)}`));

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
  const onAuth = {
    'built-in': undefined,
    onAuth: loginByKey,
    XOAUTH2: loginByKey,
    'a long name': logInLongName,
  }[logins];
  await mail.start(mail.createServer(onAuth === undefined ? options : { ...options, onAuth }));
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
  ['a long name', 'new', 'new', 'new', '450 4.0.0 "long"'],
  ['built-in', 'new', 'old', 'new', ANN],
  ['built-in', 'new', 'new', 'old', ANN],
  ['built-in', 'old', 'old', 'new', ANN],
  ['onAuth', 'new', 'old', 'old', ANN],
  ['onAuth', 'new', 'old', 'new', ANN],
  ['onAuth', 'new', 'new', 'old', ANN],
  ['onAuth', 'old', 'new', 'new', ANN],
  ['onAuth', 'old', 'new', 'old', ANN],
  ['onAuth', 'old', 'old', 'new', ANN],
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

it('ends a session whose login the next node refuses', async () => {
  const first = await startMailNode('first', 'new', 'a long name');
  const { smtpPort, httpPort } = await startProxyOf('new');
  await waitForNode(httpPort, 'first');
  const [client] = await connectSecurely(smtpPort);
  expect(await client.say(COMMANDS.onAuth)).toMatch(/^235 /);
  await startMailNode('second', 'new', 'built-in');
  await first.stop();
  expect((await client.say('MAIL FROM:<bob@example.org>')).trim()).toBe(ENDED);
});

it('refuses a proxy that gives a user without the account', async () => {
  await startMailNode('first', 'new', 'built-in');
  const proxy = await startProxy(store);
  onTestFinished(() => proxy.stop());
  await waitForNodes(proxy, 1);
  const redis = storeClient(store);
  const key = Buffer.from((await redis.get(mailKeys('helios:mail:').proxyKey))!, 'hex');
  redis.disconnect();
  const [node] = await nodesOf(proxy);
  const link = { host: '127.0.0.1', port: node!.port, key, connectMs: 30_000, replyMs: 30_000 };
  const open = (hello: object) =>
    NodeLink.open(
      { ...link, identity: proxyIdentity(), clock: systemClock, onData() {}, links: new Set() },
      hello as ProxiedClient,
    );
  const hello = {
    session: 'a',
    connection: 0,
    isCounted: true,
    address: '192.0.2.1',
    port: 1,
    purpose: 'relay',
    tls: true,
    user: 'ann',
    loginAt: Date.now(),
    messages: 0,
    repeated: 0,
    isCheck: false,
  };
  await expect(open(hello)).rejects.toMatchObject({ code: 'E_NODE' });
  const accepted = await open({ ...hello, account: 'ann' });
  expect(accepted.greeting.code).toBe(220);
  accepted.link.close();
});
