// Keeps an upgrade reversible. The fallback is the release that the hosts ran before. Until the
// upgrade is final, every host keeps its package, and the store stays at its feature level.

import { featureLevelOf } from '../../base/feature-levels.js';
import { bytesText } from '../../base/quantities.js';
import { numberIn } from '../../diagnostics/cluster-view.js';
import { KeptMail } from '../../mail/queue/kept-mail.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { systemClock } from '../../platform/clock.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { CliError } from '../admin/errors.js';
import type { LockedHost } from './locks.js';
import { compareVersions, type HostRelease, versionOf } from './release.js';
import {
  type DeployContext,
  type DeployRun,
  forEachNode,
  isSelected,
  settleMsOf,
  type TargetNode,
  waitOut,
} from './run.js';

/** Mail programs keep failed mail from this version on. */
const KEPT_MAIL_VERSION = '0.7.0';

/** `recorded` is the fallback of the latest revision, and `own` the package of this program. */
export function chooseReleases(
  context: DeployContext,
  hosts: readonly LockedHost[],
  own: HostRelease,
  recorded: string | null,
): Pick<DeployRun, 'release' | 'fallback'> {
  const { goal } = context.options;
  const isGone =
    hosts.length === context.folders.length &&
    !hosts.some(({ state }) => state.releases.includes(recorded ?? ''));
  const kept = isGone ? null : recorded;
  if (goal === 'finalize') {
    refuseUnfinishedUpgrade(context, hosts, own);
    return { release: own, fallback: null };
  }
  if (goal === 'rollback') {
    if (kept === null) {
      throw new CliError(
        'the hosts have no previous release, because the last upgrade is final or began before 0.6.0',
      );
    }
    const release = releaseOnHosts(hosts, kept);
    return { release, fallback: release };
  }
  const installed = hosts
    .filter(({ folder, state }) => folder.isStore && state.version !== '')
    .map(({ state }) => state.release);
  const id = fallbackAfter(installed, own.id, kept);
  return { release: own, fallback: id === null ? null : releaseOnHosts(hosts, id) };
}

/** `installed` lists the releases of the store nodes; '' is a program that npm installed. */
export function fallbackAfter(
  installed: readonly string[],
  target: string,
  kept: string | null,
): string | null {
  const replaced = installed.filter((id) => id !== target).sort(compareVersions);
  // An upgrade that is under way, or not final yet, keeps its fallback.
  const staysKept =
    kept !== null &&
    (replaced.length === 0 || installed.some((id) => id === target || levelOf(id) > levelOf(kept)));
  const id = staysKept ? kept : replaced[0];
  return id && id !== target && levelOf(id) <= levelOf(target) ? id : null;
}

/** Of a version or a release. Infinity if it is newer than this program knows. */
export function levelOf(version: string): number {
  return featureLevelOf(version) ?? Number.POSITIVE_INFINITY;
}

/** The level at which the store must stay; null if the fallback supports all that it can reach. */
export function levelCapOf({ release, fallback }: DeployRun): number | null {
  const level = levelOf((fallback ?? release).version);
  return level < levelOf(release.version) ? level : null;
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

/** After a rollback, "finalize" must not be taken for an upgrade without a way back. */
function refuseUnfinishedUpgrade(
  context: DeployContext,
  hosts: readonly LockedHost[],
  own: HostRelease,
): void {
  const problems = hosts
    .filter(({ folder }) => isSelected(context, folder))
    .flatMap(({ folder: { id, isStore, settings }, state }) => {
      const cap = isStore ? settings.given(atlasSettings.maxFeatureLevel) : undefined;
      if ((cap ?? Number.POSITIVE_INFINITY) < levelOf(own.version))
        return `${id}: its atlasd.yaml sets max_feature_level. Remove that setting`;
      if (state.version === '' || state.release === own.id) return [];
      return `${id}: it does not run this build of Helios ${own.version}. Deploy without --finalize first`;
    });
  if (problems.length > 0) throw new CliError(problems.join('\n'));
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

/** Refuses a rollback if the store has left the fallback's level. Reports what the fallback ignores. */
export async function checkRollback(run: DeployRun, stores: readonly TargetNode[]): Promise<void> {
  const { cluster, release, folders, warn } = run;
  await forEachNode(stores, async (node) => {
    const level = await clusterLevelAt(run, node);
    if (level === null || level <= levelOf(release.version)) return;
    throw new CliError(
      `its feature level has risen to ${level}, which Helios ${release.version} does not support`,
    );
  });
  if (compareVersions(release.version, KEPT_MAIL_VERSION) >= 0) return;
  const mailNodes = folders.filter(({ isStore }) => !isStore);
  if (mailNodes.length === 0 || !(await cluster.isServing())) return;
  for (const namespace of new Set(
    mailNodes.map(({ settings }) => settings.value(mailSettings.namespace)),
  )) {
    const { bytes, unreported } = await cluster.use(null, async (session) =>
      new KeptMail(await session.store(), namespace, systemClock).status(),
    );
    if (bytes === 0) continue;
    warn(
      `Helios ${release.version} cannot resend the ${bytesText(bytes)} of kept failed mail ` +
        `(undeliverable bounces: ${unreported}). The mail stays until queue.failed_retention ends`,
    );
  }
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

/** Null if the node does not answer, or is older than 0.7.0. */
export async function clusterLevelAt(
  { cluster }: DeployRun,
  node: TargetNode,
): Promise<number | null> {
  const status = await cluster.status(node);
  return typeof status === 'string' ? null : numberIn(status.info, 'raft_feature_level') || null;
}
