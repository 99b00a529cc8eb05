// Checks that a deployed node runs the package and the settings of its folder.

import { CliError } from '../../cli/frame/errors.js';
import type { LiveNode } from '../cluster/cluster-probe.js';
import { driftOf, type ReplicatedChanges } from '../cluster/replicated-settings.js';
import { textIn, USERS_FILE } from '../hosts/protocol.js';
import { type DeployRun, settleMsOf, type TargetNode, waitOut } from '../run.js';
import { staleConfig } from './rollout.js';

/** Rejects if an edit of the files is not in effect. Other differences are only reported. */
export async function verifyNode(
  run: DeployRun,
  node: TargetNode,
  replicated: ReplicatedChanges,
): Promise<LiveNode> {
  const editedUsers = editedUsersOf(node);
  let live!: LiveNode;
  const obstacle = await waitOut(run, node.id, settleMsOf(run), async () => {
    const status = await run.cluster.status(node);
    if (typeof status === 'string') return status;
    live = status;
    if (live.version !== run.release.version) return `it runs Helios ${live.version}`;
    const overridden = live.config.overridden.filter(
      (name) => replicated.has(name) || editedUsers.includes(name),
    );
    if (overridden.length > 0) return `the cluster has not adopted: ${overridden.join(', ')}`;
    return live.unready || staleConfig(live);
  });
  if (obstacle !== '') throw new CliError(`${node.id}: ${obstacle}`);
  await reportDrift(run, node, live, replicated);
  return live;
}

export async function reportDrift(
  run: DeployRun,
  node: TargetNode,
  live: LiveNode,
  replicated: ReplicatedChanges,
): Promise<void> {
  if (!node.isStore) return;
  // Before the files are installed, only the previous ones can be compared with the node.
  const settings = (run.options.isDryRun && node.previous) || node.settings;
  const drift = await driftOf(run, { ...node, settings });
  for (const name of live.config.overridden) {
    if (!drift.has(name)) drift.set(name, `${name} differs between the cluster and the files`);
  }
  for (const [name, what] of drift) {
    if (!replicated.has(name)) run.warn(`${what}. The running value stays`);
  }
}

/** In the form of ConfigStatus.overridden. */
function editedUsersOf({ files, facts, previous }: TargetNode): string[] {
  if (previous === null) return [];
  const linesOf = (text: string): string[] =>
    text.split('\n').map((line) => line.trim().replace(/\s+/g, ' '));
  const before = linesOf(textIn(facts.baseline, USERS_FILE));
  return linesOf(textIn(files, USERS_FILE))
    .filter((line) => !before.includes(line))
    .map((line) => line.split(' ', 2).join(' '));
}
