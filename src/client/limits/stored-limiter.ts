// A RateLimiter as the store holds it: the names of its keys, and the rules that it publishes so
// that an operator's tools can find and read its counters.

import { hash } from 'node:crypto';
import ipaddr from 'ipaddr.js';
import { canonicalIp, clientNetwork } from '../../base/addresses/ip-address.js';
import { escapeGlob } from '../../base/text/glob.js';
import { script } from '../jobs/lua.js';
import type { JobStore } from '../jobs/store.js';
import { IPV6_PREFIX } from './client-address.js';
import * as lua from './lua/texts.js';
import type { CheckedLimit } from './options.js';
import { ALGORITHMS, COUNTER_SUFFIXES, type LimitRule } from './rule.js';

export interface StoredCounter {
  readonly by: string;
  readonly subject: string;
  /** `max` and `burst` are NaN if they are unknown, and Infinity if there is no limit. */
  readonly rule: Omit<LimitRule, 'whenStoreIsAway'>;
  /** Is below `rule.max` if several quotas apply to the counter. */
  readonly smallestMax?: number;
  /** One for each spelling under which the subject may be counted. */
  readonly keys: readonly string[];
}

type StoredRule = Omit<CheckedLimit, 'whenStoreIsAway'>;

const DIGEST_LENGTH = 32;
const SCAN_COUNT = 2_000;
const SCAN_CALLS_MAX = 500;
const SCAN_IN_SHARD = "return redis.call('SCAN', unpack(ARGV))";
const LIMIT_ID = /^(?:(.+):)?(?:(\d+)\/)?(\d+)(:[a-z]+)?$/;

const publishScript = script('limits_publish', lua.publishRules);

export function limiterPrefix(prefix: string, name: string): string {
  return `${prefix}limits:{${name}}:`;
}

export function keyDigest(key: string): string {
  return hash('sha256', key).slice(0, DIGEST_LENGTH);
}

export function publishRules(
  store: JobStore,
  prefix: string,
  limits: readonly CheckedLimit[],
  ttlMs: number,
): Promise<unknown> {
  const rules = limits.map((limit) => JSON.stringify(limit));
  return store.script(publishScript, [`${prefix}_rules`], [ttlMs, ...rules]);
}

/** The counters that the published rules have for `subject`. */
export async function publishedCounters(
  store: JobStore,
  prefix: string,
  subject: string,
): Promise<StoredCounter[]> {
  const reply = await store.command('zrange', `${prefix}_rules`, 0, -1);
  const rules = (reply as readonly string[]).map((json) => JSON.parse(json) as StoredRule);
  // Plans with different quotas share a counter, which does not record the plan that charged it.
  return [...new Set(rules.map(({ id }) => id))].map((id) => {
    const plans = rules.filter((rule) => rule.id === id).sort((a, b) => a.max - b.max);
    const largest = plans.at(-1)!;
    const burst = plans.every((plan) => plan.burst === largest.burst) ? largest.burst : Number.NaN;
    const lockoutMs = plans.reduce((ms, plan) => Math.max(ms, plan.lockoutMs), 0);
    const counter = counterOf(prefix, { ...largest, burst, lockoutMs }, subject);
    return { ...counter, smallestMax: plans[0]!.max };
  });
}

/**
 * Finds counters by their names, for a limiter whose rules are evicted. Examines about a million
 * keys at most.
 */
export async function scannedCounters(
  store: JobStore,
  prefix: string,
  subject: string,
  isSharded: boolean,
): Promise<StoredCounter[]> {
  const ids = new Set<string>();
  const digests = digestsOf(subject);
  const pattern = `${escapeGlob(prefix)}*`;
  let cursor = '0';
  for (let call = 0; call < SCAN_CALLS_MAX && (call === 0 || cursor !== '0'); call++) {
    const args = [cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT];
    // SCAN has no key by which a client could route it.
    const reply = isSharded
      ? store.command('eval_ro', SCAN_IN_SHARD, 1, `${prefix}_rules`, ...args)
      : store.command('scan', ...args);
    const [next, keys] = (await reply) as [string, string[]];
    for (const key of keys) {
      const counter = key.slice(prefix.length).replace(/:lockout$/, '');
      if (digests.includes(counter.slice(-DIGEST_LENGTH)))
        ids.add(counter.slice(0, -DIGEST_LENGTH - 1));
    }
    cursor = next;
  }
  return [...ids].sort().map((id) => counterOf(prefix, ruleOfId(id), subject));
}

/** Reverses the id of options.ts, which lacks the quota and the length of a lockout. */
function ruleOfId(id: string): StoredRule {
  const [, by, max, perMs, suffix = ''] = LIMIT_ID.exec(id) ?? [];
  return {
    id,
    by,
    algorithm: ALGORITHMS.find((each) => COUNTER_SUFFIXES[each] === suffix) ?? 'sliding-window',
    max: Number(max),
    perMs: Number(perMs),
    burst: Number.NaN,
    lockoutMs: Number.NaN,
  };
}

function counterOf(prefix: string, rule: StoredRule, subject: string): StoredCounter {
  const keys = digestsOf(subject).map((digest) => `${prefix}${rule.id}:${digest}`);
  return { by: rule.by ?? 'key', subject, rule, keys };
}

/**
 * The middleware counts an address by its network, and marks one that stands in for a key. An
 * application may pass a socket's address, which is IPv4-mapped on a dual-stack listener.
 */
function digestsOf(subject: string): string[] {
  const address = subject.replace(`/${IPV6_PREFIX}`, '');
  const isAddress = ipaddr.IPv4.isValidFourPartDecimal(address) || ipaddr.IPv6.isValid(address);
  if (!isAddress) return [keyDigest(subject)];
  const network = clientNetwork(address, IPV6_PREFIX);
  const canonical = address === subject ? canonicalIp(address) : network;
  const mapped = canonical.includes(':') ? canonical : `::ffff:${canonical}`;
  return [...new Set([subject, canonical, mapped, network, `\n${network}`])].map(keyDigest);
}
