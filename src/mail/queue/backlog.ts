// What `doctor`, the metrics and the dashboard read about mail that does not leave.

import { JobQueue } from '../../client/jobs/queue.js';
import { type JobStore, type StoreCommands, storeTime } from '../../client/jobs/store.js';
import { MESSAGE_QUEUE } from '../queue-layout.js';
import { type MailBacklog, QueueCensus } from './census.js';
import {
  countsIn,
  type DestinationFigures,
  isRejecting,
  readAllFigures,
} from './destination-figures.js';

/** Counts the messages by their state as jobs. */
export function messageStats(
  store: JobStore,
  namespace: string,
): ReturnType<JobQueue['admin']['stats']> {
  return new JobQueue(store, MESSAGE_QUEUE, { prefix: namespace }).admin.stats();
}

export function readBacklog(store: StoreCommands, namespace: string): Promise<MailBacklog> {
  return new QueueCensus(store, namespace).read('backlog');
}

/** The destinations that reject all mail. The one with most failures comes first. */
export async function readRejecting(
  store: StoreCommands,
  namespace: string,
): Promise<[name: string, figures: DestinationFigures][]> {
  const [now, figures] = await Promise.all([storeTime(store), readAllFigures(store, namespace)]);
  return [...figures]
    .filter(([, one]) => isRejecting(one, now))
    .sort(([, a], [, b]) => countsIn(b, 'day', now).failed - countsIn(a, 'day', now).failed);
}
