// Keeps an upgrade reversible. The fallback is the release that the hosts ran before. Until the
// upgrade is final, every host keeps its package, and the store stays at its feature level.

import { assert } from '../../base/assert.js';
import { CliError } from '../../cli/frame/errors.js';
import { numberIn } from '../../diagnostics/cluster-view.js';
import type { LockedHost } from '../hosts/locks.js';
import {
  type DeployContext,
  type DeployRun,
  forEachNode,
  isSelected,
  settleMsOf,
  type TargetNode,
  waitOut,
} from '../run.js';
import { type HostRelease, versionOf } from './release.js';
import { levelOf, type ReleasePlan } from './release-plan.js';

/** `localRelease` is the package of this program. `hosts` supply any other release of the plan. */
export function runOf(
  context: DeployContext,
  { release, fallback, levelCap }: ReleasePlan,
  localRelease: HostRelease,
  hosts: readonly LockedHost[],
): DeployRun {
  assert(levelCap === null || fallback !== null, 'the feature level is held only for a rollback');
  return {
    ...context,
    release: release === localRelease.id ? localRelease : releaseOnHosts(hosts, release),
    fallback: fallback === null ? null : releaseOnHosts(hosts, fallback),
    levelCap,
    isOwnRelease: release === localRelease.id,
  };
}

function releaseOnHosts(hosts: readonly LockedHost[], id: string): HostRelease {
  const source = hosts.find(({ state }) => state.releases.includes(id));
  let archive: Promise<string> | undefined;
  return {
    id,
    version: versionOf(id),
    async archive() {
      if (source === undefined) throw new CliError(`no reachable host has Helios ${versionOf(id)}`);
      archive ??= source.link.call('packRelease', id);
      return archive;
    },
  };
}

/** A finalization would wait in vain for a node whose own file holds the feature level down. */
export function refuseOwnLevelCaps(run: DeployRun, stores: readonly TargetNode[]): Promise<void> {
  return forEachNode(stores, async ({ settings }) => {
    if (settings.levelCap < levelOf(run.release.version))
      throw new CliError('its atlasd.yaml sets max_feature_level. Remove that setting');
  });
}

/** Gives the fallback to the hosts that were added after the upgrade. */
export async function copyFallback(run: DeployRun, hosts: readonly LockedHost[]): Promise<void> {
  const { fallback, release, say } = run;
  if (fallback === null || fallback.id === release.id) return;
  const lacking = hosts.filter(({ state }) => !state.releases.includes(fallback.id));
  if (lacking.length === hosts.length) return;
  for (const { folder, link } of lacking.filter((host) => isSelected(run, host.folder))) {
    say(`${folder.id}: copying Helios ${fallback.version} for a rollback`);
    await link.call('addRelease', fallback.id, await fallback.archive(), false);
  }
}

/** Refuses a rollback if the store has left the fallback's level. */
export async function checkRollback(run: DeployRun, stores: readonly TargetNode[]): Promise<void> {
  const { release } = run;
  await forEachNode(stores, async (node) => {
    const level = await clusterLevelAt(run, node);
    if (level === null || level <= levelOf(release.version)) return;
    throw new CliError(
      `its feature level has risen to ${level}, which Helios ${release.version} does not support`,
    );
  });
}

/** Waits until the store has reached the level of the release. */
export function awaitFinalLevel(run: DeployRun, stores: readonly TargetNode[]): Promise<void> {
  const wanted = levelOf(run.release.version);
  return forEachNode(stores, async (node) => {
    const obstacle = await waitOut(run, node.id, settleMsOf(run), async () => {
      const level = await clusterLevelAt(run, node);
      return level === wanted ? '' : `its feature level is ${level ?? 'unknown'}, not ${wanted}`;
    });
    if (obstacle !== '')
      throw new CliError(`${obstacle}. "helios-cli doctor" names the members that hold it down`);
  });
}

/** Null if the node does not answer. */
export async function clusterLevelAt(
  { cluster }: DeployRun,
  node: TargetNode,
): Promise<number | null> {
  const status = await cluster.status(node);
  return typeof status === 'string' ? null : numberIn(status.info, 'raft_feature_level') || null;
}
