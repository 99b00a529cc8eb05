// The size of the mail queue for the dashboard's overview.

import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { JobStore } from '../../client/jobs/store.js';
import { messageStats, readBacklog } from '../queue/backlog.js';
import type { MailQueueFigures } from '../queue/mail-entry.js';

/** Null without mail nodes and mail. Also null after an error, which the mail checks report. */
export async function mailQueueFigures(
  store: JobStore,
  namespace: string,
): Promise<MailQueueFigures | null> {
  try {
    const [{ nodes }, { ready, leased, delayed, held }, { old }] = await Promise.all([
      lookAtCluster(store, namespace),
      messageStats(store, namespace),
      readBacklog(store, namespace),
    ]);
    const messages = ready + leased + delayed + held;
    if (messages === 0 && nodes.length === 0) return null;
    return {
      messages,
      deferred: delayed,
      held,
      old: old.count,
      nodes: nodes.length,
      active_nodes: nodes.filter(({ state }) => state === 'active').length,
    };
  } catch {
    return null;
  }
}
