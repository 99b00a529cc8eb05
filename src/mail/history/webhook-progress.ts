// A webhook's position in the history, shared by all nodes. A webhook has no queue of its own, so a
// dead endpoint takes no memory. It loses the events that are trimmed before they are sent.

import { createHash } from 'node:crypto';
import { script } from '../../client/jobs/lua.js';
import { entropyOf, storeTime } from '../../client/jobs/store.js';
import * as lua from './lua/texts.js';
import {
  compareIds,
  type HistoryCommands,
  type HistoryEntry,
  type HistoryKeys,
  historyKeys,
  readAfter,
  readBackwards,
  readFirst,
  readRange,
} from './streams.js';

export interface WebhookRetry {
  readonly id: string;
  readonly delayMs: number;
  /** Unix ms. */
  readonly dueAt: number;
}

export interface WebhookProgress {
  /** All events up to this ID were sent, skipped or dropped, or are in `retries`. */
  cursor: string;
  /** The number of events up to the cursor since the history began, which reveals a gap. */
  position: number;
  dropped: number;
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
  readonly #owner: string;

  constructor(store: HistoryCommands, namespace: string, url: string) {
    this.id = sha1(url).slice(0, 8);
    this.#store = store;
    this.#owner = entropyOf(store).uuid();
    this.#keys = historyKeys(namespace);
    this.#field = `webhook:${this.id}`;
    this.#leaseKey = `${this.#keys.events}:lease:${this.id}`;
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
      const [text, trimmed] = (await store.command('hmget', state, this.#field, 'trimmed')) as (
        | string
        | null
      )[];
      if (!text) return null;
      const progress = JSON.parse(text) as WebhookProgress;
      const entries = await readAfter(store, events, progress.cursor, count);
      // A trim between the reads would falsify the position of the entries.
      if (entries.length > 0 && (await store.command('hget', state, 'trimmed')) !== trimmed)
        continue;
      const first = progress.retries.length > 0 ? await readFirst(store, events) : null;
      const retries = progress.retries.filter(
        ({ id }) => first !== null && compareIds(id, first.id) >= 0,
      );
      const missed = Math.max(0, Number(trimmed) - progress.position);
      progress.position += missed;
      const lost = missed + progress.retries.length - retries.length;
      progress.dropped += lost;
      progress.retries = retries;
      return { version: sha1(text), progress, entries, hasLosses: lost > 0 };
    }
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
  async lease(version: string, leaseMs: number): Promise<boolean> {
    const args = [this.#field, version, this.#owner, Math.ceil(leaseMs)];
    return (await this.#store.script(leaseWebhook, [this.#keys.state, this.#leaseKey], args)) === 1;
  }

  /** Also releases the lease. */
  async save(version: string, progress: WebhookProgress): Promise<void> {
    const args = [this.#field, version, this.#owner, JSON.stringify(progress)];
    await this.#store.script(saveWebhook, [this.#keys.state, this.#leaseKey], args);
  }
}

function sha1(text: string): string {
  return createHash('sha1').update(text).digest('hex');
}
