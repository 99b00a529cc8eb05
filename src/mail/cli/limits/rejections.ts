// `smtp limits`: recent rate limit rejections by SMTP nodes and helios-policy servers.

import { countText, pluralize } from '../../../base/text/quantities.js';
import type { Answer, CliCall, Subcommand } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { lookAtCluster } from '../../../client/coordination/cluster.js';
import { policyPrefix, sumRefusals } from '../../../client/coordination/refusals.js';
import type { ClusterNode } from '../../../client/coordination/view.js';
import { RECENT_MINUTES } from '../../../client/jobs/lua.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

export const MAIL_LIMITS_SUBCOMMAND: Subcommand = {
  name: 'smtp limits',
  options: [NAMESPACE],
  run: showRejections,
  help: 'show rate limit rejections of the last ten minutes, including Postfix',
};

async function showRejections({ session, given }: CliCall): Promise<Answer> {
  const store = await session.store();
  const prefix = mailKeyPrefix(given);
  const [{ nodes }, { nodes: postfix }] = await Promise.all([
    lookAtCluster(store, prefix),
    lookAtCluster(store, policyPrefix(prefix)),
  ]);
  const refusals = [...rejectionsAt('SMTP node', nodes), ...rejectionsAt('Postfix', postfix)].sort(
    (a, b) => b.refused - a.refused,
  );
  const isDry = refusals.some(({ wouldRefuse }) => wouldRefuse > 0);
  const rows = refusals.map(({ limit, at, of, refused, wouldRefuse }) => [
    limit,
    at,
    of,
    countText(refused),
    ...(isDry ? [countText(wouldRefuse)] : []),
  ]);
  const heading = ['LIMIT', 'AT', 'TYPE', ' REFUSED', ...(isDry ? [' ONLY WARNED (DRY RUN)'] : [])];
  const count = (all: readonly ClusterNode[], what: string): string =>
    pluralize(all.filter(({ isRunning }) => isRunning).length, what);
  const who = `${count(nodes, 'SMTP node')} and ${count(postfix, 'Postfix server')}`;
  const nothing = refusals.every(({ refused }) => refused === 0)
    ? 'Nothing was refused by limits'
    : 'Refused';
  const lines = [
    ...(rows.length === 0 ? [] : table(heading, rows)),
    `${nothing} in the last ${RECENT_MINUTES} minutes, by ${who}.`,
  ];
  return { lines, data: { minutes: RECENT_MINUTES, refusals } };
}

interface RejectionCount {
  readonly limit: string;
  readonly at: string;
  readonly of: 'SMTP node' | 'Postfix';
  readonly refused: number;
  /** Requests that passed only because of dry-run mode. */
  readonly wouldRefuse: number;
}

function rejectionsAt(of: RejectionCount['of'], nodes: readonly ClusterNode[]): RejectionCount[] {
  return nodes.flatMap((node) => {
    const refused = sumRefusals([node]);
    const warned = sumRefusals([node], 'would_refuse');
    return [...new Set([...refused.keys(), ...warned.keys()])].map((limit) => ({
      limit,
      at: node.id,
      of,
      refused: refused.get(limit) ?? 0,
      wouldRefuse: warned.get(limit) ?? 0,
    }));
  });
}
