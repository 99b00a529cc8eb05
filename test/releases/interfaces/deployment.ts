// A small deployment used to list a checkout's interfaces: a store node that a second node joins,
// an SMTP node with queued mail, and a proxy.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { Cluster } from '../../harness/cluster.js';
import type { DaemonOptions } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { eventually } from '../../harness/waiting.js';
import { type MailProgram, startMail } from './mail-program.js';

/** Authorizes requests to the SMTP node's listing routes. */
export const TOKEN = 'token-of-the-list';

export interface Deployment {
  readonly cluster: Cluster;
  readonly client: Redis;
  /** 0 if there is no HTTP API. */
  readonly gatewayPort: number;
  readonly metricsPort: number;
  readonly node: MailProgram;
  /** Null for versions that have no proxy. */
  readonly proxy: MailProgram | null;
  /** The ids of two messages in the queue. */
  readonly messages: readonly [string, string];
  close(): Promise<void>;
}

/** Options to run helios-atlasd from a built checkout of any version. */
export function daemonOptionsFor(root: string): DaemonOptions {
  const command = [join(root, 'bin/helios-atlasd')];
  return { command, printsWhenOpen: 'Ready to accept connections' };
}

/** Starts the deployment from the built checkout at `root`. */
export async function startDeployment(root: string): Promise<Deployment> {
  const metricsPort = await freePort();
  const flags = (node: number): string[] => [
    '-snapshot-interval-time=1h',
    FREE_HTTP_PORT,
    ...(node === 0 ? [`-metrics-port=127.0.0.1:${metricsPort}`] : []),
  ];
  // Clear the test overrides, because defaults are part of the interface.
  const env = { HELIOS_RAFT_HEARTBEAT_TIMEOUT: '', HELIOS_RAFT_ELECTION_TIMEOUT: '' };
  const cluster = await Cluster.prepare([[1], []], flags, { ...daemonOptionsFor(root), env });
  const [first, second] = cluster.daemons as [Cluster['daemons'][0], Cluster['daemons'][0]];
  const store = `--valkey-url=valkey://127.0.0.1:${first.port}`;
  const nextHop = ['--next-hop-host=127.0.0.1', `--next-hop-port=${await freePort()}`];
  const mailEnv = {
    METRICS_TOKEN: TOKEN,
    // The default connection limit refuses only clients outside the relay networks.
    SMTP_MYNETWORKS: '192.0.2.0/24',
    SMTP_RELAY_DOMAINS: 'example.net',
  };
  const proxyProgram = join(root, 'bin/helios-proxy');
  const [node, proxy] = await Promise.all([
    startMail(join(root, 'bin/helios-smtp'), [store, '--node-id=mail-1', ...nextHop], mailEnv),
    existsSync(proxyProgram) ? startMail(proxyProgram, [store]) : null,
    first.start().then(() => first.prints('Entering leader state')),
    second.start(),
  ]);
  const sender = SmtpClient.open(node.smtpPort);
  await sender.reply();
  await sender.say('EHLO client.test');
  // Mail is refused until the node has reached the store.
  const queued = (): Promise<string> =>
    eventually('a message is accepted', async () => {
      const body = 'Message-ID: <1@example.org>\r\nSubject: test\r\n\r\nHello.\r\n';
      return /queued as (\S+)/.exec(await sender.message({ body }))?.[1] ?? null;
    });
  const messages = [await queued(), await queued()] as const;
  await fillMetrics(node);
  const client = new Redis(first.port, '127.0.0.1');
  return {
    cluster,
    client,
    metricsPort,
    node,
    proxy,
    messages,
    gatewayPort: first.output.includes('HTTP API') ? httpPort(first) : 0,
    async close() {
      sender.end();
      client.disconnect();
      await Promise.all([node.end(), proxy?.end()]);
      await cluster.stop();
    },
  };
}

/** The default connection limit per minute. */
const CONNECTIONS_MAX = 100;

/** Waits for a failed delivery and a rejection, so that their metrics have labels. */
async function fillMetrics({ smtpPort, httpPort }: MailProgram): Promise<void> {
  const metrics = async (): Promise<string> =>
    (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  await eventually('a delivery has failed', async () => {
    const text = await metrics();
    return /^deliveries_total\{/m.test(text) && /^queue_depth\{.*"leased".*\} 0$/m.test(text);
  });
  await eventually('a client is refused', async () => {
    const clients = Array.from({ length: CONNECTIONS_MAX }, () => SmtpClient.open(smtpPort));
    const greetings = await Promise.all(clients.map((client) => client.reply()));
    for (const client of clients) client.end();
    return greetings.some((greeting) => !greeting.startsWith('220'));
  });
}
