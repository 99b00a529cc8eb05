// One round of requests to a login's webhook, under the lease of its outbox. A rejected event is
// retried on its own schedule, and an endpoint that fails as a whole is paused.

import type { Clock } from '../../platform/time/clock.js';
import { safeText } from './events.js';
import type { MailEvent } from './history-types.js';
import type { OutboxLease, OutboxResult } from './login-outboxes.js';
import type { WebhookEndpoint } from './webhook-endpoint.js';
import type { WebhookResult } from './webhook-request.js';
import {
  FAILURES_MAX,
  pauseAskedBy,
  REJECTED_AGE_MS_MAX,
  RETRY_MS_MAX,
  RETRY_MS_MIN,
  STEP_MS,
} from './webhook-round.js';

interface LoginRoundParts {
  readonly endpoint: WebhookEndpoint;
  /** When the webhook was set. Older events belong to an earlier webhook of this name. */
  readonly since: number;
  readonly clock: Clock;
}

const PAUSE_MS_MAX = 60_000;

/** The result of a round without requests. */
export function untouched({ login, failure }: OutboxLease): OutboxResult {
  return { login, finished: [], dropped: [], retries: [], failure, pauseMs: 0 };
}

/** Never rejects. */
export async function sendOutbox(
  lease: OutboxLease,
  { endpoint, since, clock }: LoginRoundParts,
): Promise<OutboxResult> {
  const result = untouched(lease);
  const left: MailEvent[] = [];
  for (const [event, text] of lease.texts) {
    if (event.at < since) result.finished.push(text);
    else left.push(event);
  }
  const deadline = clock.monotonic() + STEP_MS;
  let failures = 0;
  while (left.length > 0 && result.pauseMs === 0 && clock.monotonic() < deadline) {
    const batch = left.splice(0, endpoint.concurrency);
    const replies = await endpoint.send(batch);
    for (const [at, event] of batch.entries()) noteReply(result, lease, event, replies[at]!);
    if (endpoint.isClosed) break;
    const failed = replies.filter(({ is }) => is !== 'sent');
    const hasSent = failed.length < batch.length;
    const failingSince = (hasSent ? null : result.failure?.since) ?? lease.at;
    result.failure = failed[0] ? { since: failingSince, reason: safeText(failed[0].reason) } : null;
    failures = hasSent ? 0 : failures + failed.length;
    if (failures >= FAILURES_MAX || failed.some(({ is }) => is !== 'rejected'))
      result.pauseMs = pauseAskedBy(failed) || backoffMs(lease.at - failingSince, PAUSE_MS_MAX);
  }
  return result;
}

function noteReply(
  result: OutboxResult,
  lease: OutboxLease,
  event: MailEvent,
  { is }: WebhookResult,
): void {
  const text = lease.texts.get(event)!;
  const ageMs = lease.at - event.at;
  if (is === 'sent') result.finished.push(text);
  // The event may be the cause of a timeout, so it goes behind the others.
  else if (is !== 'rejected') result.retries.push({ text, delayMs: 0 });
  else if (ageMs > REJECTED_AGE_MS_MAX) result.dropped.push(text);
  else result.retries.push({ text, delayMs: backoffMs(ageMs, RETRY_MS_MAX) });
}

/** To wait as long as the failure has lasted is exponential backoff without a stored delay. */
function backoffMs(failingMs: number, maxMs: number): number {
  return Math.min(Math.max(failingMs, RETRY_MS_MIN), maxMs);
}
