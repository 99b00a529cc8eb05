// `npm run bench -- --only submission`: 20 clients open a connection for each message, with
// STARTTLS and AUTH. The server signs it with DKIM, syncs it to disk, and relays it to a smarthost.
// Helios is a mail node with a store of one node. `submission/proxy` puts helios-proxy in front.
//
// Both servers use the same RSA keys of 2,048 bits, log each message to a file, and check the
// password with one lookup. No client resumes a TLS session.

import { strict as assert } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { largeMessage, SmtpClient } from '../../e2e/smtp/client.js';
import type { Certificate } from '../../harness/certificates.js';
import { BUILD_UNDER_TEST, Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { type SubmissionPlan, startSubmissionServer } from '../postfix/submission-server.js';
import { CountingSink } from './counting-sink.js';
import { atLeast, type Bench, type Figure } from './figure.js';
import { prepareNode, requireSuccess } from './relay.js';
import { measureInTurn, selectParts } from './replicated-pair.js';
import { startHeliosNode, stopTargets, type Target } from './targets.js';
import { Teardown } from './zones/teardown.js';

export const SUBMITTED = 'submitted messages';
export const SUBMITTED_BY_PROXY = 'submitted messages, by proxy';
const ROUTES = {
  direct: { what: SUBMITTED, hasProxy: false, goal: atLeast(1.5) },
  proxy: { what: SUBMITTED_BY_PROXY, hasProxy: true, goal: undefined },
};
const CLIENTS = 20;
const MESSAGES = 1_000;
const DOMAIN = 'example.org';
const LOGIN = { user: 'ann', password: 'the password of ann' };
const COMMANDS_IN_TLS = [
  'EHLO client.test',
  `AUTH PLAIN ${btoa(`\0${LOGIN.user}\0${LOGIN.password}`)}`,
  `MAIL FROM:<ann@${DOMAIN}>`,
  'RCPT TO:<bob@example.net>',
  'DATA',
  `From: ann@${DOMAIN}\r\n${largeMessage(1_000)}.`,
  'QUIT',
];
/** Debian 12's OpenSSL has no post-quantum key exchange, which only Helios would then pay for. */
const CLIENT_TLS = createSecureContext({ ecdhCurve: 'X25519' });

export async function* submission({ rounds, part }: Bench): AsyncGenerator<Figure> {
  for (const { what, hasProxy, goal } of selectParts(ROUTES, part)) {
    const teardown = new Teardown();
    teardown.add(stopTargets);
    try {
      const store = await startHeliosNode('every');
      const sink = new CountingSink({
        recipientReply: () => '250 Ok',
        verify: (_, data) => assert.match(data, /^DKIM-Signature: /m),
      });
      const plan = { ...LOGIN, ...createKeys(store), sinkPort: await sink.listen() };
      teardown.add(() => sink.close());
      const postfix = await startSubmissionServer(plan);
      teardown.add(() => postfix.stop());
      const nodePort = await startNode(store, plan, teardown);
      const ours = hasProxy ? await startProxy(store, plan.tls, teardown) : nodePort;
      const medianOf = await measureInTurn({ ours, base: postfix.port }, rounds, async (port) => ({
        rate: await submissionRate(port, sink),
      }));
      yield { what, unit: '/s', ...medianOf('rate'), goal };
    } finally {
      await teardown.run();
    }
  }
}

/** Files in this directory are deleted with those of the store. */
function directoryOf(store: Target): string {
  return dirname(store.daemons[0]!.logFile);
}

function createKeys(store: Target): Required<Pick<SubmissionPlan, 'tls' | 'dkim'>> {
  const directory = directoryOf(store);
  const tls = { cert: join(directory, 'tls.pem'), key: join(directory, 'tls.key') };
  const request = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=mx.test'];
  execFileSync('openssl', [...request, '-keyout', tls.key, '-out', tls.cert], { stdio: 'ignore' });
  const file = join(directory, 'dkim.pem');
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  writeFileSync(file, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  return { tls, dkim: { domain: DOMAIN, selector: 'mail', file } };
}

async function startNode(store: Target, plan: SubmissionPlan, teardown: Teardown): Promise<number> {
  const node = await prepareNode(store, {
    smtp: { tls: plan.tls, auth: { required: true, users: [authUser(plan.user, plan.password)] } },
    // The node keeps its default limits on connections and on failed logins.
    limits: undefined,
    dkim: { keys: [plan.dkim] },
    next_hop: { host: `127.0.0.1:${plan.sinkPort}`, dns: ['127.0.0.1:9'] },
    proxy: { port: await freePort() },
  });
  teardown.add(() => node.kill());
  await node.start();
  return node.port;
}

async function startProxy(store: Target, tls: Certificate, teardown: Teardown): Promise<number> {
  const port = await freePort();
  const dataDir = join(directoryOf(store), 'proxy');
  const config = {
    store: { url: `valkey://127.0.0.1:${store.port}` },
    metrics: { host: '127.0.0.1', port: 0 },
    smtp: { host: '127.0.0.1', port, tls },
  };
  writeFileSync(`${dataDir}.yaml`, JSON.stringify(config));
  const proxy = new Daemon(
    { id: 'helios-proxy', port, raftPort: 0, dataDir },
    [`-config=${dataDir}.yaml`],
    { command: [join(BUILD_UNDER_TEST, 'bin/helios-proxy')], printsWhenOpen: 'Ready' },
  );
  teardown.add(() => proxy.kill());
  await proxy.start();
  await eventually('the proxy has a node', async () => {
    const client = SmtpClient.open(port);
    const greeting = await client.reply();
    client.end();
    return greeting.startsWith('220');
  });
  return port;
}

/** Messages per second, from the first connection to the last delivery. */
async function submissionRate(port: number, sink: CountingSink): Promise<number> {
  const expected = sink.messages + MESSAGES;
  const startedAt = performance.now();
  const runClient = async (): Promise<void> => {
    for (let sent = 0; sent < MESSAGES / CLIENTS; sent += 1) await submit(port);
  };
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
  await sink.received(expected);
  return (1_000 * MESSAGES) / (sink.latestAt - startedAt);
}

async function submit(port: number): Promise<void> {
  const client = SmtpClient.open(port);
  try {
    requireSuccess(await client.reply());
    requireSuccess(await client.say('EHLO client.test'));
    requireSuccess(await client.say('STARTTLS'));
    await client.upgrade({ secureContext: CLIENT_TLS });
    for (const command of COMMANDS_IN_TLS) requireSuccess(await client.say(command));
  } finally {
    client.end();
  }
}
