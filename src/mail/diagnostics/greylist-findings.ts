// Greylisting in a store with cache-prefixes, for `doctor`. Any client can create greylist entries,
// and such a store keeps them unless a cache prefix covers them.

import { isErrorReply } from '../../base/protocol/error-replies.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { mailKeys } from '../keys.js';

export async function greylistFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const views = [namespace, policyPrefix(namespace)].map((each) => lookAtCluster(store, each));
  const nodes = (await Promise.all(views)).flatMap((view) => view.nodes);
  if (!nodes.some(({ isRunning, facts }) => isRunning && facts.greylists === true)) return [];
  const cache = await prefixesOf(store, 'cache-prefixes');
  const { greylist } = mailKeys(namespace);
  const named = [...cache, ...(await prefixesOf(store, 'kept-prefixes'))];
  if (cache.length === 0 || named.some((prefix) => greylist.startsWith(prefix))) return [];
  const what = 'cache-prefixes omits the greylist, so a flood of senders could fill the store';
  const advice =
    `To evict it after the cache, run: helios-cli key-rules set --cache "${cache.join(' ')} ${greylist}". ` +
    `To keep it, add ${greylist} to kept-prefixes.`;
  return [{ level: 'warning', member: '', what, advice }];
}

/** Empty if the user may not read the setting. */
async function prefixesOf(store: JobStore, setting: string): Promise<string[]> {
  const reply = await store.command('config', 'get', setting).catch((error: unknown) => {
    if (isErrorReply(error)) return [];
    throw error;
  });
  const [, text = ''] = reply as string[];
  return text.split(' ').filter(Boolean);
}
