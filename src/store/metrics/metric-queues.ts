// Metrics of the job queues (src/client/jobs), under the names that RivetQ gives them. They are
// read from the data of this node, which is that of all members.

import type { Server } from '../server/server.js';
import type { MetricRow } from './metric-row.js';

const PREFIX = 'helios:jobs:';
/** Whoever may write can make queues; only so many have metrics. */
const QUEUES_MAX = 1000;

const TOTALS = [
  ['rivetq_jobs_enqueued_total', 'enqueued', 'Jobs added'],
  ['rivetq_jobs_leased_total', 'leased', 'Jobs given to workers'],
  ['rivetq_jobs_acked_total', 'acked', 'Jobs done'],
  ['rivetq_jobs_nacked_total', 'nacked', 'Attempts that failed'],
  ['rivetq_rate_limit_rejections_total', 'refused', 'Jobs refused by the limit of the queue'],
] as const;

const PLACES = [
  ['rivetq_jobs_ready', 'ready', 'Jobs that can be leased'],
  ['rivetq_jobs_inflight', 'leased', 'Leased jobs'],
  ['rivetq_jobs_dlq', 'dead', 'Dead jobs'],
] as const;

export const QUEUE_ROWS: readonly MetricRow[] = [
  ...TOTALS.map(([name, field, help]): MetricRow => {
    const read = (server: Server, queue: string): number => {
      const counts = valueIn(server, `{${queue}}:counts`);
      const isHash = typeof counts === 'object' && counts.type === 'hash';
      return isHash ? Number(counts.get(field) ?? 0) : 0;
    };
    return rowOf({ name, help, kind: 'counter' }, read);
  }),
  ...PLACES.map(([name, place, help]): MetricRow => {
    const read = (server: Server, queue: string): number => {
      const jobs = valueIn(server, `{${queue}}:${place}`);
      return typeof jobs === 'object' && jobs.type === 'zset' ? jobs.size : 0;
    };
    return rowOf({ name, help, kind: 'gauge' }, read);
  }),
];

function rowOf(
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
  const names = valueIn(server, 'queues');
  if (typeof names !== 'object' || names.type !== 'set') return;
  for (let at = 0; at < Math.min(names.size, QUEUES_MAX); at++) yield names.at(at);
}

function valueIn({ group: { machine } }: Server, name: string) {
  return machine.keyspace.databases[0]!.peek(PREFIX + name, machine.time);
}
