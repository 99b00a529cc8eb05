// Job queue metrics (src/client/jobs) under RivetQ's names. They are read from the replicated data,
// so every member reports the same values.

import type { Server } from '../server/server.js';
import type { MetricRow } from './metric-row.js';

const KEY_PREFIX = 'helios:jobs:';
/** Bounds label cardinality, because any client with write access can create queues. */
const QUEUES_MAX = 1000;

const JOB_COUNTERS = [
  ['rivetq_jobs_enqueued_total', 'enqueued', 'Jobs added'],
  ['rivetq_jobs_leased_total', 'leased', 'Jobs leased to workers'],
  ['rivetq_jobs_acked_total', 'acked', 'Jobs done'],
  ['rivetq_jobs_nacked_total', 'nacked', 'Attempts that failed'],
  ['rivetq_rate_limit_rejections_total', 'refused', 'Jobs rejected by the queue rate limit'],
] as const;

const STATE_GAUGES = [
  ['rivetq_jobs_ready', 'ready', 'Jobs that can be leased'],
  ['rivetq_jobs_inflight', 'leased', 'Leased jobs'],
  ['rivetq_jobs_dlq', 'dead', 'Jobs in the dead-letter queue'],
] as const;

export const QUEUE_ROWS: readonly MetricRow[] = [
  ...JOB_COUNTERS.map(([name, field, help]): MetricRow => {
    const read = (server: Server, queue: string): number => {
      const counts = peekJobKey(server, `{${queue}}:counts`);
      const isHash = typeof counts === 'object' && counts.type === 'hash';
      return isHash ? Number(counts.get(field) ?? 0) : 0;
    };
    return perQueueMetric({ name, help, kind: 'counter' }, read);
  }),
  ...STATE_GAUGES.map(([name, place, help]): MetricRow => {
    const read = (server: Server, queue: string): number => {
      const jobs = peekJobKey(server, `{${queue}}:${place}`);
      return typeof jobs === 'object' && jobs.type === 'zset' ? jobs.size : 0;
    };
    return perQueueMetric({ name, help, kind: 'gauge' }, read);
  }),
];

function perQueueMetric(
  row: Pick<MetricRow, 'name' | 'help' | 'kind'>,
  read: (server: Server, queue: string) => number,
): MetricRow {
  return {
    ...row,
    read: ({ server }, emit) => {
      for (const queue of queuesOf(server)) emit(read(server, queue), { queue });
    },
  };
}

function* queuesOf(server: Server): Iterable<string> {
  const names = peekJobKey(server, 'queues');
  if (typeof names !== 'object' || names.type !== 'set') return;
  for (let at = 0; at < Math.min(names.size, QUEUES_MAX); at++) yield names.at(at);
}

function peekJobKey({ group: { machine } }: Server, name: string) {
  return machine.keyspace.databases[0]!.peek(KEY_PREFIX + name, machine.time);
}
