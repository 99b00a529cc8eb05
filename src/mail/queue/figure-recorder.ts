// Counts a node's outcomes by destination and by login, and adds them to the shared records
// periodically (destination-figures.ts, login-counts.ts), so that a delivery costs no further
// write. The history cannot supply these figures: it may be off, and omits repeated deferrals.

import { script } from '../../client/jobs/lua.js';
import { entropyOf, type JobStore, storeTime } from '../../client/jobs/store.js';
import { domainOf } from '../address/domains.js';
import { safeText } from '../history/events.js';
import { QueueLayout } from '../queue-layout.js';
import {
  DESTINATIONS_MAX,
  DOMAINS_MAX,
  expiryOf,
  type FigureChange,
  parseFigures,
  RETENTION_MS_MAX,
  versionOf,
  withChange,
} from './destination-figures.js';
import { LoginCounter } from './login-counts.js';
import * as lua from './lua/texts.js';
import { DEFERRED_MAILBOXES, mergeRuns, REJECTED_MESSAGES, runOf } from './refusal-runs.js';

const saveFigures = script('figures_save', lua.saveFigures);

export const SAVE_FIGURES_EVERY_MS = 10_000;
const RECORDS_PER_CALL = 100;
const ROUNDS_MAX = 10;
const REPLY_LENGTH_MAX = 300;
const DOMAIN_LENGTH_MAX = 64;

/** The replies of one destination to one transaction. */
export interface DestinationReplies {
  readonly destination: string;
  /** The configured host; null for MX hosts. */
  readonly host: string | null;
  readonly isBounce: boolean;
  readonly accepted: readonly string[];
  readonly refused: readonly { readonly to: string; readonly reason: string }[];
  /** How many of the refusals are temporary. */
  readonly deferred: number;
  /** The recipients that were deferred at the message's first attempt. */
  readonly newlyDeferred: readonly string[];
  /** Identifies a rejection that does not blame the recipient. Equal ones count once. */
  readonly rejection: string | null;
}

export class FigureRecorder {
  readonly logins: LoginCounter;
  readonly #store: JobStore;
  readonly #keys: readonly [records: string, expiry: string];
  #current = new Map<string, FigureChange>();
  /** The changes that are being saved, or whose save has failed. */
  #taken = new Map<string, FigureChange>();
  /** Marks the records that have the taken changes, so that a repeated call adds nothing. */
  #version = '';
  #runningSave: Promise<void> | null = null;

  constructor(store: JobStore, namespace: string) {
    const layout = new QueueLayout(namespace);
    this.logins = new LoginCounter(store, namespace);
    this.#store = store;
    this.#keys = [layout.key('figures'), layout.key('figure-expiry')];
  }

  noteReplies(replies: DestinationReplies, now: number): void {
    const { destination, host, accepted, refused, newlyDeferred, rejection } = replies;
    const change = this.#changeOf(destination, now);
    const refusal = refused.at(-1);
    change.counts.delivered += accepted.length;
    change.counts.deferred += replies.deferred;
    if (accepted.length > 0) {
      change.deliveredAt = change.at;
      if (!replies.isBounce) change.ordinaryAt = change.at;
      if (change.domains.size < DOMAINS_MAX) change.domains.add(shortDomainOf(accepted[0]!));
    }
    if (refusal !== undefined) {
      const reply = safeText(refusal.reason.slice(0, REPLY_LENGTH_MAX));
      change.refusal = { at: change.at, domain: shortDomainOf(refusal.to), reply };
    }
    if (newlyDeferred.length > 0) {
      const run = runOf(newlyDeferred.slice(0, DEFERRED_MAILBOXES), change.at);
      change.deferrals = mergeRuns(change.deferrals, run, DEFERRED_MAILBOXES);
    }
    if (rejection !== null) {
      const run = runOf([rejection], change.at);
      change.rejections = mergeRuns(change.rejections, run, REJECTED_MESSAGES);
    }
    if (host === null || host === destination) return;
    const { deliveredAt = 0, refusedAt = 0 } = change.hosts.get(host) ?? {};
    change.hosts.set(host, {
      deliveredAt: accepted.length > 0 ? change.at : deliveredAt,
      refusedAt: replies.deferred > 0 ? change.at : refusedAt,
    });
  }

  /** Counts one recipient. */
  note(outcome: 'failed' | 'complaints', destination: string, now: number): void {
    this.#changeOf(destination, now).counts[outcome] += 1;
  }

  /** Never rejects. What a store that is unavailable or full does not take waits for the next call. */
  save(): Promise<void> {
    this.#runningSave ??= Promise.allSettled([this.#saveAll(), this.logins.save()]).then(() => {
      this.#runningSave = null;
    });
    return this.#runningSave;
  }

  #changeOf(destination: string, now: number): FigureChange {
    let change = this.#current.get(destination);
    if (change === undefined) {
      change = {
        counts: { delivered: 0, deferred: 0, failed: 0, complaints: 0 },
        at: 0,
        deliveredAt: 0,
        ordinaryAt: 0,
        domains: new Set(),
        deferrals: [],
        rejections: [],
        hosts: new Map(),
      };
      if (this.#current.size < DESTINATIONS_MAX) this.#current.set(destination, change);
    }
    change.at = Math.floor(now);
    return change;
  }

  async #saveAll(): Promise<void> {
    await this.#saveTaken();
    if (this.#taken.size > 0 || this.#current.size === 0) return;
    this.#version = entropyOf(this.#store).uuid().slice(0, 8);
    this.#taken = this.#current;
    this.#current = new Map();
    await this.#saveTaken();
  }

  /** Repeats a record that another node has changed. One of the nodes wins each such race. */
  async #saveTaken(): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX && this.#taken.size > 0; round += 1) {
      for (const changes = [...this.#taken]; changes.length > 0;) {
        const batch = changes.splice(0, RECORDS_PER_CALL);
        const conflicts = await this.#saveBatch(batch);
        for (const [name] of batch) if (!conflicts.includes(name)) this.#taken.delete(name);
      }
    }
  }

  async #saveBatch(batch: readonly [string, FigureChange][]): Promise<string[]> {
    const store = this.#store;
    const [now, records] = await Promise.all([
      storeTime(store).then(Math.floor),
      store.command('hmget', this.#keys[0], ...batch.map(([name]) => name)),
    ]);
    const rows = batch.flatMap(([name, change], at) => {
      const record = (records as (string | null)[])[at] ?? null;
      if (versionOf(record) === this.#version) return [];
      const figures = withChange(parseFigures(record), change, now);
      return [name, versionOf(record), expiryOf(figures, now), JSON.stringify(figures)];
    });
    const args = [now, DESTINATIONS_MAX, RETENTION_MS_MAX, this.#version, ...rows];
    return (await store.script(saveFigures, this.#keys, args)) as string[];
  }
}

function shortDomainOf(address: string): string {
  return safeText(domainOf(address).slice(0, DOMAIN_LENGTH_MAX));
}
