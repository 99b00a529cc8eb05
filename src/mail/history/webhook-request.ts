// Posts one event to a webhook, signed as the Standard Webhooks specification says.

import { createHmac } from 'node:crypto';
import { reasonOf } from '../../base/errors.js';
import { httpRequest } from '../../platform/http/http-client.js';
import type { Clock } from '../../platform/time/clock.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import type { MailEvent, MailEventType } from './history-types.js';

export interface WebhookFilter {
  readonly events: readonly MailEventType[];
  /** Default: all. */
  readonly logins?: readonly LoginScope[] | undefined;
}

export interface WebhookFormat {
  /** Begins the names of the three header fields of the signature. */
  readonly headerPrefix: string;
  readonly bodyOf: (event: MailEvent) => object;
}

export interface WebhookTarget extends WebhookFilter {
  readonly url: string;
  /** The signing key in base64. */
  readonly key: string;
  /** Default: the history's own format */
  readonly format?: WebhookFormat;
}

/** A login's own webhook, as its record holds it. */
export interface LoginWebhook {
  readonly url: string;
  /** The signing key in base64. */
  readonly key: string;
  /** It gets the events from this time on, in Unix ms on the store's clock. */
  readonly since: number;
}

export interface WebhookResult {
  /** `rejected` may concern only this event. `unavailable` and `gone` concern the endpoint. */
  readonly is: 'sent' | 'rejected' | 'unavailable' | 'gone';
  readonly reason: string;
  /** 0 without a Retry-After header. */
  readonly retryAfterMs: number;
}

export const REQUEST_TIMEOUT_MS = 15_000;
const UNAVAILABLE_STATUSES = [408, 429, 502, 503, 504];
const GONE = 410;
export const WEBHOOK_URL = 'an http or https URL without a login';

const HISTORY_FORMAT: WebhookFormat = {
  headerPrefix: 'webhook',
  bodyOf: (data) => ({
    type: `mail.${data.type}`,
    timestamp: new Date(data.at).toISOString(),
    data,
  }),
};

/** Null unless the text is a WEBHOOK_URL. */
export function parseWebhookUrl(text: string): string | null {
  const url = URL.parse(text);
  const isValid =
    url !== null && /^https?:$/.test(url.protocol) && url.username + url.password === '';
  return isValid ? url.href : null;
}

export function wantsEvent(
  { events, logins }: WebhookFilter,
  { type, user }: Pick<MailEvent, 'type' | 'user'>,
): boolean {
  return events.includes(type) && (logins?.includes(loginScopeOf(user)) ?? true);
}

export function reportsFailuresOf(webhooks: readonly WebhookFilter[], user: string): boolean {
  return webhooks.some(
    (one) =>
      wantsEvent(one, { type: 'bounced', user }) && wantsEvent(one, { type: 'expired', user }),
  );
}

/** Never rejects. */
export async function postEvent(
  { url, key, format = HISTORY_FORMAT }: WebhookTarget,
  event: MailEvent,
  clock: Clock,
  stopping: AbortSignal = new AbortController().signal,
  request = httpRequest,
): Promise<WebhookResult> {
  const id = `${event.queueId}_${event.id}`;
  const seconds = String(Math.floor(clock.now() / 1_000));
  const body = JSON.stringify(format.bodyOf(event));
  const hmac = createHmac('sha256', Buffer.from(key, 'base64')).update(`${id}.${seconds}.${body}`);
  const headers = {
    'content-type': 'application/json',
    'user-agent': 'Helios',
    [`${format.headerPrefix}-id`]: id,
    [`${format.headerPrefix}-timestamp`]: seconds,
    [`${format.headerPrefix}-signature`]: `v1,${hmac.digest('base64')}`,
  };
  try {
    const reply = await request(new URL(url), {
      method: 'POST',
      headers,
      body,
      timeoutMs: REQUEST_TIMEOUT_MS,
      keepAlive: true,
      ignoresBody: true,
      signal: stopping,
    });
    return resultOf(reply.status, parseRetryAfter(reply.headers['retry-after'] ?? '', clock.now()));
  } catch (error) {
    return { is: 'unavailable', reason: reasonOf(error), retryAfterMs: 0 };
  }
}

function resultOf(status: number, retryAfterMs: number): WebhookResult {
  if (status >= 200 && status < 300) return { is: 'sent', reason: '', retryAfterMs: 0 };
  const reason = `HTTP status ${status}`;
  if (status === GONE) return { is: 'gone', reason, retryAfterMs };
  const isUnavailable = retryAfterMs > 0 || UNAVAILABLE_STATUSES.includes(status);
  return { is: isUnavailable ? 'unavailable' : 'rejected', reason, retryAfterMs };
}

/** The header holds seconds or a date. */
function parseRetryAfter(text: string, now: number): number {
  const ms = /^\d+(?:\.\d+)?$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - now;
  return Number.isNaN(ms) ? 0 : Math.max(ms, 0);
}
