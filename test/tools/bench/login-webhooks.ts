// `npm run bench -- --only webhooks`: 1,000 logins with their own webhooks, of which 100 are dead.
// `webhooks/cpu` compares them with one webhook. `webhooks/delay` kills a node and the leader.

import { connectStore } from '../../../src/client/connection/connect-store.js';
import { loginWithoutPassword, withPassword } from '../../../src/mail/lists/login-record.js';
import { SealedStore } from '../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../src/mail/lists/sealing.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { ResendReceiver } from '../../harness/resend-receiver.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { WEBHOOK_KEY } from '../../harness/webhook-receiver.js';
import { CountingSink } from './counting-sink.js';
import { atMost, type Bench, EXPECT_ZERO, type Figure, median } from './figure.js';
import { prepareNode } from './relay.js';
import { cpuMs, inMemory, measureInTurn, selectParts } from './replicated-pair.js';

const SECRET = 'the-secret-of-this-benchmark-0123456789';
const LOGINS = 1_000;
const MESSAGES = 500;
const CLIENTS = 10;
const IDLE_SECONDS = 3;
const WAIT_MS = 60_000;
const MAIL = {
  from: 'a@example.org',
  to: 'b@example.net',
  subject: 'Order',
  text: 'x'.repeat(2_000),
};
const PARTS = { cpu: costs, delay: delays };

const isDead = (login: string): boolean => login.endsWith('9');

/** A store with logins, and the mail nodes, next hop and endpoints around it. */
class Site {
  readonly nodes: { daemon: Daemon; apiPort: number }[] = [];
  /** The IDs of the accepted messages of logins whose endpoint answers. */
  readonly awaited: string[] = [];
  readonly cluster: Cluster;
  readonly receiver: ResendReceiver;
  readonly #logins: number;
  readonly #sink = new CountingSink();
  #sent = 0;

  private constructor(cluster: Cluster, receiver: ResendReceiver, logins: number) {
    this.cluster = cluster;
    this.receiver = receiver;
    this.#logins = logins;
    // Half of the dead endpoints hang, and half refuse.
    receiver.statusOf = (login) => (isDead(login) ? (/[0-4]9$/.test(login) ? null : 503) : 200);
  }

  static async start(logins: number, nodes: number): Promise<Site> {
    const cluster = await inMemory(() => Cluster.start(3));
    const site = new Site(cluster, await ResendReceiver.start(), logins);
    await site.#addLogins();
    const hop = await site.#sink.listen();
    for (let at = 0; at < nodes; at += 1) await site.#addNode(hop);
    return site;
  }

  get #url(): string {
    return `valkey://${this.cluster.ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
  }

  async #addLogins(): Promise<void> {
    const store = await connectStore(this.#url, { commandTimeoutMs: WAIT_MS });
    const sealed = new SealedStore(store, 'helios:mail:', new Sealer([SECRET]));
    const add = (name: string) => {
      const webhook = { url: this.receiver.urlOf(name), key: WEBHOOK_KEY, since: Date.now() };
      this.receiver.secrets.set(name, `whsec_${WEBHOOK_KEY}`);
      const login = withPassword(loginWithoutPassword(name), 'pw', Date.now());
      return sealed.update('login', name, () => ({ ...login, webhook }));
    };
    await Promise.all(Array.from({ length: this.#logins }, (_, at) => add(`app${at}`)));
    await store.close();
  }

  async #addNode(hop: number): Promise<void> {
    const apiPort = await freePort();
    const daemon = await prepareNode(
      { port: this.cluster.ports[0]!, daemons: this.cluster.daemons },
      {
        node_id: `mx${this.nodes.length}`,
        store: { url: this.#url },
        smtp: { auth: { allow_without_tls: true }, api: { port: apiPort } },
        next_hop: { host: `127.0.0.1:${hop}`, dns: ['127.0.0.1:9'] },
        queue: { lease: '10s' },
        lists: { secret: SECRET },
        limits: [{ name: 'ip', max: 'unlimited' }],
      },
    );
    this.nodes.push({ daemon, apiPort });
    await daemon.start();
  }

  /** Sends a message as the next login. False if it was not accepted. */
  async send(): Promise<boolean> {
    const login = `app${this.#sent++ % this.#logins}`;
    const response = await fetch(`http://127.0.0.1:${this.nodes.at(-1)!.apiPort}/emails`, {
      method: 'POST',
      headers: { authorization: `Bearer ${login}:pw` },
      body: JSON.stringify(MAIL),
    });
    const { id } = (await response.json()) as { id?: string };
    if (id !== undefined && !isDead(login)) this.awaited.push(id);
    return id !== undefined;
  }

  /** The number of awaited messages that lack one of their two events. */
  get missing(): number {
    const byId = Map.groupBy(this.receiver.accepted.values(), ({ event }) => event.data.email_id);
    return this.awaited.filter((id) => (byId.get(id)?.length ?? 0) < 2).length;
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map(({ daemon }) => daemon.kill()));
    await this.cluster.stop();
    this.receiver.close();
    this.#sink.close();
  }
}

export async function* loginWebhooks({ rounds, part }: Bench): AsyncGenerator<Figure> {
  for (const measure of selectParts(PARTS, part)) yield* measure(rounds);
}

async function cpuDuring(site: Site, units: number, work: () => Promise<unknown>) {
  const read = () => [cpuMs(site.cluster.daemons), cpuMs(site.nodes.map(({ daemon }) => daemon))];
  const before = read();
  await work();
  const [store = 0, node = 0] = read().map((ms, at) => (ms - before[at]!) / units);
  return { store, node, total: store + node };
}

async function* costs(rounds: number): AsyncGenerator<Figure> {
  const sites = { ours: await Site.start(LOGINS, 1), base: await Site.start(1, 1) };
  try {
    const idle = await measureInTurn(sites, rounds, (site) =>
      cpuDuring(site, IDLE_SECONDS, () => sleep(IDLE_SECONDS * 1_000)),
    );
    yield { what: 'CPU time per second of an idle node', unit: 'ms', ...idle('node') };
    yield { what: '  its store', unit: 'ms', ...idle('store') };
    const busy = await measureInTurn(sites, rounds, (site) =>
      cpuDuring(site, MESSAGES, async () => {
        const client = async (): Promise<void> => {
          for (let count = 0; count < MESSAGES / CLIENTS; count += 1)
            if (!(await site.send())) throw new Error('a message was refused');
        };
        await Promise.all(Array.from({ length: CLIENTS }, client));
        await eventually('all events arrive', () => site.missing === 0, WAIT_MS);
      }),
    );
    yield { what: 'CPU time per message', unit: 'ms', ...busy('total'), goal: atMost(1.2) };
    yield { what: '  store', unit: 'ms', ...busy('store') };
    yield { what: '  mail node', unit: 'ms', ...busy('node') };
  } finally {
    await Promise.all(Object.values(sites).map((site) => site.stop()));
  }
}

async function* delays(): AsyncGenerator<Figure> {
  const site = await Site.start(LOGINS, 2);
  const sendMany = async (count: number): Promise<void> => {
    for (let sent = 0; sent < count; sent += 10)
      await Promise.all([sleep(200), ...Array.from({ length: 10 }, () => site.send())]);
  };
  try {
    await sendMany(LOGINS / 2);
    await Promise.all([site.nodes[0]!.daemon.kill(), sendMany(LOGINS / 4)]);
    await Promise.all([(await site.cluster.leader()).kill(), sendMany(LOGINS / 4)]);
    await eventually('all events arrive', () => site.missing === 0, WAIT_MS).catch(() => {});
    const ms = [...site.receiver.accepted.values()].map(
      ({ event, at }) => at - Date.parse(event.created_at),
    );
    const what = `longest delay of ${ms.length} events / 5 s`;
    yield { what, unit: 'ms', ours: Math.max(...ms), base: 5_000, goal: atMost(1) };
    yield { what: '  median', unit: 'ms', ours: median(ms), base: 0 };
    const lost = { unit: '', ours: site.missing, base: 0, goal: EXPECT_ZERO };
    yield { what: 'messages that lack an event', ...lost };
  } finally {
    await site.stop();
  }
}
