// Serves the mail queue to the HTTP API. Commands run as the caller, so they need the same
// permissions as in helios-cli. Message listings are expensive, so they are cached.

import { callPathOf } from '../../client/calls/call-path.js';
import { evaluate, type JobStore } from '../../client/jobs/store.js';
import type { ApiCaller } from '../../gateway/access/authentication.js';
import { CachedValue } from '../../gateway/cached-value.js';
import type { DataClient } from '../../gateway/data-client.js';
import { untilReadable } from '../../gateway/group-calls.js';
import { LocalReads } from '../../gateway/local-reads.js';
import type { Server } from '../../store/server/server.js';
import type { SummarySide } from '../queue/domain-ages.js';
import type {
  DestinationOverview,
  DestinationPage,
  DomainPage,
  MailPage,
  MailState,
} from '../queue/mail-entry.js';
import { type MailFilter, QueueControl } from '../queue/queue-control.js';
import { QueueScan } from '../queue/queue-scan.js';

/** A request for the mail queue in one namespace. */
export interface MailCall {
  readonly caller: ApiCaller | null;
  readonly data: DataClient;
  readonly input: { readonly namespace: string };
}

/** A request that may limit itself to a part of the queue. */
interface ScanCall extends MailCall {
  readonly input: MailCall['input'] & ScanRange;
}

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

export class MailQueues {
  readonly #server: Server;
  /** An LRU cache of listings, by query. */
  readonly #listCache = new Map<string, CachedValue<Listing>>();
  readonly #overviewCache = new Map<string, CachedValue<DestinationOverview>>();
  /** Counts changes made through this node. Each change invalidates the cached listings. */
  #changeCount = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Rejects with a ReplyError if the caller may not read the queue. */
  async read(call: MailCall): Promise<QueueControl> {
    if (this.#server.group.machine.slots.map !== null)
      return this.#queueControl(call, this.storeForCaller(call));
    await untilReadable(this.#server);
    const local = new LocalReads(this.#server, call.caller!.user.permissions);
    const refuse = (): never => {
      throw new Error('this view of the mail queue is read-only');
    };
    return this.#queueControl(call, {
      command: (name, ...args) => local.command(name, ...args),
      bytes: (key) => local.bytes(key),
      script: refuse,
      openWaiter: refuse,
    });
  }

  change(call: MailCall): QueueControl {
    this.#changeCount += 1;
    return this.#queueControl(call, this.storeForCaller(call));
  }

  storeForCaller({ data }: MailCall): JobStore {
    const { clock } = this.#server;
    const store: JobStore = {
      clock,
      command: (name, ...args) => data.call(name, ...args),
      bytes: (key) => data.bytes('get', key),
      script: (script, keys, args) => evaluate(data, script, keys, args),
      openWaiter: () => {
        throw new Error('the gateway does not support blocking on the mail queue');
      },
    };
    return callPathOf(store).forTools;
  }

  async list(call: ScanCall, filter: MailFilter, limit: number): Promise<MailPage> {
    const control = await this.read(call);
    const counts = await control.counts();
    const { states = WAITING_STATES, ...others } = filter;
    const total = states.reduce((sum, state) => sum + counts[state], 0);
    const isUnfiltered = Object.keys(others).length === 0;
    if (!isUnfiltered) {
      return { ...(await this.#cachedList(call, filter, limit, call.input).get()), counts };
    }
    // Sorting the messages of one state scans those of every state.
    const stored = Object.values(counts).reduce((sum, count) => sum + count, 0);
    if (total > SORTED_MESSAGES_MAX || stored > (call.input.scan ?? stored)) {
      return { total, counts, messages: await control.next(states, limit), is_partial: true };
    }
    return { ...(await this.#cachedList(call, filter, limit, {}).get()), total, counts };
  }

  async summary(call: ScanCall, filter: MailFilter, by: SummarySide): Promise<DomainPage> {
    const { scan: size, cursor } = call.input;
    const scan = (size ?? cursor) === undefined ? undefined : new QueueScan(size, cursor);
    const counted = await (await this.read(call)).summary(filter, by, scan);
    return { ...counted, ...scan?.continuation };
  }

  async destinations(call: MailCall, limit: number): Promise<DestinationPage> {
    const destinations = await (await this.read(call)).destinations();
    const make = async (): Promise<DestinationOverview> => (await this.read(call)).overview(limit);
    return {
      destinations,
      ...(await this.#cached(this.#overviewCache, call, [limit], make).get()),
    };
  }

  #cachedList(
    call: MailCall,
    filter: MailFilter,
    limit: number,
    range: ScanRange,
  ): CachedValue<Listing> {
    const make = async (): Promise<Listing> => {
      const scan = new QueueScan(range.scan, range.cursor);
      const found = await (await this.read(call)).list(filter, limit, scan);
      return { ...found, is_partial: scan.isPartial, ...scan.continuation };
    };
    return this.#cached(this.#listCache, call, [filter, limit, range.scan, range.cursor], make);
  }

  #cached<T>(
    cache: Map<string, CachedValue<T>>,
    call: MailCall,
    query: readonly unknown[],
    make: () => Promise<T>,
  ): CachedValue<T> {
    const cacheKey = JSON.stringify([call.caller!.user.name, call.input.namespace, query]);
    const value =
      cache.get(cacheKey) ??
      new CachedValue(this.#server.clock, make, {
        dutyCycle: DUTY_CYCLE,
        maxTtlMs: TTL_MS_MAX,
        version: () => this.#changeCount,
      });
    cache.delete(cacheKey);
    cache.set(cacheKey, value);
    const [oldest] = cache.keys();
    if (cache.size > CACHED_LISTS_MAX && oldest !== undefined) cache.delete(oldest);
    return value;
  }

  #queueControl({ input }: MailCall, store: JobStore): QueueControl {
    const { clock, group } = this.#server;
    // Message timestamps come from the store's clock.
    return new QueueControl(store, input.namespace, { ...clock, now: () => group.now() });
  }
}
