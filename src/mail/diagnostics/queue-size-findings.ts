// A mail queue that is full or nearly full, for `doctor`. Mail nodes report its size in heartbeats.

import { bytesText } from '../../base/text/quantities.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';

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
      login: String(facts.queue_login ?? ''),
    }));
  const worst =
    reports.find(({ login }) => login !== '') ??
    reports.find(({ refusal }) => refusal !== '') ??
    reports.find(({ bytes, maxBytes }) => maxBytes > 0 && bytes >= WARNING_RATIO * maxBytes);
  if (worst === undefined) return [];
  const { bytes, maxBytes, refusal, login } = worst;
  const size = bytesText(bytes) + (maxBytes > 0 ? ` of ${bytesText(maxBytes)}` : '');
  if (login !== '') {
    const what = `login ${login} fills the mail queue, and its new mail gets 452 (${size} queued)`;
    const advice = `Smaller logins can still send. ${FULL_QUEUE_ADVICE}`;
    return [{ level: 'problem', member: '', what, advice }];
  }
  const state = refusal === '' ? 'the mail queue is nearly full' : `new mail gets 452: ${refusal}`;
  const level = refusal === '' ? 'warning' : 'problem';
  return [{ level, member: '', what: `${state} (${size} queued)`, advice: FULL_QUEUE_ADVICE }];
}
