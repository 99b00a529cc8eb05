// Posts one event to a webhook, signed as the Standard Webhooks specification says.

import { createHmac } from 'node:crypto';
import { reasonOf } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import type { MailEvent, MailEventType } from './history-types.js';

export interface WebhookTarget {
  readonly url: string;
  /** The signing key in base64. */
  readonly key: string;
  readonly events: readonly MailEventType[];
}

const TIMEOUT_MS = 15_000;

/** Resolves with null after a 2xx response, and otherwise with the reason. Never rejects. */
export async function postEvent(
  { url, key }: WebhookTarget,
  event: MailEvent,
  clock: Clock,
  stopping: AbortSignal,
): Promise<string | null> {
  const id = `${event.queueId}_${event.id}`;
  const seconds = String(Math.floor(clock.now() / 1_000));
  const timestamp = new Date(event.at).toISOString();
  const body = JSON.stringify({ type: `mail.${event.type}`, timestamp, data: event });
  const hmac = createHmac('sha256', Buffer.from(key, 'base64')).update(`${id}.${seconds}.${body}`);
  const headers = {
    'content-type': 'application/json',
    'webhook-id': id,
    'webhook-timestamp': seconds,
    'webhook-signature': `v1,${hmac.digest('base64')}`,
  };
  // AbortSignal.any() would leak memory on the long-lived signal in Node.js 20.
  const controller = new AbortController();
  const abort = (): void => controller.abort(new Error('no response in time'));
  const timer = clock.after(TIMEOUT_MS, abort);
  stopping.addEventListener('abort', abort);
  try {
    stopping.throwIfAborted();
    const { signal } = controller;
    const response = await fetch(url, {
      method: 'POST',
      headers,
      body,
      redirect: 'manual',
      signal,
    });
    await response.body?.cancel().catch(() => {});
    return response.ok ? null : `HTTP status ${response.status}`;
  } catch (error) {
    return reasonOf((error as Error).cause ?? error);
  } finally {
    timer.cancel();
    stopping.removeEventListener('abort', abort);
  }
}
