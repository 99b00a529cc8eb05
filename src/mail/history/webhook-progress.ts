// A webhook's position in the history, shared by all nodes. Of the events that are trimmed before
// they are sent, only the failures are kept for it (unsent-failures.ts).

import { hash } from 'node:crypto';
import { script } from '../../client/jobs/lua.js';
import { entropyOf, storeTime } from '../../client/jobs/store.js';
import * as lua from './lua/texts.js';
import {
  BEFORE_ALL,
  compareIds,
  type HistoryCommands,
  type HistoryEntry,
  type HistoryKeys,
  historyKeys,
  readAfter,
  readBackwards,
  readFirst,
  readRange,
  unsentKey,
} from './streams.js';
import type { WebhookFilter } from './webhook-request.js';

export interface WebhookRetry {
  readonly id: string;
  readonly delayMs: number;
  /** Unix ms. */
  readonly dueAt: number;
}

/** What a node that trims the history must know about a webhook. */
export interface WebhookSubscription extends WebhookFilter {
  /** The bound of its unsent failures. */
  readonly unsentMax: number;
  /** Unix ms. */
  readonly leasedAt: number;
}

export interface WebhookProgress {
  /** All events up to this ID were sent, skipped or dropped, or are in `retries`. */
  cursor: string;
  /** The number of events up to the cursor since the history began, which reveals a gap. */
  position: number;
  dropped: number;
  /** The part of `dropped` that trimming nodes have counted. */
  lost?: number;
  /** When to go on with the unsent failures, and after which ID. */
  unsentRetry?: WebhookRetry | undefined;
  /** Least recently tried first. */
  retries: WebhookRetry[];
  /** When an event was last dropped, in Unix ms. */
  droppedAt?: number;
  /** Events after the cursor that were sent out of turn. */
  sentAhead?: string[];
  /** The pause that the endpoint has asked for, in Unix ms. */
  pause?: { readonly from: number; readonly until: number; readonly isGone: boolean } | undefined;
}

export interface WebhookBacklog {
  /** Identifies the stored progress for compare-and-set. */
  readonly version: string;
  /** Includes the losses to trimming since it was stored. */
  readonly progress: WebhookProgress;
  /** True if there are such losses. */
  readonly hasLosses: boolean;
  /** The first entries after the cursor. */
  readonly entries: readonly HistoryEntry[];
  /** The failures that have left the history unsent; null if there are none. */
  readonly unsent: { readonly count: number; readonly oldestId: string } | null;
}

const addWebhook = script('webhook_add', lua.addWebhook);
const leaseWebhook = script('webhook_lease', lua.leaseWebhook);
const saveWebhook = script('webhook_save', lua.saveWebhook);

export class WebhookProgressStore {
  /** Stands for the URL, which may contain a token. */
  readonly id: string;
  readonly #store: HistoryCommands;
  readonly #keys: HistoryKeys;
  readonly #field: string;
  readonly #leaseKey: string;
  readonly #unsentKey: string;
  readonly #owner: string;

  constructor(store: HistoryCommands, namespace: string, url: string) {
    this.id = sha1(url).slice(0, 8);
    this.#store = store;
    this.#owner = entropyOf(store).uuid();
    this.#keys = historyKeys(namespace);
    this.#field = `webhook:${this.id}`;
    this.#leaseKey = `${this.#keys.events}:lease:${this.id}`;
    this.#unsentKey = unsentKey(this.#keys, this.id);
  }

  /** Starts a new webhook with the events of the last `lookBackMs()`. */
  async create(lookBackMs: () => number): Promise<void> {
    const { state, events } = this.#keys;
    const cursor = `${Math.floor((await storeTime(this.#store)) - lookBackMs()) - 1}-0`;
    await this.#store.script(addWebhook, [state, events], [this.#field, cursor]);
  }

  /** Null if the webhook is new. */
  async read(count: number): Promise<WebhookBacklog | null> {
    const store = this.#store;
    const { state, events } = this.#keys;
    for (;;) {
      const ofTrimming = ['settled', 'lost', 'unsent'].map((name) => `${name}:${this.id}`);
      const stored = await store.command('hmget', state, this.#field, 'trimmed', ...ofTrimming);
      const [text, trimmed, settled, lost, hasUnsent] = stored as (string | null)[];
      if (!text) return null;
      const progress = JSON.parse(text) as WebhookProgress;
      const entries = await readAfter(store, events, progress.cursor, count);
      const first = progress.retries.length > 0 ? await readFirst(store, events) : null;
      // A trim between the reads would falsify the count of losses.
      const isIdle = entries.length + progress.retries.length === 0;
      if (!isIdle && (await store.command('hget', state, 'trimmed')) !== trimmed) continue;
      const counts = { trimmed: Number(trimmed), settled: Number(settled), lost: Number(lost) };
      const hasLosses = passTrimmed(progress, counts, first) > 0;
      const unsent = hasUnsent ? await this.#describeUnsent() : null;
      return { version: sha1(text), progress, entries, hasLosses, unsent };
    }
  }

  async #describeUnsent(): Promise<WebhookBacklog['unsent']> {
    const oldest = await readFirst(this.#store, this.#unsentKey);
    const count = Number(await this.#store.command('xlen', this.#unsentKey));
    return oldest && { count, oldestId: oldest.id };
  }

  /** The unsent failures after an ID, or else the oldest. */
  async readUnsent(after: string, count: number): Promise<HistoryEntry[]> {
    const entries = await readAfter(this.#store, this.#unsentKey, after, count);
    return entries.length > 0
      ? entries
      : readAfter(this.#store, this.#unsentKey, BEFORE_ALL, count);
  }

  /** Empty if the entry has been deleted. */
  readEntry(id: string): Promise<HistoryEntry[]> {
    return readRange(this.#store, this.#keys.events, [id, id], 1);
  }

  /** The entries between two IDs, exclusive, newest first. Without `before`, up to the end. */
  readBack(after: string, before: string | null, count: number): Promise<HistoryEntry[]> {
    const range = [`(${after}`, before === null ? '+' : `(${before}`] as const;
    return readBackwards(this.#store, this.#keys.events, range, count);
  }

  async isLeasedElsewhere(): Promise<boolean> {
    return ((await this.#store.command('get', this.#leaseKey)) ?? this.#owner) !== this.#owner;
  }

  /** Acquires or renews the lease. False if another node has it or has made progress. */
  async lease(
    version: string,
    leaseMs: number,
    subscription: WebhookSubscription,
  ): Promise<boolean> {
    const args = [this.id, version, this.#owner, Math.ceil(leaseMs), JSON.stringify(subscription)];
    return (await this.#store.script(leaseWebhook, [this.#keys.state, this.#leaseKey], args)) === 1;
  }

  /** Also deletes the unsent failures with the IDs in `finished`, and releases the lease. */
  async save(
    version: string,
    progress: WebhookProgress,
    finished: readonly string[],
  ): Promise<void> {
    const args = [this.id, version, this.#owner, JSON.stringify(progress), ...finished];
    await this.#store.script(
      saveWebhook,
      [this.#keys.state, this.#leaseKey, this.#unsentKey],
      args,
    );
  }
}

/** Moves `progress` past the events before `first`. Returns how many it has newly lost. */
function passTrimmed(
  progress: WebhookProgress,
  { trimmed, settled, lost }: Readonly<Record<'trimmed' | 'settled' | 'lost', number>>,
  first: HistoryEntry | null,
): number {
  const retries = progress.retries.filter(({ id }) => first && compareIds(id, first.id) >= 0);
  let losses = lost - (progress.lost ?? 0);
  if (settled < trimmed) {
    // A node has trimmed without a plan for this webhook, so any event may have been a wanted one.
    losses += Math.max(0, trimmed - Math.max(progress.position, settled));
    losses += progress.retries.length - retries.length;
  }
  progress.position = Math.max(progress.position, trimmed);
  progress.retries = retries;
  progress.lost = lost;
  progress.dropped += losses;
  return losses;
}

function sha1(text: string): string {
  return hash('sha1', text, 'hex');
}
