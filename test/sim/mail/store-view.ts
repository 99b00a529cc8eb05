// What the checks read from the store, with plain commands and without the mail programs' readers.

import { EPOCH } from '../runtime/loop.js';
import type { SimStore } from '../runtime/store.js';
import { NAMESPACE, RATE_PREFIX } from './settings.js';

export interface HistoryEvent {
  readonly id: string;
  readonly type: string;
  readonly queueId: string;
  readonly entryId?: string;
  readonly from: string;
  readonly to: string;
  readonly messageId?: string;
  readonly reply?: string;
  readonly attempt?: number;
  readonly sourceAddress?: string;
  readonly user?: string;
  readonly tags?: Readonly<Record<string, string>>;
  readonly cause?: string;
  readonly late?: true;
  readonly finalTo?: string;
  readonly feedbackType?: string;
  readonly reportId?: string;
}

const QUEUE = `${NAMESPACE}{q}:`;

export class StoreView {
  readonly #store: SimStore;
  readonly #events: HistoryEvent[] = [];

  constructor(store: SimStore) {
    this.#store = store;
  }

  /** All events that this view has seen. Call it before the store may trim the history. */
  history(): readonly HistoryEvent[] {
    const last = this.#events.at(-1)?.id;
    const entries = this.#store.call('xrange', `${QUEUE}history`, last ? `(${last}` : '-', '+');
    for (const [id, fields] of entries as [string, string[]][]) {
      this.#events.push({ ...JSON.parse(fields[1]!), id });
    }
    return this.#events;
  }

  /** True if the store still has the message's history from its acceptance on. */
  hasHistoryOf(queueId: string): boolean {
    const first = this.history().find((event) => event.queueId === queueId);
    if (first?.type !== 'accepted') return false;
    const stored = this.#store.call('xrange', `${QUEUE}history`, first.id, first.id) as unknown[];
    return stored.length > 0;
  }

  /** The queue entries that have not failed, including those on hold. */
  get queued(): number {
    const all = Number(this.#store.call('hlen', `${QUEUE}state`));
    return all - Number(this.#store.call('zcard', `${QUEUE}dead`));
  }

  /** True if events wait for the webhook of a login. */
  get hasOutboxes(): boolean {
    return this.#store.call('exists', `${QUEUE}history:outboxes:due`) === 1;
  }

  /** True if an entry is being delivered, or waits for nothing but a worker. */
  get hasActiveMail(): boolean {
    return this.queued > Number(this.#store.call('zcard', `${QUEUE}delayed`));
  }

  /** When the next retry is due, in ms since the start. */
  get nextDueAt(): number {
    const [, score] = this.#store.call('zrange', `${QUEUE}delayed`, 0, 0, 'withscores') as string[];
    return score === undefined ? Infinity : Number(score) - EPOCH;
  }

  /** The running total of kept mail, and the sum of its records and bodies. */
  keptBytes(): { readonly counted: number; readonly stored: number } {
    const texts = ['kept', 'kept-bodies'].flatMap(
      (key) => this.#store.call('hvals', QUEUE + key) as string[],
    );
    return {
      counted: Number(this.#store.call('hget', `${QUEUE}kept-bodies`, '')),
      stored: texts.reduce((sum, text) => sum + (JSON.parse(text).bytes ?? 0), 0),
    };
  }

  /** The value of a fixed-window limit of the whole cluster. */
  counter(limit: string): number {
    return Number(this.#store.call('get', `${RATE_PREFIX}${limit}:all:count`));
  }

  /** The size of a sliding window, or the number of open connections. */
  members(limit: string): number {
    return Number(this.#store.call('zcard', `${RATE_PREFIX}${limit}:all`));
  }

  /** Without their namespace. */
  keys(): { readonly name: string; readonly expires: boolean }[] {
    return (this.#store.call('keys', '*') as string[]).sort().map((key) => ({
      name: key.replace(NAMESPACE, ''),
      expires: Number(this.#store.call('pttl', key)) >= 0,
    }));
  }
}
