// When each configured host, and any MX host, last accepted mail. Unlike the figures of the
// destinations, these times never expire. They are fields of the queue's `counts` hash.
// Nodes save them periodically, so a delivery costs no further write.

import { type StoreCommands, storeTime } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import { unreservedGroup } from './source-groups.js';

/** All MX hosts count as one next hop, so the configuration bounds the number of fields. */
const OTHER_HOPS = '*';
/** Holds the time since which nodes record their deliveries. Stored mail may be older. */
const FIRST_START = '';
const FIELD_PREFIX = 'delivered-at:';
const HOST_IN_GROUP = /^>(lmtp:[\w.:/[\]-]+|(?:[\w.-]+|\[[\da-f:.]+\]):\d+(?![\w.:-]))/;

/** The configured host of a job group. The group of a rule in next_hop.limits names none. */
function nextHopOfGroup(group: string): string {
  return HOST_IN_GROUP.exec(unreservedGroup(group))?.[1] ?? OTHER_HOPS;
}

/**
 * The last delivery to the configured host of a job group. `times` is the result of `read`. An
 * unrecorded delivery may be as recent as the first start.
 */
export function lastDeliveryTo(group: string, times: ReadonlyMap<string, number>): number {
  const nextHop = nextHopOfGroup(group);
  return (nextHop === OTHER_HOPS ? undefined : times.get(nextHop)) ?? times.get(FIRST_START) ?? 0;
}

/** The last delivery to any MX host. Without one, it is the first start. */
export function lastDirectDelivery(times: ReadonlyMap<string, number>): {
  readonly at: number;
  readonly hasDelivered: boolean;
} {
  const at = times.get(OTHER_HOPS) ?? times.get(FIRST_START) ?? 0;
  return { at, hasDelivered: times.has(OTHER_HOPS) };
}

export class LastDeliveries {
  readonly #store: StoreCommands;
  readonly #key: string;
  readonly #unsaved = new Map<string, number>();

  constructor(store: StoreCommands, namespace: string) {
    this.#store = store;
    this.#key = new QueueLayout(namespace).messages.named('counts');
  }

  noteStart(now: number): void {
    this.#unsaved.set(FIRST_START, Math.floor(now));
  }

  note(group: string, now: number): void {
    this.#unsaved.set(nextHopOfGroup(group), Math.floor(now));
  }

  /** Never rejects. If two nodes save at once, either of their recent times may remain. */
  async save(): Promise<void> {
    if (this.#unsaved.size === 0) return;
    try {
      const [saved, now] = await Promise.all([this.read(), storeTime(this.#store)]);
      for (const [hop, at] of [...this.#unsaved]) {
        const known = saved.get(hop) ?? 0;
        const isNews = hop === FIRST_START ? known === 0 : at > known;
        // A time in the future comes from a wrong clock, and would hide every outage until then.
        if (isNews || known > now)
          await this.#store.command('hset', this.#key, FIELD_PREFIX + hop, at);
        if (this.#unsaved.get(hop) === at) this.#unsaved.delete(hop);
      }
    } catch {
      // The store is unavailable or full. The next call saves the rest.
    }
  }

  /** Unix ms by next hop. */
  async read(): Promise<Map<string, number>> {
    const all = (await this.#store.command('hkeys', this.#key)) as string[];
    const fields = all.filter((field) => field.startsWith(FIELD_PREFIX));
    if (fields.length === 0) return new Map();
    const times = (await this.#store.command('hmget', this.#key, ...fields)) as string[];
    return new Map(fields.map((name, at) => [name.slice(FIELD_PREFIX.length), Number(times[at])]));
  }
}
