// `doctor` checks of the shared logins, domains and suppressions: lost lists, and mail nodes that
// do not follow them.

import { isWrongTypeError } from '../../base/protocol/error-replies.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { listKeys } from '../list-keys.js';
import { describeLoss, FLUSH_ADVICE, FlushMarkers } from '../lists/flush-markers.js';
import { checksSuppressions, listFactsOf, secretIdsOf } from '../lists/followers.js';

const NAMES_SHOWN = 5;

export async function listFindings(
  store: JobStore,
  namespace: string,
  db: number,
): Promise<Finding[]> {
  const nodes = (await lookAtCluster(store, namespace)).nodes.filter(({ isRunning }) => isRunning);
  const keys = listKeys(namespace);
  const findings: Finding[] = [];
  const unlessOverwritten = async <T>(key: string, read: Promise<T>): Promise<T | null> => {
    try {
      return await read;
    } catch (error) {
      if (!isWrongTypeError(error)) throw error;
      const what = `the key ${key} was overwritten with another type`;
      findings.push({ level: 'warning', member: '', what, advice: 'Restore or delete it.' });
      return null;
    }
  };
  const sizeOf = async (command: string, key: string): Promise<number> =>
    Number(await unlessOverwritten(key, store.command(command, key)));
  const [logins, domains, suppressions, bounces, lost, flushed] = await Promise.all([
    sizeOf('hlen', keys.login),
    sizeOf('hlen', keys.domain),
    sizeOf('zcard', keys.suppressions),
    sizeOf('zcard', keys.expiries),
    sizeOf('scard', keys.lost),
    unlessOverwritten(keys.states, new FlushMarkers(store, namespace, db).lostLists()),
  ]);
  for (const list of flushed ?? [])
    findings.push({ level: 'problem', member: '', what: describeLoss(list), advice: FLUSH_ADVICE });
  // A node that still has its copies reports the loss itself.
  if (lost > 0 && !nodes.some((node) => listFactsOf(node)?.vanished)) {
    findings.push(await lostRecords(store, keys.lost, lost));
  }
  const hasRecords = logins + domains > 0;
  const hasSecret = (node: ClusterNode): boolean => secretIdsOf(node).length > 0;
  const usesRecords = hasRecords || nodes.some(hasSecret);
  const usesSuppressions = suppressions > bounces || nodes.some(checksSuppressions);
  for (const node of nodes) {
    // Such a node accepts disabled logins from its files, and sends unsigned mail.
    const level = hasRecords ? 'problem' : 'warning';
    if (usesRecords && !hasSecret(node))
      findings.push(ignores(node, level, 'the shared logins and domains', 'lists.secret'));
    if (usesSuppressions && !checksSuppressions(node))
      findings.push(ignores(node, 'warning', 'the suppression list', 'suppressions.enabled'));
  }
  return findings;
}

async function lostRecords(store: JobStore, key: string, count: number): Promise<Finding> {
  const fields = (await store.command('srandmember', key, NAMES_SHOWN)) as string[];
  const names = fields.map((field) => field.replace(':', ' ')).sort();
  const more = count > names.length ? ` and ${count - names.length} more` : '';
  return {
    level: 'problem',
    member: '',
    what: `the store has lost mail records of which no node has a copy: ${names.join(', ')}${more}`,
    advice: `${FLUSH_ADVICE} You can also add or remove each of them.`,
  };
}

function ignores(
  node: ClusterNode,
  level: Finding['level'],
  list: string,
  setting: string,
): Finding {
  const advice = `Set ${setting}, then send SIGHUP to the node.`;
  return { level, member: '', what: `SMTP node ${node.id} ignores ${list}`, advice };
}
