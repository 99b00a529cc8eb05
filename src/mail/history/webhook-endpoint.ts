// Sends batches of events to a webhook, and adapts their size to what the endpoint can handle. An
// endpoint with few workers queues requests, so the duration of a batch warns of timeouts.

import { setMaxListeners } from 'node:events';
import type { Logger } from '../../observe/logger.js';
import type { httpRequest } from '../../platform/http/http-client.js';
import type { Clock } from '../../platform/time/clock.js';
import type { MailEvent } from './history-types.js';
import {
  postEvent,
  REQUEST_TIMEOUT_MS,
  type WebhookResult,
  type WebhookTarget,
  wantsEvent,
} from './webhook-request.js';

export interface WebhookEndpointOptions {
  readonly clock: Clock;
  /** Default: the system's HTTP client */
  readonly httpRequest?: typeof httpRequest;
  readonly log: Logger;
  readonly onRequest: (webhook: string, result: 'sent' | 'failed') => void;
  /** Gets the events of each batch that the endpoint has accepted. Must not reject. */
  readonly onAcknowledged?: (events: readonly MailEvent[]) => Promise<void>;
}

const CONCURRENCY_MAX = 32;
/** A batch of twice the size would still finish well before the timeout. */
const FAST_BATCH_MS = REQUEST_TIMEOUT_MS / 3;
const SLOW_BATCH_MS = 2 * FAST_BATCH_MS;
/** After an overload, the concurrency grows by one per this many successful batches. */
const BATCHES_PER_STEP = 50;

export class WebhookEndpoint {
  readonly #name: string;
  readonly #target: WebhookTarget;
  readonly #options: WebhookEndpointOptions;
  readonly #stopping = new AbortController();
  #window = 1;
  /** The window doubles up to this size, like TCP's slow start. */
  #threshold = CONCURRENCY_MAX;
  /** Empty if the last batch succeeded. */
  lastFailure = '';

  constructor(name: string, target: WebhookTarget, options: WebhookEndpointOptions) {
    this.#name = name;
    this.#target = target;
    this.#options = options;
    // The requests of the previous batch may still be closing.
    setMaxListeners(4 * CONCURRENCY_MAX, this.#stopping.signal);
  }

  /** The size of the next batch. */
  get concurrency(): number {
    return Math.floor(this.#window);
  }

  get isClosed(): boolean {
    return this.#stopping.signal.aborted;
  }

  wants(event: MailEvent): boolean {
    return wantsEvent(this.#target, event);
  }

  /** Aborts open requests. */
  close(): void {
    this.#stopping.abort();
  }

  /** Never rejects. */
  async send(events: readonly MailEvent[]): Promise<WebhookResult[]> {
    if (events.length === 0) return [];
    const { clock, log, onRequest, httpRequest } = this.#options;
    const startedAt = clock.monotonic();
    const results = await Promise.all(
      events.map((event) =>
        postEvent(this.#target, event, clock, this.#stopping.signal, httpRequest),
      ),
    );
    this.#adapt(results, clock.monotonic() - startedAt);
    for (const { is } of results) onRequest(this.#name, is === 'sent' ? 'sent' : 'failed');
    const failure = results.find(({ is }) => is !== 'sent');
    if (failure !== undefined) this.logFailure(failure.reason);
    else if (this.lastFailure !== '') {
      this.lastFailure = '';
      log.info('Webhook recovered', { webhook: this.#name });
    }
    await this.#options.onAcknowledged?.(events.filter((_, at) => results[at]!.is === 'sent'));
    return results;
  }

  logFailure(reason: string): void {
    if (reason === this.lastFailure || this.isClosed) return;
    this.lastFailure = reason;
    this.#options.log.warn('Webhook failed; retrying', { webhook: this.#name, reason });
  }

  #adapt(results: readonly WebhookResult[], ms: number): void {
    const sent = results.filter(({ is }) => is === 'sent').length;
    const isOverloaded = ms > SLOW_BATCH_MS || results.some(({ is }) => is === 'unavailable');
    if (sent === 0) {
      this.#window = 1;
    } else if (isOverloaded) {
      this.#threshold = Math.max(1, Math.min(sent, this.#window / 2));
      this.#window = this.#threshold;
    } else if (sent < results.length) {
      // Some endpoints report overload with the status 500.
      this.#window = Math.max(1, this.#window - (results.length - sent));
    } else if (sent >= this.concurrency && ms < FAST_BATCH_MS) {
      this.#threshold = Math.min(CONCURRENCY_MAX, this.#threshold + 1 / BATCHES_PER_STEP);
      this.#window = Math.min(this.#threshold, 2 * this.#window);
    }
  }
}
