// `npm run tool -- releases`: builds the released versions that are not in the cache yet. A build
// blocks its thread and mostly uses one core, so each runs in a worker thread.

import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { builtRelease, RELEASES, type Release } from '../../harness/releases.js';

async function buildEach(waiting: Release[]): Promise<void> {
  for (let release = waiting.pop(); release !== undefined; release = waiting.pop()) {
    await once(new Worker(new URL(import.meta.url), { workerData: release }), 'exit');
  }
}

if (isMainThread) {
  const waiting = [...RELEASES];
  await Promise.all(Array.from({ length: availableParallelism() }, () => buildEach(waiting)));
} else {
  console.log(`${workerData}: ${builtRelease(workerData as Release)}`);
}
