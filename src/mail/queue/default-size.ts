// The default of queue.max_size, derived from the memory limit and the disk of the store.

import { Cluster } from 'ioredis';
import { parseInfo } from '../../base/protocol/info-reply.js';
import type { Store } from '../../client/connection/store.js';
import type { QueueSize } from './queue-size.js';

/** The bytes that the queue may use in the store. */
export interface StoreBudget {
  /** Infinite if the store has no limit. */
  readonly memoryBytes: number;
  /** 0 if the store keeps bodies in memory. */
  readonly diskBytes: number;
}

/** The queue's share of store memory. The rest is for rate limits, jobs and other data. */
const MEMORY_SHARE = 1 / 2;
/** While the log is compacted, the disk holds two snapshots and the log between them. */
const SPACE_SHARE = 1 / 4;
/** Bodies on disk are in the value file as well. */
const SPACE_SHARE_WITH_VALUE_FILE = 1 / 5;
/** Incoming bounces may exceed queue.max_size by a quarter, and must still fit the disk limit. */
const DISK_LIMIT_SHARE = 3 / 4;
/** A queue that uses less of its budget says little about the message sizes of a backlog. */
const REPRESENTATIVE_USE = 1 / 4;

/** The queue can migrate, so every shard counts. */
export async function readStoreBudget(store: Pick<Store, 'run'>): Promise<StoreBudget> {
  const replies = await store.run('info', (client) => {
    const nodes = client instanceof Cluster ? client.nodes('master') : [client];
    // Redis 6.2 takes one section at a time.
    return Promise.all(
      nodes.map((node) => Promise.all([node.info('memory'), node.info('persistence')])),
    );
  });
  const budgets = replies.map((sections) => budgetOf(sections.join('\n')));
  return {
    memoryBytes: Math.min(...budgets.map(({ memoryBytes }) => memoryBytes)),
    diskBytes: Math.min(...budgets.map(({ diskBytes }) => diskBytes)),
  };
}

/** `info` is a reply to INFO. Only Helios reports its disk and its effective memory limit. */
export function budgetOf(info: string): StoreBudget {
  const fields = parseInfo(info);
  // An unknown size is reported as -1.
  const field = (name: string, fallback = 0): number =>
    Number(fields[name]) >= 0 ? Number(fields[name]) : fallback;
  const memory = field('effective_maxmemory') || field('maxmemory') || Number.POSITIVE_INFINITY;
  const ownFiles =
    field('aof_current_size') + field('log_history_size') + field('value_file_bytes');
  const space = field('helios_disk_free_bytes', Number.POSITIVE_INFINITY) + ownFiles;
  return {
    memoryBytes: Math.min(memory * MEMORY_SHARE, space * SPACE_SHARE),
    diskBytes: Math.min(
      field('disk_hard_limit') * DISK_LIMIT_SHARE,
      space * SPACE_SHARE_WITH_VALUE_FILE,
    ),
  };
}

/**
 * The size at which a queue with the current mix of messages exhausts its memory or disk budget.
 * It is never less than what would fit with all bodies in memory.
 */
export function defaultMaxSize(budget: StoreBudget, queue: QueueSize): number {
  const { memoryBytes, diskBytes } = budget;
  if (diskBytes <= memoryBytes) return Math.ceil(memoryBytes);
  const use = Math.max(queue.memoryBytes / memoryBytes, queue.diskBytes / diskBytes);
  const projected = use < REPRESENTATIVE_USE ? diskBytes : Math.min(diskBytes, queue.bytes / use);
  return Math.ceil(Math.max(memoryBytes, projected));
}
