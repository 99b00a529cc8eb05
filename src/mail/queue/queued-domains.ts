// The domains of the queued messages, for a node's census. They are in the payloads, which the
// store reads from disk, so each count reuses what the previous one has read.

import { DomainAges, domainsOf, type SavedAges, type SummarySide } from './domain-ages.js';
import { type PayloadSource, withPayloads } from './payload-reader.js';

interface MessageDomains extends Readonly<Record<SummarySide, readonly string[]>> {
  readonly receivedAt: number;
}

/** About 30 MB. */
const CACHED_MESSAGES_MAX = 200_000;

/** One count of the queue. */
export class QueuedDomains {
  readonly #source: PayloadSource;
  readonly #ages: Readonly<Record<SummarySide, DomainAges>>;
  readonly #previous: ReadonlyMap<string, MessageDomains> | undefined;
  readonly #cache = new Map<string, MessageDomains>();
  /** Lets the cached messages of a domain share one array. */
  readonly #lists = new Map<string, readonly string[]>();

  constructor(source: PayloadSource, now: number, previous?: QueuedDomains['cache']) {
    this.#source = source;
    this.#ages = { from: new DomainAges(now), to: new DomainAges(now) };
    this.#previous = previous;
  }

  /** For the next count. */
  get cache(): ReadonlyMap<string, MessageDomains> {
    return this.#cache;
  }

  saved(side: SummarySide): SavedAges {
    return this.#ages[side].saved;
  }

  async add(ids: readonly string[]): Promise<void> {
    const unknown: { id: string }[] = [];
    for (const id of ids) {
      const known = this.#previous?.get(id);
      if (known === undefined) unknown.push({ id });
      else this.#count(id, known);
    }
    if (unknown.length === 0) return;
    const { jobs, contents } = await withPayloads(this.#source, unknown);
    for (const [at, { id }] of jobs.entries()) {
      const { envelope, receivedAt = 0 } = contents[at]?.facts ?? {};
      const { from = '', to = [] } = envelope ?? {};
      this.#count(id, { from: this.#domainsOf([from]), to: this.#domainsOf(to), receivedAt });
    }
  }

  #count(id: string, message: MessageDomains): void {
    this.#ages.from.add(message.from, message.receivedAt);
    this.#ages.to.add(message.to, message.receivedAt);
    // A message for several domains loses one when the recipients there are done or deleted.
    if (message.to.length === 1 && this.#cache.size < CACHED_MESSAGES_MAX)
      this.#cache.set(id, message);
  }

  #domainsOf(addresses: readonly string[]): readonly string[] {
    const domains = domainsOf(addresses);
    return domains.length === 1 ? this.#lists.getOrInsert(domains[0]!, domains) : domains;
  }
}
