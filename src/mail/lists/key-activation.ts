// Activates a pending DKIM key once DNS shows it. Every node looks, so one broken resolver delays
// nothing. The result is stored, so a later DNS failure never stops the signing.

import { reasonOf } from '../../base/errors.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { DkimKeySummary } from '../list-types.js';
import type { DnsResolver } from '../platform/dns.js';
import { checkDkim } from './dns-records.js';
import { keyInState, withActiveKey } from './domain-record.js';
import type { ListCache } from './list-cache.js';
import type { SealedStore } from './sealed-store.js';

/** A key is looked up again after a tenth of its age, within these bounds. */
const RETRY_MS_MIN = 2_000;
const RETRY_MS_MAX = 3_600_000;
const LOOKUPS_PER_POLL = 10;

interface PendingKey {
  readonly domain: string;
  readonly key: DkimKeySummary;
  /** Monotonic time of the next lookup. */
  dueAt: number;
}

/** False if the key is not pending any more. */
export async function activateKey(
  { store, sealed }: { readonly store: JobStore; readonly sealed: SealedStore },
  domain: string,
  selector: string,
  now: number,
): Promise<boolean> {
  if (!(await sealed.update('domain', domain, (old) => old && withActiveKey(old, selector, now))))
    return false;
  // Valkey has no audit log.
  const action = `activate DKIM key ${selector} of ${domain}`;
  await store.command('audit.note', action, 'OK').catch(() => {});
  return true;
}

export class KeyActivation {
  readonly #store: JobStore;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** By domain. */
  readonly #pending = new Map<string, PendingKey>();
  /** No lookup is due before this monotonic time. */
  #nextDueAt = 0;
  #isPolling = false;

  constructor(store: JobStore, clock: Clock, log: Logger) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  /** Call with the names of the domains that have changed. */
  watch({ domains }: ListCache, changed: readonly string[]): void {
    for (const domain of changed) {
      const record = domains.get(domain);
      const key = typeof record === 'object' ? keyInState(record, 'pending') : undefined;
      if (key === undefined) this.#pending.delete(domain);
      else if (this.#pending.get(domain)?.key.selector !== key.selector) {
        this.#pending.set(domain, { domain, key, dueAt: 0 });
        this.#nextDueAt = 0;
      }
    }
  }

  /** Never rejects. */
  async poll(sealed: SealedStore, resolver: DnsResolver): Promise<void> {
    const now = this.#clock.monotonic();
    if (now < this.#nextDueAt || this.#isPolling) return;
    const due = [...this.#pending.values().filter(({ dueAt }) => dueAt <= now)]
      .sort((a, b) => a.dueAt - b.dueAt)
      .slice(0, LOOKUPS_PER_POLL);
    for (const entry of due) {
      const ageMs = this.#clock.now() - entry.key.since;
      entry.dueAt = now + Math.min(Math.max(ageMs / 10, RETRY_MS_MIN), RETRY_MS_MAX);
    }
    this.#nextDueAt = Math.min(...this.#pending.values().map(({ dueAt }) => dueAt));
    this.#isPolling = true;
    await Promise.all(due.map((entry) => this.#tryKey(entry, sealed, resolver)));
    this.#isPolling = false;
  }

  async #tryKey({ domain, key }: PendingKey, sealed: SealedStore, resolver: DnsResolver) {
    const { selector } = key;
    try {
      if ((await checkDkim(resolver, domain, key)).status !== 'ok') return;
      if (await activateKey({ store: this.#store, sealed }, domain, selector, this.#clock.now()))
        this.#log.info('DKIM key activated', { domain, selector });
    } catch (error) {
      this.#log.warn('DKIM key activation failed', { domain, selector, reason: reasonOf(error) });
    }
  }
}
