// A node's part in the logins' own webhooks: it fills their outboxes from the history, and sends
// the outboxes that are due, each independently of the others. A step without work only reads.

import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { entropyOf } from '../../client/jobs/store.js';
import type { Timer } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import { decodeEvents } from './events.js';
import type { MailEvent } from './history-types.js';
import { LoginOutboxes, type OutboxLease, type OutboxResult } from './login-outboxes.js';
import { sendOutbox, untouched } from './login-round.js';
import { hasResendEvent, resendTarget } from './resend-event.js';
import { type HistoryCommands, historyKeys, readAfter, timeOf } from './streams.js';
import { HistoryView } from './view.js';
import { WebhookEndpoint, type WebhookEndpointOptions } from './webhook-endpoint.js';
import type { LoginWebhook } from './webhook-request.js';

/** A node's copy of the stored logins. */
export interface WebhookDirectory {
  /** When the oldest webhook was set; null if no login has one. */
  readonly webhooksSince: number | null;
  webhookOf(login: LoginScope): LoginWebhook | 'unreadable' | undefined;
  /** True once the copy has every change that was made before the call. */
  catchUp(): Promise<boolean>;
}

export interface LoginWebhookOptions extends WebhookEndpointOptions {
  readonly store: HistoryCommands;
  readonly namespace: string;
  /** Null without lists.secret. */
  readonly directory: () => WebhookDirectory | null;
  readonly settings: () => {
    readonly historyEnabled: boolean;
    readonly historyMaxBytes: number;
    readonly historySubjects: boolean;
  };
}

/** Prefix of the problems that a node reports here. `doctor` matches this text. */
export const LOGIN_WEBHOOKS_PROBLEM = "the logins' webhooks ";

const IDLE_POLL_MS = 1_000;
/** Events gather for this long, so that many logins share each call. */
const BUSY_POLL_MS = 250;
/** Short, because the events of a crashed node's logins wait for it. Each step renews it. */
const LEASE_MS = 2_500;
const STEP_EVENTS = 1_024;
const STOP_GRACE_MS = 1_000;

export class LoginWebhooks {
  readonly #options: LoginWebhookOptions;
  readonly #outboxes: LoginOutboxes;
  readonly #endpoints = new WeakMap<LoginWebhook, WebhookEndpoint>();
  readonly #rounds = new Map<LoginScope, { endpoint: WebhookEndpoint; done: Promise<void> }>();
  /** Not yet saved, oldest first. */
  readonly #results: OutboxResult[] = [];
  #owner: string | undefined;
  #timer: Timer | null = null;
  #running = Promise.resolve();
  #isStopped = false;
  /** Keeps the steps going after the last webhook is removed, until its outbox is gone too. */
  #mayHaveOutboxes = false;
  #storeError = '';

  constructor(options: LoginWebhookOptions) {
    this.#options = options;
    this.#outboxes = new LoginOutboxes(options.store, options.namespace);
  }

  /** What an operator should know about this node; empty if all is well. */
  get problem(): string {
    const { directory, settings } = this.#options;
    if ((directory()?.webhooksSince ?? null) === null) return '';
    if (!settings().historyEnabled) return `${LOGIN_WEBHOOKS_PROBLEM}need history.enabled`;
    return this.#storeError && `${LOGIN_WEBHOOKS_PROBLEM}cannot use the store: ${this.#storeError}`;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Aborts open requests. Their events are sent again. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const { endpoint } of this.#rounds.values()) endpoint.close();
    const saveResults = async (): Promise<void> => {
      await Promise.all([this.#running, ...this.#rounds.values().map(({ done }) => done)]);
      if (this.#results.length > 0) await this.#exchange(0).catch(() => {});
    };
    await settledWithin(this.#options.clock, saveResults(), STOP_GRACE_MS);
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#options;
    let delayMs = IDLE_POLL_MS;
    try {
      delayMs = await this.#step();
      this.#storeError = '';
    } catch (error) {
      const reason = error instanceof StoreUnavailableError ? this.#storeError : reasonOf(error);
      if (reason !== this.#storeError) log.warn("Failed to serve the logins' webhooks", { reason });
      this.#storeError = reason;
    }
    if (!this.#isStopped) this.#timer = clock.after(delayMs, () => this.start());
  }

  /** Returns the delay until the next step. */
  async #step(): Promise<number> {
    const directory = this.#options.directory();
    if (directory === null || (directory.webhooksSince === null && !this.#mayHaveOutboxes))
      return IDLE_POLL_MS;
    const read = await this.#fill(directory);
    const dueInMs = await this.#outboxes.dueInMs();
    this.#mayHaveOutboxes = directory.webhooksSince !== null || dueInMs !== null;
    const waitMs = dueInMs ?? IDLE_POLL_MS;
    let leases: OutboxLease[] = [];
    if (!this.#isStopped && (waitMs <= 0 || this.#results.length + this.#rounds.size > 0))
      leases = await this.#exchange(LEASE_MS);
    // An outdated copy could name the endpoint of an earlier customer with the same login.
    if (leases.length > 0 && (await directory.catchUp())) {
      for (const lease of leases) await this.#begin(lease, directory.webhookOf(lease.login));
    }
    if (read === STEP_EVENTS) return 0;
    if (read + leases.length + this.#results.length > 0) return BUSY_POLL_MS;
    return Math.min(Math.max(waitMs, BUSY_POLL_MS), IDLE_POLL_MS);
  }

  /** Copies the next events of the history to the outboxes. Returns how many it has passed. */
  async #fill(directory: WebhookDirectory): Promise<number> {
    const { store, namespace, settings } = this.#options;
    const since = directory.webhooksSince;
    if (since === null) return 0;
    const cursor = await this.#outboxes.cursor();
    const after = timeOf(cursor) >= since ? cursor : `${since - 1}-0`;
    const entries = await readAfter(store, historyKeys(namespace).events, after, STEP_EVENTS);
    if (entries.length === 0 || !(await directory.catchUp())) return 0;
    // The start has skipped the events of a webhook that this node has only now seen.
    if ((directory.webhooksSince ?? since) < since) return 0;
    const wanted = decodeEvents(entries).filter((event) => {
      const webhook = directory.webhookOf(loginScopeOf(event.user));
      if (webhook === undefined || !hasResendEvent(event)) return false;
      // A node with the right secret decides.
      return webhook === 'unreadable' || event.at >= webhook.since;
    });
    const events = settings().historySubjects ? await this.#withSubjects(wanted) : wanted;
    await this.#outboxes.fill(
      [cursor, entries.at(-1)!.id],
      events.map((event) => [loginScopeOf(event.user), event]),
      settings().historyMaxBytes,
    );
    return entries.length;
  }

  /** The history has the subject only in the events of the type `accepted`. */
  async #withSubjects(events: readonly MailEvent[]): Promise<readonly MailEvent[]> {
    const { store, namespace } = this.#options;
    const subjects = new Map<string, string | undefined>();
    const learn = (from: readonly MailEvent[]): void => {
      for (const { type, queueId, subject } of from)
        if (type === 'accepted') subjects.set(queueId, subject);
    };
    learn(events);
    const unknown = new Set(events.map(({ queueId }) => queueId)).difference(subjects);
    if (unknown.size > 0) {
      const view = await HistoryView.open(store, historyKeys(namespace));
      for (const earlier of (await view.eventsOfEach([...unknown])).values()) learn(earlier);
    }
    return events.map((event) => ({ ...event, subject: subjects.get(event.queueId) }));
  }

  async #exchange(leaseMs: number): Promise<OutboxLease[]> {
    this.#owner ??= entropyOf(this.#options.store).uuid();
    let eventCount = 0;
    const results = this.#results.filter(({ finished, dropped, retries }) => {
      const hasRoom = eventCount < 2 * STEP_EVENTS;
      eventCount += finished.length + dropped.length + retries.length;
      return hasRoom;
    });
    const unsaved = this.#results.slice(results.length).map(({ login }) => login);
    const running = [...this.#rounds.keys(), ...unsaved];
    const leases = await this.#outboxes.exchange(this.#owner, leaseMs, results, running);
    this.#results.splice(0, results.length);
    return leases;
  }

  async #begin(lease: OutboxLease, webhook: LoginWebhook | 'unreadable' | undefined) {
    const { login } = lease;
    if (this.#isStopped || this.#rounds.has(login)) return;
    if (webhook === undefined) return this.#outboxes.delete(login);
    if (webhook === 'unreadable') {
      // Another node may have the secret, and gets its turn after the pause.
      this.#results.push({ ...untouched(lease), pauseMs: IDLE_POLL_MS });
      return;
    }
    const endpoint =
      this.#endpoints.get(webhook) ??
      new WebhookEndpoint(`login ${login}`, resendTarget(webhook), this.#options);
    this.#endpoints.set(webhook, endpoint);
    const parts = { endpoint, since: webhook.since, clock: this.#options.clock };
    const done = sendOutbox(lease, parts).then((result) => {
      this.#rounds.delete(login);
      this.#results.push(result);
    });
    this.#rounds.set(login, { endpoint, done });
  }
}
