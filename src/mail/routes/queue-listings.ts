// Gives the routes access to the mail queue as the caller. Listings are expensive, so they are
// cached.

import { BoundedMap } from '../../base/collections/bounded-map.js';
import type { JobStore } from '../../client/jobs/store.js';
import { CachedValue } from '../../gateway/cached-value.js';
import type { SummarySide } from '../queue/domain-ages.js';
import type {
  DestinationOverview,
  DestinationPage,
  DomainPage,
  MailEntry,
  MailPage,
  MailState,
} from '../queue/mail-entry.js';
import { type MailFilter, QueueControl } from '../queue/queue-control.js';
import { QueueScan } from '../queue/queue-scan.js';
import type { MailCall } from './fields.js';

/** Limits a request to a part of the queue. */
interface ScanRange {
  /** The approximate number of messages to examine. */
  readonly scan?: number | undefined;
  readonly cursor?: string | undefined;
}

type Listing = Omit<MailPage, 'counts'>;

/** The largest fraction of time to spend on a listing that dashboards poll. */
const DUTY_CYCLE = 0.05;
const TTL_MS_MAX = 300_000;
const CACHED_LISTS_MAX = 50;
/** Above this many messages, an unfiltered listing is partial instead of sorted by age. */
const SORTED_MESSAGES_MAX = 20_000;
const WAITING_STATES: readonly MailState[] = ['active', 'incoming', 'deferred', 'hold'];

/** Its reads reject with a ReplyError if the caller lacks the permission. */
export async function readQueue(call: MailCall): Promise<QueueControl> {
  return queueControl(call, await call.storeForReads());
}

function queueControl(
  { input, server: { clock, group } }: MailCall,
  store: JobStore,
): QueueControl {
  // Message timestamps come from the store's clock.
  return new QueueControl(store, input.namespace, { ...clock, now: () => group.now() });
}

export async function summarize(
  call: MailCall<ScanRange>,
  filter: MailFilter,
  by: SummarySide,
): Promise<DomainPage> {
  const { scan: size, cursor } = call.input;
  const scan = (size ?? cursor) === undefined ? undefined : new QueueScan(size, cursor);
  const counted = await (await readQueue(call)).summary(filter, by, scan);
  return { ...counted, ...scan?.continuation };
}

/** Partly failed messages belong to the first page of the failed ones. */
export function beginsFailedList({ states }: MailFilter, { cursor }: ScanRange): boolean {
  return cursor === undefined && states?.includes('failed') === true;
}

/** The cached listings of one node. */
export class QueueListings {
  /** An LRU cache of listings, by query. */
  readonly #listCache = new BoundedMap<CachedValue<Listing>>(CACHED_LISTS_MAX);
  readonly #partlyFailedCache = new BoundedMap<CachedValue<MailEntry[]>>(CACHED_LISTS_MAX);
  readonly #overviewCache = new BoundedMap<CachedValue<DestinationOverview>>(CACHED_LISTS_MAX);
  /** Counts changes made through this node. Each change invalidates the cached listings. */
  #changeCount = 0;

  /** Returns the queue for a change, and invalidates the listings. */
  change(call: MailCall): QueueControl {
    this.#changeCount += 1;
    return queueControl(call, call.store());
  }

  async list(call: MailCall<ScanRange>, filter: MailFilter, limit: number): Promise<MailPage> {
    const control = await readQueue(call);
    const counts = await control.counts();
    const { states = WAITING_STATES, ...others } = filter;
    const total = states.reduce((sum, state) => sum + counts[state], 0);
    const isUnfiltered = Object.keys(others).length === 0;
    if (!isUnfiltered) {
      return { ...(await this.#cachedList(call, filter, limit, call.input)), counts };
    }
    // Sorting the messages of one state scans those of every state.
    const stored = Object.values(counts).reduce((sum, count) => sum + count, 0);
    if (total > SORTED_MESSAGES_MAX || stored > (call.input.scan ?? stored)) {
      return { total, counts, messages: await control.next(states, limit), is_partial: true };
    }
    return { ...(await this.#cachedList(call, filter, limit, {})), total, counts };
  }

  /** Counts the partly failed messages as failed too, and lists them before the failed ones. */
  async withPartlyFailed(
    call: MailCall<ScanRange>,
    filter: MailFilter,
    limit: number,
    page: MailPage,
  ): Promise<MailPage> {
    const { states: _, ...search } = filter;
    const make = async (): Promise<MailEntry[]> => (await readQueue(call)).partlyFailed(search);
    const found = await this.#cached(this.#partlyFailedCache, call, [search], make);
    // A cached entry may have failed as a whole since.
    const failed = new Set(
      page.messages.flatMap(({ id, state }) => (state === 'failed' ? id : [])),
    );
    const partly = found.filter(({ id }) => !failed.has(id));
    const counts = { ...page.counts, failed: page.counts.failed + partly.length };
    if (!beginsFailedList(filter, call.input)) return { ...page, counts };
    const messages = [...partly, ...page.messages].slice(0, limit);
    return { ...page, counts, messages, total: page.total + partly.length };
  }

  async destinations(call: MailCall, limit: number): Promise<DestinationPage> {
    const destinations = await (await readQueue(call)).destinations();
    const make = async (): Promise<DestinationOverview> => (await readQueue(call)).overview(limit);
    return {
      destinations,
      ...(await this.#cached(this.#overviewCache, call, [limit], make)),
    };
  }

  #cachedList(
    call: MailCall,
    filter: MailFilter,
    limit: number,
    range: ScanRange,
  ): Promise<Listing> {
    const make = async (): Promise<Listing> => {
      const scan = new QueueScan(range.scan, range.cursor);
      const found = await (await readQueue(call)).list(filter, limit, scan);
      return { ...found, is_partial: scan.isPartial, ...scan.continuation };
    };
    return this.#cached(this.#listCache, call, [filter, limit, range.scan, range.cursor], make);
  }

  #cached<T>(
    cache: BoundedMap<CachedValue<T>>,
    call: MailCall,
    query: readonly unknown[],
    make: () => Promise<T>,
  ): Promise<T> {
    const cacheKey = JSON.stringify([call.caller!.user.name, call.input.namespace, query]);
    const value =
      cache.get(cacheKey) ??
      new CachedValue(call.server.clock, make, {
        dutyCycle: DUTY_CYCLE,
        maxTtlMs: TTL_MS_MAX,
        version: () => this.#changeCount,
      });
    cache.set(cacheKey, value);
    return value.get(make);
  }
}
