// The default of queue.max_size, derived from the memory limit and the disk of the store.

import { Cluster } from 'ioredis';
import type { Store } from '../../client/connection/store.js';

/** The queue's share of store memory. The rest is for rate limits, jobs and other data. */
const MEMORY_SHARE = 1 / 2;
/** While the log is compacted, the disk holds two snapshots and the log between them. */
const DISK_SHARE = 1 / 4;

/** In bytes; infinite if the store has no limit. The queue can migrate, so every shard counts. */
export async function defaultMaxSize(store: Pick<Store, 'run'>): Promise<number> {
  const replies = await store.run('info', (client) => {
    const nodes = client instanceof Cluster ? client.nodes('master') : [client];
    // Redis 6.2 takes one section at a time.
    return Promise.all(nodes.flatMap((node) => [node.info('memory'), node.info('persistence')]));
  });
  return Math.min(...replies.map(maxSizeFor));
}

/** `info` is a reply to INFO. Only Helios reports its disk and its effective memory limit. */
export function maxSizeFor(info: string): number {
  const field = (name: string): number =>
    Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)?.[1]);
  const memory = field('effective_maxmemory') || field('maxmemory');
  const disk =
    field('helios_disk_free_bytes') + field('aof_current_size') + field('log_history_size');
  const limits = [memory * MEMORY_SHARE, disk * DISK_SHARE].filter((bytes) => bytes > 0);
  return Math.ceil(Math.min(...limits));
}
