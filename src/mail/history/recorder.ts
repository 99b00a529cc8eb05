// A mail node's part in the history: it encodes the events that queue steps write, appends the
// other events in batches, and keeps the history indexed and within its bounds. No failure here
// reaches the mail.

import { hash } from 'node:crypto';
import { reasonOf } from '../../base/errors.js';
import { isOutOfMemory, isStoreFull } from '../../base/protocol/error-replies.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { script } from '../../client/jobs/lua.js';
import { entropyOf, type JobStore, traitsOf } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { QueueLayout } from '../queue-layout.js';
import { encodeEvent, safeText } from './events.js';
import type { MailEvent, MailEventData } from './history-types.js';
import * as lua from './lua/texts.js';
import { type HistoryCommands, historyKeys } from './streams.js';
import { HistoryUpkeep, INDEX_STEP_EVENTS } from './upkeep.js';
import { HistoryView } from './view.js';

export interface HistorySettings {
  readonly historyEnabled: boolean;
  readonly historyMaxAgeMs: number;
  readonly historyMaxBytes: number;
}

export interface RecorderOptions {
  readonly store: HistoryCommands;
  /** For the calls that belong to a delivery's outcome, and outlast an outage. Default: `store` */
  readonly owed?: HistoryCommands;
  readonly namespace: string;
  readonly settings: () => HistorySettings;
  readonly clock: Clock;
  readonly log: Logger;
}

const append = script('history_append', lua.append);

export const REFUSALS_MAX = 1_000;
const UPKEEP_EVERY_MS = 60_000;
const FLUSH_DELAY_MS = 200;
/** Refusals beyond this many per flush are dropped, so that a flood costs the store little. */
const BUFFERED_REFUSALS_MAX = 200;

export class HistoryRecorder {
  readonly #options: RecorderOptions;
  readonly #upkeep: HistoryUpkeep;
  readonly #bufferedEvents: string[] = [];
  readonly #bufferedRefusals: string[] = [];
  readonly #bufferedReports: string[] = [];
  #flushTimer: Timer | null = null;
  #upkeepTimer: Timer | null = null;
  #runningUpkeep: Promise<void> | null = null;
  #runningShrink: Promise<void> | null = null;
  #eventsSinceUpkeep = 0;
  /** Events that this node could not append. Queue steps count theirs in the store. */
  #lostEvents = 0;
  /** Why the last upkeep failed; empty if it succeeded. */
  problem = '';

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#upkeep = new HistoryUpkeep(options.store, options.namespace);
  }

  get isEnabled(): boolean {
    return this.#options.settings().historyEnabled;
  }

  /** Upkeep also runs while recording is off, so that old events still expire. */
  start(): void {
    this.#upkeepTimer = this.#options.clock.every(UPKEEP_EVERY_MS, () => void this.maintain());
  }

  async stop(): Promise<void> {
    this.#upkeepTimer?.cancel();
    await this.flush();
  }

  /** Returns the journal entries for a queue step; none while recording is off. */
  encode(events: readonly MailEventData[]): string[] {
    if (!this.isEnabled) return [];
    this.#eventsSinceUpkeep += events.length;
    if (this.#eventsSinceUpkeep >= INDEX_STEP_EVENTS) void this.maintain();
    return events.map(encodeEvent);
  }

  /** Records events that belong to no queue step. A crash may lose them. */
  append(events: readonly MailEventData[]): void {
    if (!this.isEnabled) return;
    for (const event of events) {
      const bounded = event.type === 'refused' ? this.#bufferedRefusals : this.#bufferedReports;
      if (event.type !== 'refused' && event.type !== 'unmatched')
        this.#bufferedEvents.push(...this.encode([event]));
      else if (bounded.length >= BUFFERED_REFUSALS_MAX) this.#lostEvents += 1;
      else bounded.push(encodeEvent(event));
    }
    this.#flushTimer ??= this.#options.clock.after(FLUSH_DELAY_MS, () => void this.flush());
  }

  /** Writes events at once. Never rejects. */
  async write(events: readonly MailEventData[]): Promise<void> {
    await this.#appendTo(historyKeys(this.#options.namespace).events, 0, this.encode(events));
  }

  /** All events of a message, oldest first. */
  async eventsOf(queueId: string): Promise<MailEvent[]> {
    const { store, namespace } = this.#options;
    return (await HistoryView.open(store, historyKeys(namespace))).eventsOf(queueId);
  }

  /** Writes a late bounce or a complaint, unless a concurrent report has just recorded it. */
  async writeReported(event: MailEventData): Promise<void> {
    const { store, namespace } = this.#options;
    const { events } = historyKeys(namespace);
    const { queueId, to, feedbackType, reportId = to } = event;
    const subject = feedbackType === undefined ? [queueId, to] : [feedbackType, queueId, reportId];
    const digest = hash('sha1', subject.join(' '), 'hex');
    const args = [events, `${events}:late:${digest}`, 0, ...this.encode([event])];
    await this.withRoom(() => store.command('eval', append.lua, 2, ...args));
  }

  /**
   * Records the deliveries of one message whose lease was lost, if it was deleted during the
   * attempt, by a purge or after the lease had expired. After any other loss, the next attempt
   * records the result. Never rejects.
   */
  async correctDeleted(deliveries: readonly MailEventData[]): Promise<void> {
    const { store, owed = store, namespace } = this.#options;
    if (!this.isEnabled || deliveries.length === 0) return;
    try {
      const keys = historyKeys(namespace);
      const view = await HistoryView.open(owed, keys);
      const events = await view.eventsOf(deliveries[0]!.queueId);
      const deleted = new Set(events.filter(({ type }) => type === 'deleted').map(({ to }) => to));
      const corrections = deliveries.filter(({ to }) => deleted.has(safeText(to)));
      await this.#appendTo(keys.events, 0, this.encode(corrections), owed);
    } catch {
      this.#lostEvents += deliveries.length;
    }
  }

  /** Never rejects. */
  async flush(): Promise<void> {
    const { events, refusals, unmatched } = historyKeys(this.#options.namespace);
    this.#flushTimer?.cancel();
    this.#flushTimer = null;
    await Promise.all([
      this.#appendTo(events, 0, this.#bufferedEvents.splice(0)),
      this.#appendTo(refusals, REFUSALS_MAX, this.#bufferedRefusals.splice(0)),
      this.#appendTo(unmatched, REFUSALS_MAX, this.#bufferedReports.splice(0)),
    ]);
  }

  async #appendTo(
    key: string,
    lengthMax: number,
    entries: readonly string[],
    store = this.#options.store,
  ): Promise<void> {
    if (entries.length === 0) return;
    try {
      const marker = new QueueLayout(this.#options.namespace).messages.step(
        entropyOf(store).uuid(),
      );
      await store.command('eval', append.lua, 2, key, marker, lengthMax, ...entries);
    } catch {
      this.#lostEvents += entries.length;
    }
  }

  /** The number of events that the queue steps of all nodes, or this node, could not write. */
  async unrecorded(): Promise<number> {
    const { store, namespace } = this.#options;
    const counts = new QueueLayout(namespace).messages.named('counts');
    return Number(await store.command('hget', counts, 'unrecorded')) + this.#lostEvents;
  }

  bytes(): Promise<number> {
    return this.#upkeep.bytes();
  }

  /** Indexes and trims the history. Never rejects. */
  maintain(): Promise<void> {
    this.#runningUpkeep ??= this.#maintain().finally(() => {
      this.#runningUpkeep = null;
    });
    return this.#runningUpkeep;
  }

  async #maintain(): Promise<void> {
    const { settings, log } = this.#options;
    try {
      for (let hasMore = true; hasMore;) {
        const { historyMaxBytes, historyMaxAgeMs } = settings();
        this.#eventsSinceUpkeep = 0;
        hasMore = await this.#upkeep
          .index()
          .finally(() => this.#upkeep.trim(historyMaxBytes, historyMaxAgeMs));
      }
      this.problem = '';
    } catch (error) {
      if (!this.isEnabled) this.problem = '';
      if (!this.isEnabled || error instanceof StoreUnavailableError || isStoreFull(error)) return;
      const what = `cannot maintain the mail history: ${reasonOf(error)}`;
      if (what !== this.problem) log.warn('Needs attention', { what });
      this.problem = what;
    }
  }

  /** Runs a write. If the store is out of memory, trims the history and tries once more. */
  async withRoom<T>(write: () => Promise<T>): Promise<T> {
    try {
      return await write();
    } catch (error) {
      if (!isOutOfMemory(error)) throw error;
      this.#runningShrink ??= this.#shrinkWhileFull().finally(() => {
        this.#runningShrink = null;
      });
      await this.#runningShrink;
      return write();
    }
  }

  /** A view of `store` whose writes all run through withRoom(). */
  makingRoomIn(store: JobStore): JobStore {
    return {
      ...traitsOf(store),
      command: (...args) => this.withRoom(() => store.command(...args)),
      script: (...args) => this.withRoom(() => store.script(...args)),
      bytes: (key) => store.bytes(key),
      openWaiter: () => store.openWaiter(),
    };
  }

  async #shrinkWhileFull(): Promise<void> {
    const { store, namespace, log } = this.#options;
    const isFull = (): Promise<boolean> =>
      store
        .command('set', new QueueLayout(namespace).key('probe'), '', 'XX')
        .then(() => false, isOutOfMemory);
    let hasShrunk = false;
    while ((await isFull()) && (await this.#upkeep.shrink().catch(() => false))) hasShrunk = true;
    if (hasShrunk) log.warn('Trimmed the mail history because the store is out of memory');
  }
}
