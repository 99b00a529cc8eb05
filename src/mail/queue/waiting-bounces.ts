// Cancels a bounce once webhooks have acknowledged all the failures in it. Such a bounce is an
// ordinary job with a delay, so any fault here only lets it go out.

import { reasonOf } from '../../base/errors.js';
import { JOURNAL } from '../../client/jobs/journal.js';
import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import type { MailEvent } from '../history/history-types.js';
import type { HistoryRecorder } from '../history/recorder.js';
import { QueueLayout } from '../queue-layout.js';
import { baseEvent } from './entry-events.js';
import * as lua from './lua/texts.js';
import { type MailPayload, type MailQueue, WEBHOOK_WAIT_MS } from './queue.js';

interface WaitingBounceParts {
  readonly queue: MailQueue;
  readonly history: HistoryRecorder;
  readonly store: JobStore;
  readonly namespace: string;
  readonly nodeId: string;
  readonly log: Logger;
}

const acknowledge = script('bounce_acknowledge', lua.acknowledge);

/** Takes events that a webhook has acknowledged. Safe to repeat, and never rejects. */
export async function cancelBounces(
  parts: WaitingBounceParts,
  events: readonly MailEvent[],
): Promise<void> {
  const ids = new Set(events.flatMap(({ bounceId }) => bounceId ?? []));
  const cancelOne = (id: string): Promise<void> => {
    const failures = events.filter(({ bounceId }) => bounceId === id);
    return cancel(parts, id, failures).catch((error: unknown) =>
      parts.log.warn('Failed to cancel a bounce', { id, reason: reasonOf(error) }),
    );
  };
  await Promise.all([...ids].map(cancelOne));
}

async function cancel(
  { queue, history, store, namespace, nodeId }: WaitingBounceParts,
  id: string,
  failures: readonly MailEvent[],
): Promise<void> {
  const job = await queue.jobs.admin.get(id);
  const facts = (job?.payload as MailPayload | null | undefined)?.facts;
  const original = facts?.bounceOf ?? failures[0]!.entryId ?? failures[0]!.queueId;
  const awaitedEvents = facts?.awaitedEvents ?? (await awaitedByCopy(queue, original, id));
  if (awaitedEvents === undefined) return;
  if (awaitedEvents > 1) {
    const key = new QueueLayout(namespace).key(`acknowledged:${id}`);
    const args = [WEBHOOK_WAIT_MS, ...failures.map(({ to }) => to)];
    const count = await store.script(acknowledge, [key], args);
    if (Number(count) < awaitedEvents) return;
  }
  // The job goes last, because a repeat after a crash needs it.
  await queue.kept.release(original, id);
  if (job === null || facts === undefined) return;
  if (job.place === 'leased' || job.place === 'dead') return;
  const discarded = facts.envelope.to.map((to) => ({
    ...baseEvent('discarded', id, facts, to),
    node: nodeId,
    reply: 'a webhook has acknowledged the failure',
  }));
  await queue.jobs.admin[JOURNAL]('remove', [{ id, [JOURNAL]: history.encode(discarded) }]);
}

/** A message stays kept after its bounce has gone to a return address without a mailbox. */
async function awaitedByCopy(
  queue: MailQueue,
  original: string,
  bounceId: string,
): Promise<number | undefined> {
  const [copy] = await queue.kept.copiesOf([original]);
  return copy?.batches.find(({ bounce }) => bounce === bounceId)?.awaitedEvents;
}
