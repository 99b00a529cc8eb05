// The fixed costs that the survey compares with: reading data once, and starting helios-cli.

import { strict as assert } from 'node:assert';
import { Cluster } from '../../harness/cluster.js';
import { median } from '../bench/figure.js';
import type { Volume } from './row.js';
import { Site } from './site.js';

const ITEMS = 20_000;
const ITEM_BYTES = 10;
const LARGE_ITEMS = 100;
const LARGE_ITEM_BYTES = 50_000;
const DEFAULT_ITEM_BYTES = 100;
const ROUNDS = 5;

export interface FixedCosts {
  readonly roundTripMs: number;
  readonly itemMs: number;
  readonly byteMs: number;
  /** A command of helios-cli that connects, and reads next to nothing. */
  readonly cliStartMs: number;
}

async function medianMs(work: () => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const startedAt = performance.now();
    await work();
    times.push(performance.now() - startedAt);
  }
  return median(times);
}

/** The time of one LRANGE of a whole list. */
async function listReadMs(site: Site, items: number, itemBytes: number): Promise<number> {
  const key = `list:${items}`;
  const item = 'x'.repeat(itemBytes);
  await site.inBatches((numbers) => site.redis.rpush(key, ...numbers.map(() => item)), items);
  return medianMs(async () => assert.equal((await site.redis.lrange(key, 0, -1)).length, items));
}

export async function measureFixedCosts(): Promise<FixedCosts> {
  const cluster = await Cluster.start(3);
  const site = new Site(cluster.others(await cluster.leader())[0]!, cluster, 0);
  try {
    await cluster.ready();
    const largeBytes = LARGE_ITEMS * LARGE_ITEM_BYTES;
    return {
      cliStartMs: await medianMs(() => site.cli(['ttl', 'absent'])),
      itemMs: (await listReadMs(site, ITEMS, ITEM_BYTES)) / ITEMS,
      byteMs: (await listReadMs(site, LARGE_ITEMS, LARGE_ITEM_BYTES)) / largeBytes,
      roundTripMs: await listReadMs(site, 1, ITEM_BYTES),
    };
  } finally {
    await site.close();
    await cluster.stop();
  }
}

/** How long a client needs to read `volume` through a follower with plain commands. */
export function readOnceMs(costs: FixedCosts, volume: Volume): number {
  const { items, bytes = items * DEFAULT_ITEM_BYTES, requests = 1, pauseMs = 0 } = volume;
  return pauseMs + requests * costs.roundTripMs + items * costs.itemMs + bytes * costs.byteMs;
}
