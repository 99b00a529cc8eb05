// Small calls beside the state of a mail service. The costs include those of one mail node.

import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { JobQueue } from '../../../../../src/client/jobs/jobs.js';
import { OverrideStore } from '../../../../../src/mail/limits/override-store.js';
import { pendingKey } from '../../../../../src/mail/lists/domain-record.js';
import { loginWithoutPassword, withPassword } from '../../../../../src/mail/lists/login-record.js';
import { SealedStore } from '../../../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../../../src/mail/lists/sealing.js';
import { SuppressionStore } from '../../../../../src/mail/lists/suppression-store.js';
import { newQueueId } from '../../../../../src/mail/queue/queue.js';
import { MESSAGE_QUEUE, QueueLayout } from '../../../../../src/mail/queue-layout.js';
import type { SmtpClient } from '../../../../e2e/smtp/client.js';
import { type Sink, startSink } from '../../../../e2e/smtp/next-hop.js';
import { DnsServer } from '../../../../harness/dns-server.js';
import { ask } from '../../../../harness/resp-client.js';
import { eventually, sleep } from '../../../../harness/waiting.js';
import {
  assertIncludes,
  greeted,
  LISTS_SECRET,
  mailCli,
  NAMESPACE,
  openStore,
  startNode,
} from '../../mail-site.js';
import type { Site } from '../../site.js';
import { get } from '../common-rows.js';
import { type SmallCall, state } from '../state.js';

const PASSWORD = 'survey-password';
/** A node polls the shared lists once per second. */
const FOLLOW_MS = 1_100;
/** Includes the checks that a node repeats every five seconds. */
const IDLE_MS = 5_000;
const CENSUS_MS_MAX = 60_000;

interface Relay {
  readonly client: SmtpClient;
  readonly sink: Sink;
}

/** Call after the fill, whose snapshot would otherwise fall into the idle time. */
async function startRelay(site: Site, queue = {}): Promise<Relay> {
  for (const port of site.cluster!.ports) await ask(port, 'BGSAVE');
  const [sink, dns] = await Promise.all([startSink(), DnsServer.start({})]);
  site.defer(() => sink.close());
  site.defer(() => dns.close());
  const node = await startNode(site, {
    queue,
    smtp: { auth: { allow_without_tls: true } },
    next_hop: { host: '127.0.0.1', port: sink.port, dns: [dns.address] },
    suppressions: { enabled: true },
  });
  const client = await greeted(node.port);
  site.defer(() => client.end());
  return { client, sink };
}

const ONE_MESSAGE: SmallCall<Relay> = {
  interface: 'SMTP',
  feature: 'accept and deliver a message',
  async call(_, number, { client, sink }) {
    const message = { from: 'app@tenant0.example.org', to: ['ann@in1.example.net'] };
    assertIncludes(await client.message(message), '250 ');
    await sink.until(() => sink.received.length > number);
  },
};

/** Waits for the node to follow the change, so the cost includes an idle second. */
function change(
  kind: 'CLI' | 'HTTP',
  feature: string,
  call: (site: Site, number: number) => Promise<unknown>,
): SmallCall<unknown> {
  return {
    interface: kind,
    feature,
    calls: 2,
    call: (site, number) => call(site, number).then(() => sleep(FOLLOW_MS)),
  };
}

function cliChange(line: string): SmallCall<unknown> {
  return change('CLI', line, (site, number) => mailCli(site, line.replace('$n', String(number))));
}

async function logIn(client: SmtpClient, user: string): Promise<void> {
  assertIncludes(await client.say(`AUTH PLAIN ${btoa(`\0${user}\0${PASSWORD}`)}`), '235 ');
}

/** Each login has an override, and every tenth has a domain. */
const logins = state({
  unit: 'logins',
  size: 1_000,
  idleMs: IDLE_MS,
  async prepare(site) {
    const store = await openStore(site);
    const sealed = new SealedStore(store, NAMESPACE, new Sealer([LISTS_SECRET]));
    const overrides = new OverrideStore(store, NAMESPACE);
    const now = Date.now();
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    const key = { ...pendingKey('mail', privateKey, now), state: 'active' as const };
    const add = async (number: number): Promise<void> => {
      const user = `tenant${number}`;
      const name = `${user}.example.org`;
      const login = withPassword(loginWithoutPassword(user), PASSWORD, now);
      await sealed.update('login', user, () => login);
      await overrides.set({ limit: 'user', target: user, max: '5000' });
      if (number % 10 === 0) await sealed.update('domain', name, () => ({ name, keys: [key] }));
    };
    await site.inBatches((numbers) => Promise.all(numbers.map(add)));
    return startRelay(site);
  },
  rows: [
    { ...ONE_MESSAGE, before: (_, { client }) => logIn(client, 'tenant0') },
    cliChange('smtp logins add new$n --senders any'),
    cliChange('smtp logins remove tenant1$n'),
    cliChange('smtp domains rotate tenant1$n0.example.org'),
    change('HTTP', 'PUT /v1/mail/overrides', (site, number) =>
      site.http('PUT', '/v1/mail/overrides', { limit: 'user', target: 'tenant1', max: number + 1 }),
    ),
    get('HTTP', '/v1/mail/logins?login=tenant2', /tenant2/),
    get('dashboard', '/v1/mail/logins?limit=50', /tenant0/),
  ],
});

/** `nextHopOf` returns the shared section `next_hop` with this many items. */
function sharedSettings(
  unit: string,
  size: number,
  nextHopOf: (count: number, port: number) => object,
) {
  const apply = (site: Site, count: number, { sink }: Relay): Promise<string> => {
    const path = join(site.directory, 'shared.yaml');
    writeFileSync(path, JSON.stringify({ next_hop: nextHopOf(count, sink.port) }));
    return mailCli(site, `smtp settings apply ${path}`);
  };
  return state({
    unit,
    size,
    idleMs: IDLE_MS,
    async prepare(site) {
      const relay = await startRelay(site);
      await apply(site, site.size, relay);
      return relay;
    },
    rows: [
      ONE_MESSAGE,
      cliChange('smtp logins add new$n --senders any'),
      {
        interface: 'CLI',
        feature: 'smtp settings apply, with one more',
        calls: 1,
        call: (site, number, relay) => apply(site, site.size + 1 + number, relay),
      },
    ],
  });
}

function listOf(length: number, itemOf: (number: number) => object): object[] {
  return Array.from({ length }, (_, number) => itemOf(number));
}

const routes = sharedSettings('routes and destination limits', 500, (count, port) => ({
  routes: listOf(count, (n) => ({ domain: `in${n}.example.net`, host: `127.0.0.1:${port}` })),
  limits: listOf(count, (n) => ({ domain: `in${n}.example.net`, concurrency: 5 })),
}));

const pools = sharedSettings('pools', 50, (count, port) => ({
  pools: listOf(count, (n) => ({
    name: `pool${n}`,
    address: `127.1.${Math.floor(n / 250)}.${1 + (n % 250)}`,
    helo: `out${n}.example.org`,
  })),
  sender_routes: listOf(count, (n) => ({
    sender: `@tenant${n}.example.org`,
    host: `127.0.0.1:${port}`,
    pool: `pool${n}`,
  })),
}));

const suppressions = state({
  unit: 'suppressions',
  size: 10_000,
  idleMs: IDLE_MS,
  async prepare(site) {
    const entries = Array.from({ length: site.size }, (_, number) => ({
      address: `customer.${number}@d${number % 5_003}.example.net`,
      source: 'manual' as const,
      addedAt: Date.now(),
      expiresAt: null,
      reason: 'imported',
    }));
    await new SuppressionStore(await openStore(site), NAMESPACE, Date.now).add(entries);
    return startRelay(site);
  },
  rows: [
    ONE_MESSAGE,
    {
      interface: 'HTTP',
      feature: 'POST /v1/mail/suppressions',
      calls: 50,
      call: (site, number) =>
        site.http('POST', '/v1/mail/suppressions', { addresses: [`new${number}@example.net`] }),
    },
    get('dashboard', '/v1/mail/suppressions?find=customer.7@d7.example.net', /imported/),
  ],
});

/** The node delivers nothing. The queue is long enough for a census in both sizes. */
const queuedMessages = state({
  unit: 'queued messages',
  size: 3_000,
  async prepare(site) {
    const queue = new JobQueue(await openStore(site), MESSAGE_QUEUE, { prefix: NAMESPACE });
    const add = (number: number) => {
      const group = `d${number % 200}.example.net`;
      const envelope = { from: 'app@example.org', to: [`customer.${number}@${group}`] };
      const facts = { envelope, receivedAt: Date.now() };
      const payload = { facts, failures: [], body: 'A'.repeat(2_000) };
      return queue.enqueue({ id: newQueueId(facts.receivedAt), group, payload });
    };
    await site.inBatches((numbers) => Promise.all(numbers.map(add)));
    queue.close();
    await startRelay(site, { concurrency: 0 });
    const key = new QueueLayout(NAMESPACE).key('census:backlog');
    await eventually('the census', async () => (await site.redis.exists(key)) === 1, CENSUS_MS_MAX);
  },
  rows: [
    get('HTTP', '/v1/mail/summary', /d7\.example\.net/),
    get('HTTP', '/v1/mail/summary?by=from', /example\.org/),
  ],
});

export const MAIL = [logins, routes, pools, suppressions, queuedMessages];
