// Asks the running mail nodes to write back the logins, keys and removals that the store has lost.
// The request is a field of the reserved key, and each node confirms it in its heartbeat.

import { randomUUID } from 'node:crypto';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { listKeys } from '../list-keys.js';
import { listFactsOf } from './followers.js';

/** A flush also erases the node registry. Within this time, every node has registered again. */
const REGISTRATION_MS = 2_500;
const TIMEOUT_MS = 60_000;
const POLL_MS = 250;

/** Resolves with the IDs of the nodes that have finished, and of those that have not. */
export async function recoverFromNodes(
  store: JobStore,
  namespace: string,
  clock: Clock,
): Promise<{ finished: string[]; unfinished: string[] }> {
  const { sealed } = listKeys(namespace);
  const recovery = randomUUID();
  const deadline = clock.monotonic() + TIMEOUT_MS;
  const hasFinished = (node: ClusterNode): boolean => listFactsOf(node)?.recovery === recovery;
  await writeEvenIfFull(store, 'hset', sealed, 'recovery', recovery);
  try {
    await pause(clock, REGISTRATION_MS);
    for (;;) {
      const { nodes } = await lookAtCluster(store, namespace);
      const asked = nodes.filter(
        (node) => node.isRunning && listFactsOf(node)?.recovery !== undefined,
      );
      const unfinished = asked.filter((node) => !hasFinished(node)).map(({ id }) => id);
      if (unfinished.length === 0 || clock.monotonic() >= deadline)
        return { finished: asked.filter(hasFinished).map(({ id }) => id), unfinished };
      await pause(clock, POLL_MS);
    }
  } finally {
    await store.command('hdel', sealed, 'recovery');
  }
}
