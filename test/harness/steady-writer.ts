// An application that shares one connection among its requests, so a write is always in flight.

import type { Redis } from 'ioredis';

export interface WriteReport {
  readonly sent: number;
  /** How often each error reached the application. */
  readonly failed: Record<string, number>;
}

/** Calls `write` with 0, 1, 2 and so on, without waiting. The returned function stops it. */
export function writeSteadily(
  perSecond: number,
  write: (number: number) => Promise<unknown>,
): () => Promise<WriteReport> {
  const startedAt = performance.now();
  const failed: Record<string, number> = {};
  const writes: Promise<unknown>[] = [];
  const noteFailure = ({ message }: Error): void => {
    failed[message] = (failed[message] ?? 0) + 1;
  };
  const timer = setInterval(() => {
    const due = ((performance.now() - startedAt) / 1000) * perSecond;
    while (writes.length < due) writes.push(write(writes.length).catch(noteFailure));
  }, 1).unref();
  return async () => {
    clearInterval(timer);
    await Promise.all(writes);
    return { sent: writes.length, failed };
  };
}

/** Appends a number to a list, by turns alone, in a pipeline, in a transaction and in a script. */
export async function appendNumber(client: Redis, key: string, number: number): Promise<unknown> {
  const turn = number % 4;
  if (turn === 0) return client.rpush(key, number);
  if (turn === 1) return client.eval("redis.call('RPUSH', KEYS[1], ARGV[1])", 1, key, number);
  const batch = turn === 2 ? client.pipeline() : client.multi();
  const results = await batch.rpush(key, number).lpop('empty').incr('batches').exec();
  for (const [error] of results!) if (error !== null) throw error;
  return results;
}

/** Compares the list of `appendNumber` with the numbers that were sent. */
export async function auditNumbers(client: Redis, key: string, sent: number) {
  const stored = await client.lrange(key, 0, -1);
  const { size } = new Set(stored);
  return { lost: sent - size, repeated: stored.length - size };
}
