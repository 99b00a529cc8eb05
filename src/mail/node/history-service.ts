// Runs a node's history recorder and webhook senders.

import { type LoginWebhookOptions, LoginWebhooks } from '../history/login-webhooks.js';
import { HistoryRecorder } from '../history/recorder.js';
import type { HistoryCommands } from '../history/streams.js';
import { webhookLookup } from '../history/webhook-lookup.js';
import { type WebhookOptions, WebhookSender } from '../history/webhook-sender.js';
import type { MailPlatform } from '../platform/mail-platform.js';
import type { MailConfig } from '../settings/settings.js';
import { addHistoryMetrics } from '../telemetry/history-metrics.js';
import type { SmtpMetrics } from '../telemetry/metrics.js';

interface HistoryServiceParts
  extends Pick<WebhookOptions, 'store' | 'clock' | 'log' | 'random' | 'onAcknowledged'> {
  readonly httpRequest: MailPlatform['httpRequest'];
  readonly dns: MailPlatform['dns'];
  readonly directory: LoginWebhookOptions['directory'];
  readonly owed: HistoryCommands;
  readonly config: () => MailConfig;
  readonly metrics: SmtpMetrics;
}

export class HistoryService {
  readonly recorder: HistoryRecorder;
  readonly #parts: HistoryServiceParts;
  readonly #loginWebhooks: LoginWebhooks;
  #senders: readonly WebhookSender[] = [];
  #isRunning = false;

  constructor(parts: HistoryServiceParts) {
    const { store, owed, clock, log, config, metrics } = parts;
    const { namespace } = config();
    this.#parts = parts;
    this.recorder = new HistoryRecorder({ store, owed, namespace, settings: config, clock, log });
    const lookup = webhookLookup(parts.dns);
    this.#loginWebhooks = new LoginWebhooks({
      ...parts,
      httpRequest: (url, call) => parts.httpRequest(url, { ...call, lookup }),
      namespace,
      settings: config,
      // A label for each login would make too many time series.
      onRequest: (_, result) => metrics.webhookRequests.inc({ webhook: 'logins', result }),
      onAcknowledged: async (events) =>
        parts.onAcknowledged?.(events.map((one) => ({ ...one, bounceId: one.loginBounceId }))),
    });
    addHistoryMetrics(metrics.registry, this.recorder, () => this.#senders);
  }

  /** May contain empty texts. */
  get problems(): string[] {
    return [this.recorder, this.#loginWebhooks, ...this.#senders].map(({ problem }) => problem);
  }

  start(): void {
    this.#isRunning = true;
    this.recorder.start();
    this.#loginWebhooks.start();
    this.reload();
  }

  /** Applies the current bounds and webhooks. */
  reload(): void {
    if (!this.#isRunning) return;
    const { config, metrics } = this.#parts;
    const { namespace, leaseMs, historyMaxBytes, webhooks } = config();
    const onRequest = (webhook: string, result: string): void =>
      metrics.webhookRequests.inc({ webhook, result });
    const options = { ...this.#parts, namespace, leaseMs, historyMaxBytes, onRequest };
    for (const sender of this.#senders) void sender.stop();
    this.#senders = webhooks.map((target) => new WebhookSender(target, options));
    for (const sender of this.#senders) sender.start();
    void this.recorder.maintain();
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(
      [this.recorder, this.#loginWebhooks, ...this.#senders].map((part) => part.stop()),
    );
  }
}
