// Checks and prepares all hosts before any service is changed.

import { formatDuration } from '../../base/text/quantities.js';
import { compareVersions } from '../../base/text/versions.js';
import { BACKUP_KEY_FILE } from '../../cli/backup/backup-keys.js';
import { CliError } from '../../cli/frame/errors.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { newerKeysIn, withLevelCap, withoutKeys } from '../files/config-edits.js';
import type { NodeFolder } from '../files/node-folder.js';
import { dataDirectoryOf, NodeSettings } from '../files/node-settings.js';
import type { HostLink } from '../hosts/host-link.js';
import type { HostLocks, LockedHost } from '../hosts/locks.js';
import { configFileOf, type HostFacts, SERVICE_USER, textIn } from '../hosts/protocol.js';
import { clusterLevelAt } from '../release/fallback.js';
import { levelOf } from '../release/release-plan.js';
import { type DeployRun, forEachNode, isSelected, type TargetNode } from '../run.js';

const CLOCK_OFFSET_MS_MAX = 30_000;
/** Distributions allocate system users from 100 upwards and from 999 downwards. */
const PREFERRED_USER_ID = 637;
/** From this version on, systemd-notify waits until systemd has read its message. */
const SYSTEMD_VERSION_MIN = 246;

/** Returns the nodes of this run. Reports the problems of all hosts together. */
export async function inspectHosts(run: DeployRun, locks: HostLocks): Promise<TargetNode[]> {
  const folders = run.folders.filter((folder) => isSelected(run, folder));
  const nodes: TargetNode[] = [];
  await forEachNode(folders, async (folder) => {
    const host = locks.hostOf(folder);
    const capped = withLevelCap(folder, run.levelCap);
    nodes[folders.indexOf(folder)] = await inspectHost(run, capped, host);
  });
  await forEachNode(nodes, async (node) => {
    refuseConflictingFiles(node, run.folders);
    refuseBackupKey(node);
    await refuseDowngrade(run, node);
  });
  return nodes;
}

async function inspectHost(
  run: DeployRun,
  folder: NodeFolder,
  { link, state }: LockedHost,
): Promise<TargetNode> {
  const { service } = folder;
  await claim(run, folder, link);
  const facts = await link.call('inspect');
  if ((facts.systemdVersion ?? SYSTEMD_VERSION_MIN) < SYSTEMD_VERSION_MIN) {
    run.warn(
      `${folder.host} has systemd ${facts.systemdVersion}. Before version ${SYSTEMD_VERSION_MIN}, ` +
        'systemd can miss that a service is ready. If a start never ends, restart that service',
    );
  }
  // The baseline lacks the file with a mail node's store URL, whose change causes a restart.
  const files = folder.isStore ? facts.baseline : { ...state.installed?.files, ...facts.baseline };
  const previous =
    configFileOf(service) in facts.baseline ? new NodeSettings(service, files) : null;
  if (previous !== null) run.cluster.addAddress(folder, previous);
  const attempts = facts.attempts.map(
    (contents) => new NodeSettings(service, { [configFileOf(service)]: contents }),
  );
  const node = { ...folder, link, facts, previous, attempts };
  const problems = [
    ...facts.problems,
    ...(await clockProblems(link)),
    ...(await movedDataProblems(node)),
  ];
  if (problems.length > 0) throw new CliError(problems.join('\n'));
  return node;
}

function claim({ options, release }: DeployRun, folder: NodeFolder, link: HostLink): Promise<void> {
  const { service, identity, files } = folder;
  const backupDirectory = options.skipsBackups ? '' : folder.backupDirectory;
  return link.call('claim', { service, identity, files, backupDirectory, release: release.id });
}

async function clockProblems(link: HostLink): Promise<string[]> {
  const sentAt = Date.now();
  const hostTime = await link.call('now');
  const offset = Math.max(sentAt - hostTime, hostTime - Date.now());
  if (offset <= CLOCK_OFFSET_MS_MAX) return [];
  const direction = hostTime < sentAt ? 'behind' : 'ahead of';
  return [
    `its clock is ${formatDuration(offset)} ${direction} this machine's. Synchronize both: timedatectl set-ntp true`,
  ];
}

/** A single node that starts on a new directory would serve an empty data set. */
async function movedDataProblems({
  isStore,
  previous,
  settings,
  link,
}: TargetNode): Promise<string[]> {
  if (!isStore || previous === null) return [];
  const from = dataDirectoryOf(previous);
  const to = dataDirectoryOf(settings);
  const hasData = (path: string): Promise<boolean> => link.call('exists', `${path}/appendonlydir`);
  if (from === to || !(await hasData(from))) return [];
  // A copy that was made while the node ran lacks its later writes.
  if ((await hasData(to)) && (await link.call('state')).state === 'stopped') return [];
  return [
    `data_dir is now ${to}, but the data is in ${from}. Stop this node, move the data, and deploy it by name`,
  ];
}

/** With the private key, whoever breaks into the host could read all backups. */
function refuseBackupKey({ files }: NodeFolder): void {
  const path = Object.keys(files).find((each) =>
    /AGE-SECRET-KEY-1\w{20}/.test(textIn(files, each)),
  );
  if (path === undefined) return;
  throw new CliError(
    `${path} would put a private key of the backups on the host. Move the key to ${BACKUP_KEY_FILE}`,
  );
}

function refuseConflictingFiles(node: NodeFolder, folders: readonly NodeFolder[]): void {
  for (const other of folders.filter(({ id, host }) => host === node.host && id !== node.id)) {
    const path = Object.keys(other.files).find(
      (each) => each in node.files && node.files[each] !== other.files[each],
    );
    if (path === undefined) continue;
    throw new CliError(
      `${other.id} installs a different ${path} on the same host. Make the files equal`,
    );
  }
}

async function refuseDowngrade(run: DeployRun, node: TargetNode): Promise<void> {
  const { version } = run.release;
  // checkRollback() decides about a rollback, whose nodes may be down.
  if (!node.isStore || node.facts.version === '' || run.options.goal === 'rollback') return;
  if (levelOf(node.facts.version) <= levelOf(version)) return;
  const level = await clusterLevelAt(run, node);
  if (level !== null && level <= levelOf(version)) return;
  if (await hasMemberUpTo(run, node, version)) return;
  throw new CliError(
    `it has Helios ${node.facts.version}, whose data ${version} may not open. Upgrade helios-cli on this machine`,
  );
}

/** True if another member runs `version` or an older one, and so holds the feature level down. */
export async function hasMemberUpTo(
  { cluster, folders }: DeployRun,
  node: NodeFolder,
  version: string,
): Promise<boolean> {
  const name = memberIdOf(node);
  for (const other of folders.filter(({ id, isStore }) => isStore && id !== node.id)) {
    const view = await cluster.view(other);
    if (typeof view === 'string' || !view.members.some(({ id }) => id === name)) continue;
    return view.members.some(({ id, info, isConnected }) => {
      const running = info?.get('helios_version');
      return (
        id !== name &&
        isConnected &&
        running !== undefined &&
        compareVersions(running, version) <= 0
      );
    });
  }
  return false;
}

export function memberIdOf({ settings }: NodeFolder): string {
  return settings.value(atlasSettings.raftNodeId);
}

/** Shared backup storage needs the same ID on every host. */
export function chooseUserId(
  hosts: readonly Pick<HostFacts, 'userId' | 'takenUserIds' | 'backupOwner'>[],
): number {
  const taken = new Set(
    hosts.flatMap(({ userId, takenUserIds }) => (userId === null ? takenUserIds : [])),
  );
  const established = [
    ...hosts.map(({ backupOwner }) => backupOwner),
    ...hosts.map(({ userId }) => userId),
  ];
  let id = established.find((each) => each !== null && !taken.has(each)) ?? PREFERRED_USER_ID;
  while (taken.has(id)) id++;
  return id;
}

/**
 * Creates the service user, copies the package, and validates each configuration. Returns the nodes
 * with the files that they will get.
 */
export async function prepareHosts(
  run: DeployRun,
  nodes: readonly TargetNode[],
): Promise<TargetNode[]> {
  const { release, options } = run;
  const userId = chooseUserId(nodes.map(({ facts }) => facts));
  for (const { id, link } of nodes.filter(({ facts }) => facts.userId === null)) {
    run.say(
      `${id}: ${options.isDryRun ? 'would create' : 'creating'} the user ${SERVICE_USER} with ID ${userId}`,
    );
    if (!options.isDryRun) await link.call('createUser', userId);
  }
  const prepared: TargetNode[] = [];
  await forEachNode(nodes, async (node) => {
    const { id, link, facts } = node;
    if (!facts.hasRelease) {
      run.say(
        `${id}: copying Helios ${release.version}${options.isDryRun ? ' for the checks' : ''}`,
      );
      await link.call('addRelease', release.id, await release.archive(), options.isDryRun);
    }
    for (const path of node.isStore ? node.settings.dataDirectories : []) {
      if (await link.call('prepareDataDirectory', path, options.isDryRun))
        run.say(
          `${id}: ${options.isDryRun ? 'would give' : 'gave'} ${path} to the user ${SERVICE_USER}`,
        );
    }
    prepared[nodes.indexOf(node)] = await checkConfig(run, node);
  });
  return prepared;
}

/** An older release than this program's gets none of the settings that it does not know. */
async function checkConfig(run: DeployRun, node: TargetNode): Promise<TargetNode> {
  const { id, link, service } = node;
  const { status, error } = await link.call('checkConfig');
  if (status === 0) {
    for (const line of error.split('\n').filter(Boolean)) run.warn(`${id}: ${line}`);
    return node;
  }
  const keys = run.isOwnRelease ? [] : newerKeysIn(error, node);
  const reduced = keys.length > 0 ? withoutKeys(node, keys) : node;
  if (reduced.files[configFileOf(service)] === node.files[configFileOf(service)])
    throw new CliError(`the user ${SERVICE_USER} cannot use this configuration:\n${error}`);
  run.warn(`${id}: leaving out ${keys.join(', ')}, unknown to Helios ${run.release.version}`);
  await claim(run, reduced, link);
  return checkConfig(run, reduced);
}
