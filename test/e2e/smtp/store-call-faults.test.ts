// Injects a fault at every store call of a session through helios-proxy, over real sockets. The
// calls are recorded from a clean run, so a new call is covered without a change here. Each run has
// its own node and key prefix. test/sim/mail/ does the same for other mail, without the proxy.

import type { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Clock, systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient } from './client.js';
import { CALL_FAULTS, type CallFault, FaultyLink, keyShape } from './faulty-link.js';
import { type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { removeStore, startSingleStore, storeClient } from './store.js';

const RECIPIENT = 'ann@example.net';
const CONCURRENT_RUNS = 4;
/** Timing decides on a few calls, such as whether an ack and a lease share one. */
const ATTEMPTS_MAX = 10;
/**
 * Keys whose presence depends on timing. Affinity is a hint, which a fault may lose. So are the
 * destinations' latest figures, which a stopping node tries to save only once. The proxy's key
 * expires.
 */
const BOOKKEEPING =
  /^affinity|^proxy-key|\{cluster\}|:(?:step|wake|workers|wanted|lanes|figures|figure-expiry)$|:logins:/;
/** These calls get every fault. The simulator covers the others, so each gets one fault here. */
const PROXY_CALLS = /session|affinity|proxy/;

/** Periodic polls would make the calls differ from run to run. */
const clock: Clock = { ...systemClock, every: () => ({ cancel() {} }) };
let store: Daemon;
let redis: Redis;
let runCount = 0;

beforeAll(async () => {
  store = await startSingleStore();
  redis = storeClient(store);
});
afterAll(async () => {
  redis.disconnect();
  await removeStore(store);
});

function yamlOf(prefix: string): string {
  return testYaml({
    store: `{ command_timeout: 30s, namespace: "${prefix}", rate_limit_prefix: "${prefix}rate:" }`,
    queue: '{ concurrency: 2, lease: 1h, commit_timeout: 1m, retry_schedule: [100ms, ...] }',
    next_hop: '{ tls: none }',
    proxy: '{ address: 127.0.0.1 }',
    suppressions: '{ enabled: true }',
    limits: '[{ name: ip, max: unlimited }]',
  });
}

async function checkOutcome(prefix: string, hop: Sink): Promise<void> {
  expect(hop.received.flatMap((copy) => copy.to)).toEqual([RECIPIENT]);
  const history = await redis.xrange(`${prefix}{q}:history`, '-', '+');
  expect(history.map(([, fields]) => JSON.parse(fields[1]!).type)).toEqual([
    'accepted',
    'delivered',
  ]);
  expect(await redis.hlen(`${prefix}{q}:state`)).toBe(0);
}

/**
 * Deletes the run's keys and returns their shapes. A late write can recreate a session after its
 * deletion, so that is left out if it expires.
 */
async function collectKeys(prefix: string, lateWords: readonly string[]): Promise<string[]> {
  const keys = await redis.keys(`${prefix}*`);
  const shapes = new Set<string>();
  for (const key of keys) {
    const isRecreated = lateWords.includes(key) && key.includes(':session');
    // The entries of the session index expire by their scores.
    const expires = isRecreated && (key.endsWith(':sessions') || (await redis.pttl(key)) > 0);
    if (!expires && !BOOKKEEPING.test(keyShape(key))) shapes.add(keyShape(key));
  }
  await redis.del(keys);
  return [...shapes].sort();
}

/** A node stores a session only after a second, so a run that needs those calls waits for them. */
async function send(port: number, link: FaultyLink, faultyCall: string): Promise<string> {
  const client = SmtpClient.open(port);
  try {
    await client.reply();
    await client.say('EHLO client.test');
    if (faultyCall === '' || faultyCall.includes('session')) {
      await eventually('the session is stored', () =>
        link.calls.some((one) => /session/.test(one)),
      );
    }
    return await client.message({ to: [RECIPIENT] });
  } finally {
    client.end();
  }
}

/** Runs the session and a shutdown. A late request arrives after both. */
async function run(call = '', fault: CallFault = 'lost request') {
  const prefix = `run${++runCount}:`;
  const [link, hop] = await Promise.all([FaultyLink.open(store.port), startSink()]);
  const yaml = yamlOf(prefix);
  // The node does not poll, so it must find a proxy's key at its start. Redis has no KEYRULES.
  await redis.call('keyrules', 'declare', 'reserved', `${prefix}proxy-key`).catch(() => {});
  await redis.set(`${prefix}proxy-key`, 'ab'.repeat(32));
  const node = await startNode({
    id: 'mx',
    storeUrl: link.url,
    nextHopPort: hop.port,
    yaml,
    clock,
  });
  const proxy = await startProxy(
    store,
    [
      `--valkey-url=${link.url}`,
      `--store-namespace=${prefix}`,
      '--store-command-timeout=30s',
      '--nodes-connect-timeout=30s',
      '--nodes-check-interval=10m',
      '--nodes-affinity=1h',
    ],
    null,
    undefined,
    clock,
  );
  try {
    await waitForNodes(proxy, 1);
    await eventually('the worker is idle', () => link.calls.some((one) => /^bzpopmin/.test(one)));
    link.arm(call, fault);
    expect(await send(proxy.smtpPort, link, call)).toMatch(/^250 /);
    await eventually(
      'the queue is empty',
      async () => (await redis.hlen(`${prefix}{q}:state`)) === 0,
    );
  } finally {
    await proxy.stop();
    await node.stop();
    await link.deliverLate();
    link.close();
    await hop.close();
  }
  await checkOutcome(prefix, hop);
  const keys = await collectKeys(prefix, fault === 'late request' ? (link.hit ?? []) : []);
  return { calls: link.calls, wasHit: link.hit !== null, keys };
}

/** Repeats the run until the fault has fired. Every run must leave `cleanKeys`. */
async function inject(call: string, fault: CallFault, cleanKeys: readonly string[]): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { wasHit, keys } = await run(call, fault);
    expect(keys.join(' ')).toBe(cleanKeys.join(' '));
    if (wasHit) return;
  }
  throw new Error(`the fault did not fire in ${ATTEMPTS_MAX} runs`);
}

it('a session through the proxy survives a fault at each store call', {
  timeout: 300_000,
}, async () => {
  // The first run loads the scripts.
  await run();
  const clean = await run();
  expect(clean.keys.filter((key) => /session|slots|tokens$|leased/.test(key))).toEqual([]);
  // A call that only an unusual timing causes cannot be hit on purpose.
  const others = [await run(), await run()];
  const calls = clean.calls.filter((call) => others.some((other) => other.calls.includes(call)));
  expect(calls).toEqual(expect.arrayContaining(['del session #1', 'set affinity:127.0.0.1 #1']));
  const cases = calls.flatMap((call, at) =>
    CALL_FAULTS.filter((_, turn) => PROXY_CALLS.test(call) || turn === at % CALL_FAULTS.length).map(
      (fault) => ({ call, fault }),
    ),
  );
  const pending = [...cases];
  const failures: string[] = [];
  const runPending = async (): Promise<void> => {
    for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
      const { call, fault } = next;
      try {
        await inject(call, fault, clean.keys);
      } catch (error) {
        const { actual, expected } = error as Record<string, unknown>;
        failures.push(`${fault} at ${call}: ${error} ${JSON.stringify({ actual, expected })}`);
      }
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_RUNS }, runPending));
  expect(failures).toEqual([]);
});
