// Exact counts of the waiting mail. A reader counts a short queue itself. The mail nodes take turns
// to count a long one, and save the result beside the queue:
//
//   <q>census:backlog       string, the MailBacklog and its time as JSON. While the queue does not
//                           change, only this part is rewritten, and it confirms the others.
//   <q>census:destinations  string, the DestinationCounts and their time as JSON
//   <q>census:from, :to     string, the SavedAges of senders or recipients and their time as JSON
//   <q>census:epoch         string, the time of the first turn since an operator has deleted mail
//   <q>census:turn          string, exists until the next count is due

import { QueueView } from '../../client/jobs/queue-view.js';
import { nullIfDenied, type StoreCommands, storeTime } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import { NO_FIGURES, readFigures } from './destination-figures.js';
import { destinationOfGroup } from './destination-names.js';
import {
  ADVANCE_MINUTES_MAX,
  type SavedAges,
  SUMMARY_SIDES,
  type SummarySide,
  summarize,
} from './domain-ages.js';
import { LastDeliveries } from './last-deliveries.js';
import type { DomainSummary } from './mail-entry.js';
import { queueVersion } from './queue-version.js';
import { QueuedDomains } from './queued-domains.js';
import { addTo, emptyTally, type MessageTally, messagePages } from './queued-messages.js';
import { OLD_MS, StalledMail } from './stalled-mail.js';

export interface MailBacklog {
  readonly waiting: MessageTally;
  /** Has waited for over an hour. */
  readonly old: MessageTally;
  /** See stalled-mail.ts. Its oldest message is that of `worstDestination`. */
  readonly stalled: MessageTally;
  readonly stalledDestinations: number;
  /** The destination with most stalled mail. */
  readonly worstDestination: string;
  /** The mail that was accepted after the last delivery and has failed, if that began an hour ago. */
  readonly failed: MessageTally;
}

export interface DestinationCounts {
  readonly name: string;
  waiting: number;
  /** The waiting messages that have had a reply or an error. */
  refused: number;
  stalled: number;
  oldestAt: number;
  /** A message's last reply, if the destination's figures have no refusal. */
  reason?: string;
}

interface Census {
  readonly backlog: MailBacklog;
  readonly destinations: readonly DestinationCounts[];
}

export interface CountedDomains {
  readonly domains: DomainSummary[];
  /** The time at which the figures were exact. Absent if they were counted for this call. */
  readonly countedAt?: number;
}

type SavedValues = Census & Readonly<Record<SummarySide, SavedAges>>;

interface SavedPart<Value> {
  /** When the part was written. */
  readonly at: number;
  /** The time of the count, the queue's version then, and the epoch. */
  readonly countedAt: number;
  readonly version: string;
  readonly epoch: string;
  readonly value: Value;
}

const LARGE_PARTS = ['destinations', ...SUMMARY_SIDES] as const;
/** An unchanged queue is counted again after this time, because its mail grows old. */
const UNCHANGED_MS = ADVANCE_MINUTES_MAX * 60_000;
const SHORT_QUEUE = 2_500;
const INTERVAL_MS_MIN = 10_000;
/** A longer queue is counted less often, so that the store's load stays the same. */
const INTERVAL_MS_PER_MESSAGE = 0.5;
/** A saved count outlasts a node that crashes in its turn. */
const VALID_INTERVALS = 3;
/** About 20,000 destinations. A larger value would block the store. */
const SAVED_LENGTH_MAX = 2_000_000;

export class QueueCensus {
  readonly #store: StoreCommands;
  readonly #namespace: string;
  readonly #layout: QueueLayout;

  constructor(store: StoreCommands, namespace: string) {
    this.#store = store;
    this.#namespace = namespace;
    this.#layout = new QueueLayout(namespace);
  }

  /** Counts the queue unless a mail node has lately saved that part. */
  async read<Part extends keyof Census>(part: Part): Promise<Census[Part]> {
    const saved = await this.#readRecent(part);
    if (saved !== null) return saved.value;
    return (await countQueue(this.#store, this.#namespace, await storeTime(this.#store)))[part];
  }

  /** Null unless a mail node has lately counted the domains, and nobody has deleted mail since. */
  async readDomains(side: SummarySide): Promise<CountedDomains | null> {
    const saved = await this.#readRecent(side);
    if (saved === null) return null;
    if (saved.epoch !== (await this.#store.command('get', this.#layout.key('census:epoch'))))
      return null;
    const minutes = Math.max(0, Math.floor((saved.at - saved.countedAt) / 60_000));
    const countedAt = saved.countedAt + minutes * 60_000;
    return { domains: summarize(saved.value, minutes), countedAt };
  }

  /** Call after deleting mail, so that the operator's next summary shows the result. */
  async noteDeletion(): Promise<void> {
    await this.#store.command('del', this.#layout.key('census:epoch')).catch(nullIfDenied);
  }

  /** In the result, `at` is when a node has last confirmed the part. */
  async #readRecent<Part extends keyof SavedValues>(
    part: Part,
  ): Promise<SavedPart<SavedValues[Part]> | null> {
    const store = this.#store;
    const layout = this.#layout;
    const [now, intervalMs] = await Promise.all([storeTime(store), intervalOf(store, layout)]);
    if (intervalMs === null) return null;
    const saved = await readPart(store, layout, part);
    if (saved === null) return null;
    const backlog = part === 'backlog' ? null : await readPart(store, layout, 'backlog');
    const at = backlog?.countedAt === saved.at ? backlog.at : saved.at;
    return Math.abs(now - at) < VALID_INTERVALS * intervalMs ? { ...saved, at } : null;
  }
}

/** A mail node's part in the census. */
export class CensusTaker {
  readonly #store: StoreCommands;
  readonly #namespace: string;
  readonly #layout: QueueLayout;
  #domainCache: QueuedDomains['cache'] | undefined;
  #isRefreshing = false;

  constructor(store: StoreCommands, namespace: string) {
    this.#store = store;
    this.#namespace = namespace;
    this.#layout = new QueueLayout(namespace);
  }

  /** Counts a long queue and saves the result, if that is due. Never rejects. */
  async refresh(): Promise<void> {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    try {
      const intervalMs = await intervalOf(this.#store, this.#layout);
      if (intervalMs === null) {
        this.#domainCache = undefined;
        return;
      }
      const turn = this.#layout.key('census:turn');
      if ((await this.#store.command('set', turn, 1, 'NX', 'PX', intervalMs)) === null) return;
      await this.#takeTurn(VALID_INTERVALS * intervalMs);
    } catch {
      // The store is unavailable or full. Readers count the queue themselves.
    } finally {
      this.#isRefreshing = false;
    }
  }

  async #takeTurn(ttlMs: number): Promise<void> {
    const store = this.#store;
    const [at, version, last] = await Promise.all([
      storeTime(store),
      queueVersion(store, this.#namespace),
      readPart(store, this.#layout, 'backlog'),
    ]);
    const epoch = await this.#renewEpoch(at, ttlMs);
    const isUnchanged = last?.version === version && last.epoch === epoch;
    if (isUnchanged && Math.abs(at - last.countedAt) < UNCHANGED_MS)
      return this.#confirm(last, at, ttlMs);
    const view = new QueueView(store, this.#layout.messages);
    const domains = new QueuedDomains(view, at, this.#domainCache);
    const { backlog, destinations } = await countQueue(store, this.#namespace, at, domains);
    this.#domainCache = domains.cache;
    const stamp = { at, countedAt: at, version, epoch };
    await this.#save('destinations', { ...stamp, value: destinations }, ttlMs);
    for (const side of SUMMARY_SIDES)
      await this.#save(side, { ...stamp, value: domains.saved(side) }, ttlMs);
    await this.#save('backlog', { ...stamp, value: backlog }, ttlMs);
  }

  async #renewEpoch(at: number, ttlMs: number): Promise<string> {
    const key = this.#layout.key('census:epoch');
    const isNew = (await this.#store.command('set', key, at, 'NX', 'PX', ttlMs)) !== null;
    if (!isNew) await this.#store.command('pexpire', key, ttlMs);
    return String(await this.#store.command('get', key));
  }

  /** Carries the last count forward to `at`. */
  async #confirm(last: SavedPart<MailBacklog>, at: number, ttlMs: number): Promise<void> {
    for (const part of LARGE_PARTS)
      await this.#store.command('pexpire', this.#layout.key(`census:${part}`), ttlMs);
    const aged = (key: string, value: number) => (key === 'ageMs' ? value + at - last.at : value);
    await this.#save('backlog', { ...JSON.parse(JSON.stringify(last), aged), at }, ttlMs);
  }

  async #save(part: keyof SavedValues, saved: SavedPart<unknown>, ttlMs: number): Promise<void> {
    const text = JSON.stringify(saved);
    if (text.length > SAVED_LENGTH_MAX) return;
    await this.#store.command('set', this.#layout.key(`census:${part}`), text, 'PX', ttlMs);
  }
}

async function readPart<Part extends keyof SavedValues>(
  store: StoreCommands,
  layout: QueueLayout,
  part: Part,
): Promise<SavedPart<SavedValues[Part]> | null> {
  return JSON.parse(String(await store.command('get', layout.key(`census:${part}`))));
}

/** The time between two counts. Null for a short queue. */
async function intervalOf(store: StoreCommands, layout: QueueLayout): Promise<number | null> {
  const size = Number(await store.command('hlen', layout.messages.named('state')));
  if (size <= SHORT_QUEUE) return null;
  return Math.max(INTERVAL_MS_MIN, Math.ceil(size * INTERVAL_MS_PER_MESSAGE));
}

async function countQueue(
  store: StoreCommands,
  namespace: string,
  now: number,
  domains?: QueuedDomains,
): Promise<Census> {
  const lastDeliveries = await new LastDeliveries(store, namespace).read();
  const idleMs = lastDeliveries.size === 0 ? 0 : now - Math.max(...lastDeliveries.values());
  const waiting = emptyTally();
  const old = emptyTally();
  const failed = emptyTally();
  const stalledMail = new StalledMail(now, lastDeliveries);
  const destinations = new Map<string, DestinationCounts>();
  const keys = new QueueLayout(namespace).messages;
  for await (const { messages, pendingIds } of messagePages(store, keys, now)) {
    await domains?.add(pendingIds);
    const names = messages.map(({ group }) => destinationOfGroup(group));
    const figuresByName = await readFigures(store, namespace, [...new Set(names)]);
    for (const [at, message] of messages.entries()) {
      if (message.hasFailed) {
        if (message.ageMs < idleMs) addTo(failed, message);
        continue;
      }
      const name = names[at]!;
      const figures = figuresByName.get(name) ?? NO_FIGURES;
      addTo(waiting, message);
      if (message.ageMs >= OLD_MS) addTo(old, message);
      stalledMail.add(message, name, figures);
      const counts = destinations.getOrInsertComputed(name, () => noCounts(name));
      counts.waiting += 1;
      counts.oldestAt = Math.min(counts.oldestAt, Math.round(now - message.ageMs));
      if (message.reason === '') continue;
      counts.refused += 1;
      if (figures.refusal === undefined) counts.reason ??= message.reason;
    }
  }
  const stalled = stalledMail.worstFirst();
  for (const [name, { count }] of stalled) destinations.get(name)!.stalled = count;
  const [worstDestination, { oldest }] = stalled[0] ?? ['', emptyTally()];
  const backlog = {
    waiting,
    old,
    stalled: { count: stalled.reduce((sum, [, { count }]) => sum + count, 0), oldest },
    stalledDestinations: stalled.length,
    worstDestination,
    failed: (failed.oldest?.ageMs ?? 0) >= OLD_MS ? failed : emptyTally(),
  };
  return { backlog, destinations: [...destinations.values()] };
}

export function noCounts(name: string): DestinationCounts {
  return { name, waiting: 0, refused: 0, stalled: 0, oldestAt: Number.POSITIVE_INFINITY };
}
