// Measures how long mail has been waiting, for `doctor` and the metrics. The cost does not grow
// with the queue, because a long queue is only sampled.

import { JobQueue } from '../../client/jobs/queue.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { MESSAGE_QUEUE } from '../queue-layout.js';
import {
  countsIn,
  type DestinationFigures,
  isRejecting,
  readAllFigures,
  readFigures,
} from './destination-figures.js';
import { LastDeliveries } from './last-deliveries.js';
import { estimateOf, oldestOf, QueueSample, type SampledMessage } from './queue-sample.js';
import { byDestination, OLD_MS, stalledCount, stalledMail } from './stalled-mail.js';

type Commands = Pick<JobStore, 'command'>;

export interface MessageTally {
  readonly count: number;
  /** True if only a sample was read. */
  readonly isEstimate: boolean;
  readonly oldest: Pick<SampledMessage, 'id' | 'ageMs' | 'reason'> | null;
}

export interface MailBacklog {
  readonly waiting: MessageTally;
  /** Has waited for over an hour. */
  readonly old: MessageTally;
  /** See stalled-mail.ts. Its oldest message is that of the first destination below. */
  readonly stalled: MessageTally;
  /** The destination with most stalled mail comes first. */
  readonly stalledDestinations: readonly string[];
}

/** Deferred typos pile up for days, and must not hide a provider's mail. */
const DEFERRED_SAMPLE_SIZE = 2_500;
const SAMPLE_SIZE = 250;

/** Counts the messages by their state as jobs. */
export function messageStats(
  store: JobStore,
  namespace: string,
): ReturnType<JobQueue['admin']['stats']> {
  return new JobQueue(store, MESSAGE_QUEUE, { prefix: namespace }).admin.stats();
}

export async function readBacklog(store: Commands, namespace: string): Promise<MailBacklog> {
  const now = await storeTime(store);
  const sample = new QueueSample(store, namespace, now);
  const waiting = await sample.waiting(DEFERRED_SAMPLE_SIZE, SAMPLE_SIZE);
  const old = waiting.filter(({ ageMs }) => ageMs >= OLD_MS);
  const destinations = byDestination(old);
  const [figures, lastDeliveries] = await Promise.all([
    readFigures(store, namespace, [...destinations.keys()]),
    old.length === 0 ? new Map() : new LastDeliveries(store, namespace).read(),
  ]);
  const worstFirst = [...stalledMail(destinations, { now, figures, lastDeliveries })].sort(
    ([, a], [, b]) => estimateOf(b) - estimateOf(a),
  );
  const stalled = worstFirst.flatMap(([, messages]) => messages);
  return {
    waiting: tallyOf(waiting),
    old: tallyOf(old),
    stalled: {
      ...tallyOf(stalled),
      count: stalledCount(stalled),
      oldest: oldestOf(worstFirst[0]?.[1] ?? []),
    },
    stalledDestinations: worstFirst.map(([name]) => name),
  };
}

/** The mail that was accepted after the last delivery and has failed, if that began an hour ago. */
export async function readFailureRun(store: Commands, namespace: string): Promise<MessageTally> {
  const [now, deliveries] = await Promise.all([
    storeTime(store),
    new LastDeliveries(store, namespace).read(),
  ]);
  const idleMs = now - Math.max(...deliveries.values());
  if (deliveries.size === 0 || idleMs < OLD_MS) return tallyOf([]);
  const sample = new QueueSample(store, namespace, now);
  const failed = await sample.failedSince(now - idleMs, SAMPLE_SIZE);
  const run = failed.filter(({ ageMs }) => ageMs < idleMs);
  return tallyOf(run.some(({ ageMs }) => ageMs >= OLD_MS) ? run : []);
}

/** The destinations that reject all mail. The one with most failures comes first. */
export async function readRejecting(
  store: Commands,
  namespace: string,
): Promise<[name: string, figures: DestinationFigures][]> {
  const [now, figures] = await Promise.all([storeTime(store), readAllFigures(store, namespace)]);
  return [...figures]
    .filter(([, one]) => isRejecting(one, now))
    .sort(([, a], [, b]) => countsIn(b, 'day', now).failed - countsIn(a, 'day', now).failed);
}

function tallyOf(messages: readonly SampledMessage[]): MessageTally {
  return {
    count: estimateOf(messages),
    isEstimate: messages.some(({ weight }) => weight > 1),
    oldest: oldestOf(messages),
  };
}
