// A mail queue that is full or nearly full, for `doctor`. Mail nodes report its size in heartbeats.

import { bytesText } from '../base/quantities.js';
import { lookAtCluster } from '../client/coordination/cluster.js';
import type { JobStore } from '../client/jobs/store.js';
import type { Finding } from './findings.js';

const WARNING_RATIO = 0.8;
const FULL_QUEUE_ADVICE =
  'helios-cli queue shows why mail is waiting. Delivery continues and frees the space. ' +
  'To queue more, raise queue.max_size or give the store more memory and disk space.';

/** All nodes share the queue, so there is at most one finding. */
export async function queueSizeFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const { nodes } = await lookAtCluster(store, namespace);
  const reports = nodes
    .filter(({ isRunning }) => isRunning)
    .map(({ facts }) => ({
      bytes: Number(facts.queue_bytes ?? 0),
      maxBytes: Number(facts.queue_max_bytes ?? 0),
      refusal: String(facts.queue_refusal ?? ''),
    }));
  const worst =
    reports.find(({ refusal }) => refusal !== '') ??
    reports.find(({ bytes, maxBytes }) => maxBytes > 0 && bytes >= WARNING_RATIO * maxBytes);
  if (worst === undefined) return [];
  const { bytes, maxBytes, refusal } = worst;
  const size = bytesText(bytes) + (maxBytes > 0 ? ` of ${bytesText(maxBytes)}` : '');
  const state = refusal === '' ? 'the mail queue is nearly full' : `new mail gets 452: ${refusal}`;
  const level = refusal === '' ? 'warning' : 'problem';
  return [{ level, member: '', what: `${state} (${size} queued)`, advice: FULL_QUEUE_ADVICE }];
}
