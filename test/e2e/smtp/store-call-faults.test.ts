// Injects a fault at every store call of a few scenarios. The calls are recorded from clean runs,
// so a new call is covered without a change here. Each run has its own node and key prefix.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Clock, systemClock } from '../../../src/platform/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, SmtpClient } from './client.js';
import { CALL_FAULTS, type CallFault, FaultyLink, keyShape } from './faulty-link.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { removeStore, startSingleStore, storeClient } from './store.js';

interface Scenario {
  readonly name: string;
  /** The next hop defers `later` twice, and refuses `unknown`. */
  readonly to: readonly string[];
  readonly bytes: number;
  readonly hasLogin?: boolean;
  readonly hasFilter?: boolean;
  readonly hasProxy?: boolean;
}

const SCENARIOS: readonly Scenario[] = [
  { name: 'a login with limits', to: ['ann', 'bob'], bytes: 200, hasLogin: true },
  { name: 'a large message', to: ['ann'], bytes: 150_000, hasFilter: true },
  { name: 'a partial deferral', to: ['ann', 'later'], bytes: 3_000 },
  { name: 'a bounce', to: ['ann', 'unknown'], bytes: 200 },
  { name: 'a session through the proxy', to: ['ann'], bytes: 200, hasProxy: true },
];
const LIMITS = `[
  { name: ip, of: connections, by: cluster, max: 9, per: 720h },
  { name: open, of: open-connections, by: cluster, max: 9 },
  { name: logins, of: failed-logins, by: cluster, max: 9, per: 720h, lockout: 1h },
  { name: messages, of: messages, by: cluster, max: 9, per: 720h, algorithm: token-bucket },
  { name: recipients, of: recipients, by: cluster, max: 9, per: 720h, algorithm: fixed-window },
  { name: bytes, of: bytes, by: cluster, max: 1mb, per: 720h, algorithm: fixed-window }]`;
const TOKEN_MS = (720 * 3_600_000) / 9;
const USER = authUser('ann', 'secret');
const CONCURRENT_RUNS = 8;
/** Keys whose presence depends on timing. None belongs to a message or a session. */
const BOOKKEEPING = /\{cluster\}|:(?:step|wake|workers|wanted|lanes)$/;

/** Periodic polls would make the calls differ from run to run. */
const clock: Clock = { ...systemClock, every: () => ({ cancel() {} }) };
const filter = createServer((request, response) => {
  const verdict = { action: 'rewrite subject', subject: 'filtered' };
  request.resume().on('end', () => response.end(JSON.stringify(verdict)));
});
let store: Daemon;
let redis: Redis;
let runCount = 0;

beforeAll(async () => {
  await once(filter.listen(0, '127.0.0.1'), 'listening');
  store = await startSingleStore();
  redis = storeClient(store);
});
afterAll(async () => {
  filter.close();
  redis.disconnect();
  await removeStore(store);
});

function startHop(): Promise<Sink> {
  let deferrals = 0;
  return startSink({
    rcpt(address) {
      if (address.startsWith('unknown')) refuse(550, '5.1.1 User unknown');
      if (address.startsWith('later') && deferrals++ < 2) refuse(450, '4.2.0 Greylisted');
    },
  });
}

function yamlOf({ hasLogin, hasFilter }: Scenario, prefix: string): string {
  const filterUrl = `http://127.0.0.1:${(filter.address() as AddressInfo).port}`;
  return testYaml({
    store: `{ command_timeout: 30s, namespace: "${prefix}", rate_limit_prefix: "${prefix}rate:" }`,
    queue: '{ concurrency: 2, lease: 1h, commit_timeout: 1m, retry_schedule: [100ms, ...] }',
    next_hop: '{ tls: none }',
    smtp: `{ host: 127.0.0.1, hostname: mx.test, auth: { users: ["${USER}"], allow_without_tls: yes } }`,
    proxy: '{ address: 127.0.0.1 }',
    suppressions: '{ enabled: true }',
    limits: hasLogin ? LIMITS : '[]',
    ...(hasFilter && { filter: `{ url: "${filterUrl}" }` }),
  });
}

async function submit({ to, bytes, hasLogin }: Scenario, port: number): Promise<void> {
  const client = SmtpClient.open(port);
  expect(await client.reply()).toMatch(/^220 /);
  await client.say('EHLO client.test');
  if (hasLogin) {
    expect(await client.say(`AUTH PLAIN ${btoa('\0ann\0wrong')}`)).toMatch(/^535 /);
    expect(await client.say(`AUTH PLAIN ${btoa('\0ann\0secret')}`)).toMatch(/^235 /);
  }
  const recipients = to.map((name) => `RCPT TO:<${name}@example.net>`);
  const replies = await client.pipeline(['MAIL FROM:<sender@example.org>', ...recipients, 'DATA']);
  expect(replies.filter((reply) => !/^(?:250|354) /.test(reply))).toEqual([]);
  expect(await client.say(`${largeMessage(bytes)}.`)).toMatch(/^250 /);
  await client.say('QUIT');
  client.end();
}

async function isQueueEmpty(prefix: string): Promise<boolean> {
  const counts = await redis.multi().hlen(`${prefix}{q}:state`).zcard(`${prefix}{q}:dead`).exec();
  return counts![0]![1] === counts![1]![1];
}

async function checkOutcomes({ to, bytes, hasFilter }: Scenario, prefix: string, hop: Sink) {
  const mailboxes = to.map((name) =>
    name === 'unknown' ? 'sender@example.org' : `${name}@example.net`,
  );
  expect(hop.received.flatMap((copy) => copy.to).sort()).toEqual(mailboxes.sort());
  for (const { text } of hop.received.filter(({ from }) => from !== '')) {
    expect(text.split('\r\n\r\n')[1] === largeMessage(bytes).split('\r\n\r\n')[1]).toBe(true);
    expect(/^Subject: (\w+)/m.exec(text)?.[1]).toBe(hasFilter ? 'filtered' : 'large');
  }
  const history = await redis.xrange(`${prefix}{q}:history`, '-', '+');
  const events = history.map(([, fields]) => JSON.parse(fields[1]!));
  for (const name of to) {
    const types = events.filter((event) => event.to.startsWith(name)).map(({ type }) => type);
    const rest = { later: ['deferred', 'delivered'], unknown: ['bounced'] }[name] ?? ['delivered'];
    expect(types).toEqual(['accepted', ...rest]);
  }
  expect(await isQueueEmpty(prefix)).toBe(true);
}

async function checkCounters({ to, bytes }: Scenario, prefix: string): Promise<void> {
  const key = (name: string, suffix = ''): string => `${prefix}rate:${name}:all${suffix}`;
  expect({
    connections: await redis.zcard(key('ip')),
    open: await redis.zcard(key('open')),
    logins: await redis.zcard(key('logins')),
    messages: Math.round((await redis.pttl(key('messages', ':tokens'))) / TOKEN_MS),
    recipients: Number(await redis.get(key('recipients', ':count'))),
    bytes: Number(await redis.get(key('bytes', ':count'))),
  }).toEqual({
    connections: 1,
    open: 0,
    logins: 1,
    messages: 1,
    recipients: to.length,
    bytes: largeMessage(bytes).length,
  });
}

/**
 * Deletes the run's keys and returns their shapes. A late write can recreate a session or a body
 * part after its deletion, so those are left out if they expire.
 */
async function collectKeys(prefix: string, lateWords: readonly string[]): Promise<string[]> {
  const keys = await redis.keys(`${prefix}*`);
  const shapes = new Set<string>();
  for (const key of keys) {
    const isRecreated = lateWords.includes(key) && /:session|\{bodies\}:job:/.test(key);
    // The entries of the session index expire by their scores.
    const expires = isRecreated && (key.endsWith(':sessions') || (await redis.pttl(key)) > 0);
    if (!expires && !BOOKKEEPING.test(keyShape(key))) shapes.add(keyShape(key));
  }
  await redis.del(keys);
  return [...shapes].sort();
}

/** Runs the scenario and a shutdown. A late request arrives after both. */
async function run(scenario: Scenario, call = '', fault: CallFault = 'lost request') {
  const prefix = `run${++runCount}:`;
  const [link, hop] = await Promise.all([FaultyLink.open(store.port), startHop()]);
  const yaml = yamlOf(scenario, prefix);
  const node = await startNode({
    id: 'mx',
    storeUrl: link.url,
    nextHopPort: hop.port,
    yaml,
    clock,
  });
  const flags = [
    `--valkey-url=${link.url}`,
    `--store-namespace=${prefix}`,
    '--store-command-timeout=30s',
    '--nodes-connect-timeout=30s',
    '--nodes-check-interval=10m',
    '--nodes-affinity=1h',
  ];
  const proxy = scenario.hasProxy ? await startProxy(store, flags) : null;
  try {
    if (proxy !== null) await waitForNodes(proxy, 1);
    await eventually('the worker is idle', () => link.calls.some((one) => /^bzpopmin/.test(one)));
    link.arm(call, fault);
    await submit(scenario, (proxy ?? node).smtpPort);
    await eventually('the queue is empty', () => isQueueEmpty(prefix));
  } finally {
    await proxy?.stop();
    await node.stop();
    await link.deliverLate();
    link.close();
    await hop.close();
  }
  await checkOutcomes(scenario, prefix, hop);
  if (scenario.hasLogin) await checkCounters(scenario, prefix);
  const keys = await collectKeys(prefix, fault === 'late request' ? (link.hit ?? []) : []);
  return { calls: link.calls, wasHit: link.hit !== null, keys };
}

it.each(SCENARIOS)(
  '$name survives a fault at each store call',
  { timeout: 600_000 },
  async (scenario) => {
    // The first run loads the scripts.
    await run(scenario);
    const first = await run(scenario);
    const second = await run(scenario);
    expect(
      first.keys.filter(
        (key) =>
          /session|\{bodies\}:job|slots|tokens$|leased/.test(key) && !key.startsWith('rate:'),
      ),
    ).toEqual([]);
    const calls = [...new Set([...first.calls, ...second.calls])];
    const pending = calls.flatMap((call) =>
      CALL_FAULTS.map((fault) => ({ call, fault, tries: 0 })),
    );
    const failures: string[] = [];
    const missed: string[] = [];
    const runPending = async (): Promise<void> => {
      for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
        const { call, fault } = next;
        try {
          const { wasHit, keys } = await run(scenario, call, fault);
          // Affinity is a hint, which a fault may lose.
          const isLasting = (key: string): boolean => !key.startsWith('affinity');
          expect(keys.filter(isLasting).join(' ')).toBe(first.keys.filter(isLasting).join(' '));
          if (!wasHit && ++next.tries < 2) pending.push(next);
          else if (!wasHit) missed.push(call);
        } catch (error) {
          const { actual, expected } = error as Record<string, unknown>;
          failures.push(`${fault} at ${call}: ${error} ${JSON.stringify({ actual, expected })}`);
        }
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_RUNS }, runPending));
    expect(failures).toEqual([]);
    // Timing decides on a few calls, such as whether an ack and a lease share one.
    expect(missed.length, missed.join('\n')).toBeLessThan((calls.length * CALL_FAULTS.length) / 5);
  },
);
