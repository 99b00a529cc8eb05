// Shows and resets what one client, user or key has used of a mail limit or a RateLimiter, for
// helios-cli and the HTTP API. Showing uses only read commands, so a read-only user may do it.

import { actionText } from '../../base/reports/audit-text.js';
import type { LimitUsage } from '../../base/reports/limit-usage.js';
import { type JobStore, nullIfDenied, storeTime } from '../../client/jobs/store.js';
import {
  limiterPrefix,
  publishedCounters,
  type StoredCounter,
  scannedCounters,
} from '../../client/limits/stored-limiter.js';
import { InvalidValue } from '../../config/problem.js';
import { mailCounters, runningLimits } from './stored-counters.js';

export interface UsageQuery {
  readonly name: string;
  readonly key: string;
  readonly namespace: string;
  readonly source?: LimitUsage['source'] | undefined;
  readonly by?: string | undefined;
  /** One rule of a limit that has several, as in LimitUsage. */
  readonly rule?: string | undefined;
  /** The `prefix` of a RateLimiter. */
  readonly prefix?: string | undefined;
}

/** The query names no limit (`isMissing`), or does not fit the limit. */
export class UsageQueryError extends Error {
  readonly isMissing: boolean;

  constructor(message: string, isMissing = false) {
    super(message);
    this.isMissing = isMissing;
  }
}

interface FoundCounter extends StoredCounter {
  readonly source: LimitUsage['source'];
  readonly isConcurrency: boolean;
}

const UNITS = [
  [3_600_000, 'h'],
  [60_000, 'm'],
  [1_000, 's'],
] as const;

/** A long key may be a secret, so the audit log gets only its end. */
export function resetActionText({ name, key, source, by, rule, prefix }: UsageQuery): string {
  const shown = key.includes('@') ? key : key.replace(/[\w+/=-]{20,}/g, (t) => `...${t.slice(-6)}`);
  return actionText(`reset limit ${name}`, { source, by, rule, prefix }, [shown]);
}

export class LimitUsages {
  readonly #store: JobStore;
  readonly #isSharded: () => boolean;

  constructor(store: JobStore, isSharded: () => boolean) {
    this.#store = store;
    this.#isSharded = isSharded;
  }

  /** @throws UsageQueryError */
  async show(query: UsageQuery): Promise<LimitUsage[]> {
    return this.#read(query, await this.#find(query));
  }

  /**
   * Deletes the counters and lockouts. `limits` has those that were in use, as they were.
   *
   * @throws UsageQueryError
   */
  async reset(query: UsageQuery): Promise<{ changed: number; limits: LimitUsage[] }> {
    const counters = await this.#find(query);
    if (counters.some(({ isConcurrency }) => isConcurrency)) {
      throw new UsageQueryError(`${query.name} counts open connections, so it cannot be reset`);
    }
    const limits = (await this.#read(query, counters)).filter(isInUse);
    const kinds = new Set(limits.map(({ source, by }) => `source ${source}, by ${by}`));
    if (kinds.size > 1) {
      const choices = [...kinds].join('; ');
      throw new UsageQueryError(`several limits count this key; choose one of: ${choices}`);
    }
    // The counter goes first, or a check in between would start a new lockout.
    for (const key of counters.flatMap(({ keys }) => keys)) {
      await this.#store.command('del', key);
      await this.#store.command('del', `${key}:lockout`);
    }
    return { changed: limits.length, limits };
  }

  async #find(query: UsageQuery): Promise<FoundCounter[]> {
    const { name, key, namespace, source, by } = query;
    const store = this.#store;
    const prefix = limiterPrefix(query.prefix ?? 'helios:', name);
    // A user may have access to only one source.
    const denials: unknown[] = [];
    const from = async <T>(wanted: LimitUsage['source'], read: () => Promise<T[]>): Promise<T[]> =>
      (source ?? wanted) !== wanted
        ? []
        : read().catch((error: unknown) => {
            denials.push(error);
            return nullIfDenied(error) ?? [];
          });
    const running = await from('mail', () => runningLimits(store, namespace));
    const rows = running.filter(({ row }) => row.name === name);
    const mail = await mailCounters(store, namespace, rows, key);
    const app = await from('app', async () => {
      const published = await publishedCounters(store, prefix, key);
      if (published.length > 0 || rows.length > 0) return published;
      return scannedCounters(store, prefix, key, this.#isSharded());
    });
    const all = [
      ...mail.flatMap((counter, at): FoundCounter[] => {
        const isConcurrency = rows[at]!.row.of === 'open-connections';
        return counter instanceof InvalidValue
          ? []
          : [{ ...counter, source: 'mail', isConcurrency }];
      }),
      ...app.map((counter): FoundCounter => ({ ...counter, source: 'app', isConcurrency: false })),
    ];
    // Nodes with the same limit share its counter.
    const distinct = new Map(all.map((counter) => [counter.keys[0], counter]));
    const found = [...distinct.values()].filter((counter) => counter.by === (by ?? counter.by));
    if (found.length > 0) return withRule(found, query);
    if (all.length > 0) {
      const known = [...new Set(all.map((counter) => counter.by))].join(', ');
      throw new UsageQueryError(`${name} does not count by ${by}; expected ${known}`);
    }
    if (mail[0] instanceof InvalidValue) throw new UsageQueryError(mail[0].what);
    if (denials.length > 0) throw denials[0];
    const names = [...new Set(running.map(({ row }) => row.name))].join(', ');
    const reasons = [`no limit named ${name} is in use`];
    if (source !== 'mail') {
      reasons.push(`for a RateLimiter, check its name and its prefix (searched ${prefix}*)`);
    }
    if (names !== '') reasons.push(`the running mail programs have ${names}`);
    throw new UsageQueryError(reasons.join('; '), true);
  }

  async #read({ name }: UsageQuery, counters: readonly FoundCounter[]): Promise<LimitUsage[]> {
    const now = await storeTime(this.#store);
    const usages = counters.map(async (counter) => {
      const { source, by, subject, rule, keys } = counter;
      const unused: LimitUsage = {
        source,
        name,
        by,
        key: subject,
        rule: ruleText(counter),
        used: 0,
        max: Number.isFinite(rule.burst) ? rule.burst : null,
        locked_until: null,
      };
      const spellings = keys.map(async (key) => {
        const used = await this.#used(key, rule, now);
        const ms = rule.lockoutMs === 0 ? 0 : await this.#store.command('pttl', `${key}:lockout`);
        return { ...unused, used, locked_until: Number(ms) > 0 ? now + Number(ms) : null };
      });
      const inUse = (await Promise.all(spellings)).filter(isInUse);
      return inUse.length > 0 ? inUse : [unused];
    });
    return (await Promise.all(usages)).flat();
  }

  /** Reads what client/limits/lua/take-units.lua stores. */
  async #used(key: string, rule: StoredCounter['rule'], now: number): Promise<number> {
    const { algorithm, max, perMs } = rule;
    if (algorithm === 'sliding-window') {
      return Number(await this.#store.command('zcount', key, `(${now - perMs}`, '+inf'));
    }
    const stored = Number.parseFloat(String(await this.#store.command('get', key))) || 0;
    if (algorithm === 'fixed-window') return stored;
    // A bucket stores when it has recovered: in ms, or in ns if CL.THROTTLE wrote it.
    const aheadMs = (stored > 1e16 ? stored / 1e6 : stored) - now;
    // The stored time is rounded, which must not add a unit.
    return Math.max(0, Math.ceil((aheadMs * max) / perMs - 0.001));
  }
}

function withRule(counters: FoundCounter[], { name, rule }: UsageQuery): FoundCounter[] {
  const found = counters.filter((counter) => rule === undefined || ruleText(counter) === rule);
  if (found.length > 0) return found;
  const known = counters.map((counter) => `"${ruleText(counter)}"`).join(' or ');
  throw new UsageQueryError(`${name} has no rule "${rule}"; expected ${known}`);
}

function isInUse({ used, locked_until }: LimitUsage): boolean {
  return used > 0 || locked_until !== null;
}

export function ruleText({
  rule,
  smallestMax = rule.max,
  isConcurrency,
}: Pick<FoundCounter, 'rule' | 'smallestMax' | 'isConcurrency'>): string {
  const { algorithm, max, perMs } = rule;
  if (max === Number.POSITIVE_INFINITY) return 'unlimited';
  if (isConcurrency) return `${max} at once`;
  const [unitMs, unit] = UNITS.find(([ms]) => perMs % ms === 0) ?? [1, 'ms'];
  const quota = smallestMax < max ? `${smallestMax} to ${max}` : max;
  return `${Number.isNaN(max) ? '?' : quota} per ${perMs / unitMs}${unit}, ${algorithm}`;
}
