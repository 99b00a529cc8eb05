// The paths on which a client reaches a mail node, for tests that check a rule on each of them.

import { createSecureContext } from 'node:tls';
import { expect, onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import type { CustomServerOptions } from '../../../src/mail/exports.js';
import { SmtpNode } from '../../../src/mail/node/node.js';
import { systemMailPlatform } from '../../../src/mail/platform/mail-platform.js';
import type { SmtpProxy } from '../../../src/mail/proxy/proxy.js';
import { readFiles } from '../../../src/mail/settings/key-files.js';
import type { Daemon } from '../../harness/daemon.js';
import { mailConfigOf } from '../../harness/settings.js';
import { authUser } from '../../harness/smtp-user.js';
import { cli } from '../../integration/cli/run-cli.js';
import { SmtpClient } from './client.js';
import { SECRET } from './lists-rig.js';
import { type Sink, startSink } from './next-hop.js';
import { type LogLine, recordingLogger } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { KEY_PAIR, loginCommand, TLS_FILES } from './server-rules.js';
import { IS_CLUSTER, urlOf } from './store.js';

export const ROUTES = ['direct', 'proxy', 'proxy after a failover'] as const;
export const SERVERS = ['helios-smtp', 'createServer'] as const;
export type Route = (typeof ROUTES)[number];
export type ServerKind = (typeof SERVERS)[number];

const USERS = ['ann', 'bob'];

/** Finds the account by its key and ignores the typed name, as many mail services do. */
export const loginByKey: NonNullable<CustomServerOptions['onAuth']> = (auth, _session, done) => {
  const user = USERS.find((name) => (auth.password ?? auth.accessToken) === `key-of-${name}`);
  if (user === undefined) done(null);
  else done(null, { user });
};

/** Connects, and resolves with the greeting. After 220, the client is in TLS and has sent EHLO. */
export async function connectSecurely(port: number): Promise<[SmtpClient, string]> {
  const client = SmtpClient.open(port);
  onTestFinished(() => client.end());
  const greeting = await client.reply();
  if (!greeting.startsWith('220')) return [client, greeting];
  await client.say('EHLO client.test');
  expect(await client.say('STARTTLS')).toMatch(/^220 /);
  await client.startTls();
  expect(await client.say('EHLO client.test')).toMatch(/^250/);
  return [client, greeting];
}

export class MailPath {
  readonly log: LogLine[] = [];
  readonly sink: Sink;
  readonly #store: Daemon;
  readonly #route: Route;
  readonly #server: ServerKind;
  readonly #limits: readonly object[] | undefined;
  readonly #nodes: SmtpNode[] = [];
  #proxy: SmtpProxy | null = null;

  private constructor(store: Daemon, sink: Sink, plan: PathPlan) {
    this.#store = store;
    this.sink = sink;
    this.#route = plan.route;
    this.#server = plan.server;
    this.#limits = plan.limits;
  }

  static async open(store: Daemon, plan: PathPlan): Promise<MailPath> {
    const path = new MailPath(store, await startSink(), plan);
    onTestFinished(async () => {
      await path.#proxy?.stop();
      await Promise.all(path.#nodes.map((node) => node.stop()));
      await path.sink.close();
    });
    await path.#startNode();
    if (plan.route === 'direct') return path;
    path.#proxy = await startProxy(store, [], createSecureContext(KEY_PAIR));
    await waitForNodes(path.#proxy, 1);
    return path;
  }

  get port(): number {
    return (this.#proxy ?? this.#nodes[0]!).smtpPort;
  }

  async #startNode(): Promise<void> {
    const isCustom = this.#server === 'createServer';
    const settings = {
      node_id: `node-${this.#nodes.length}`,
      store: { url: urlOf(this.#store), cluster: IS_CLUSTER, command_timeout: '10s' },
      smtp: {
        port: 0,
        hostname: 'mx.test',
        mynetworks: [],
        relay_domains: ['ours.test'],
        max_message_size: 10_000,
        drain_timeout: '100ms',
        tls: TLS_FILES,
        auth: {
          users: isCustom ? [] : USERS.map((name) => authUser(name, `key-of-${name}`)),
          senders: USERS.map((name) => `${name}:${name}@ours.test`),
        },
      },
      next_hop: { host: '127.0.0.1', port: this.sink.port, tls: 'none', dns: ['127.0.0.1:9'] },
      recipients: { verify: 'never' },
      lists: { secret: SECRET },
      metrics: { port: 0 },
      limits: this.#limits,
    };
    const config = mailConfigOf(stringify(settings));
    const log = recordingLogger(this.log);
    const platform = systemMailPlatform;
    const node = new SmtpNode({ config, ...readFiles(config), platform, log });
    this.#nodes.push(node);
    await (isCustom ? node.serve(node.createServer({ onAuth: loginByKey }), false) : node.start());
  }

  /** On the route with a failover, replaces the node. Sessions move with their next command. */
  async failOver(): Promise<void> {
    if (this.#route !== 'proxy after a failover') return;
    const serving = this.#nodes.at(-1)!;
    await this.#startNode();
    await waitForNodes(this.#proxy!, 2);
    await serving.stop();
  }

  async connect(): Promise<SmtpClient> {
    const [client, greeting] = await connectSecurely(this.port);
    expect(greeting).toMatch(/^220 /);
    return client;
  }

  /** The greeting of a new connection, which stays open. */
  greeting(): Promise<string> {
    const client = SmtpClient.open(this.port);
    onTestFinished(() => client.end());
    return client.reply();
  }

  /** Logs in as ann, under a name that is not her own spelling. */
  logIn(client: SmtpClient, password = 'key-of-ann'): Promise<string> {
    return client.say(loginCommand(this.#server === 'createServer' ? 'bob' : 'ANN', password));
  }

  async connectAsAnn(): Promise<SmtpClient> {
    const client = await this.connect();
    expect(await this.logIn(client)).toBe('235 2.7.0 Authentication successful\r\n');
    return client;
  }

  /** Runs helios-cli, and lets the node load any change without waiting for a poll. */
  async cli<T>(line: string): Promise<T> {
    const args = ['--url', urlOf(this.#store), '--json', ...line.split(' ')];
    const { code, out, error } = await cli(args, { LISTS_SECRET: SECRET });
    expect(code, error + out).toBe(0);
    // The first poll may join one that began before the change.
    for (const _ of [1, 2]) await this.#nodes.at(-1)!.service.lists.poll();
    return JSON.parse(out) as T;
  }
}

export interface PathPlan {
  readonly route: Route;
  readonly server: ServerKind;
  /** Undefined for the default limits. */
  readonly limits: readonly object[] | undefined;
}
