// Finds out what each host has, before a run decides anything. The data is read over ssh, so the
// result does not depend on a quorum, a certificate or a running store.

import { CliError } from '../../cli/frame/errors.js';
import { isTimeout } from '../../cli/frame/session.js';
import { keysIn, numberIn } from '../../diagnostics/cluster-view.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { hasLevelCap } from '../files/config-edits.js';
import type { NodeFolder } from '../files/node-folder.js';
import { NodeSettings } from '../files/node-settings.js';
import type { InventoryNode } from '../init/inventory.js';
import type { NodeRecord } from '../init/node-records.js';
import { pathsOf } from '../restore/host-data.js';
import { type DeployContext, settleMsOf, waitOut } from '../run.js';
import type { DataSummary } from './data-protocol.js';
import { HostLink } from './host-link.js';
import type { HostLocks, LockedHost } from './locks.js';
import { configFileOf, isSameDeployment, type ServiceState } from './protocol.js';

export interface HostFindings {
  /** Empty if the service is not installed. */
  readonly version: string;
  /** Empty too if npm installed the program. */
  readonly release: string;
  readonly releases: readonly string[];
  /** In the installed files; null if there are none. */
  readonly role: InventoryNode['role'] | null;
  /** The installed files hold the feature level down for a rollback. */
  readonly isCapped: boolean;
  readonly service: ServiceState['state'];
  readonly data: DataSummary | null;
  /** Another deployment was the last to use this host. */
  readonly isForeign: boolean;
}

export interface StoreFindings {
  readonly isServing: boolean;
  readonly version: string;
  readonly cluster: string;
  /** The cluster's feature level, as far as this member has caught up. */
  readonly level: number;
  readonly keys: number;
  /** It has keys. For a restore, the bookkeeping of mail nodes does not count. */
  readonly hasData: boolean;
}

export interface SurveyedNode extends Omit<InventoryNode, 'login'> {
  /** `former` is the host that a listed node had before an edit of its address. */
  readonly place: 'listed' | 'leaving' | 'former';
  /** Null if ssh fails. */
  readonly found: HostFindings | null;
  /** Null unless the store answers this machine. */
  readonly store: StoreFindings | null;
}

/** Leaves out the leaving and former hosts that now belong to another deployment. */
export async function surveyHosts(
  context: DeployContext,
  locks: HostLocks,
  leaving: readonly NodeFolder[],
  records: readonly NodeRecord[],
): Promise<SurveyedNode[]> {
  const survey = (place: SurveyedNode['place']) => (folder: NodeFolder) =>
    surveyNode(context, folder, place, locks.find(folder));
  const nodes = await Promise.all([
    ...context.folders.map(survey('listed')),
    ...leaving.map(survey('leaving')),
  ]);
  for (const [at, folder] of [...context.folders, ...leaving].entries()) {
    const movedFrom = records.find(({ id }) => id === folder.id)?.movedFrom;
    // If the new address has data, the machine has only changed its address.
    if (movedFrom === undefined || nodes[at]!.found?.data !== null) continue;
    context.say(`${folder.id}: checking its former host ${movedFrom.login}`);
    nodes.push(await surveyFormerHost({ ...folder, ...movedFrom }));
  }
  return nodes.filter(({ place, found }) => place === 'listed' || !found?.isForeign);
}

async function surveyNode(
  context: DeployContext,
  folder: NodeFolder,
  place: SurveyedNode['place'],
  locked: LockedHost | undefined,
): Promise<SurveyedNode> {
  const { id, host, role, shard, isStore } = folder;
  const found = locked === undefined ? null : await readHost(locked);
  const installed = locked && installedSettings(locked);
  if (installed) context.cluster.addAddress(folder, installed);
  const mayAnswer = isStore && found?.service !== 'stopped';
  const store = mayAnswer ? await askStore(context, folder, found?.service === 'running') : null;
  return { id, host, role, shard, place, found, store };
}

/** A running node gets more time, because a busy machine can cause a timeout. */
async function askStore(
  context: DeployContext,
  folder: NodeFolder,
  isRunning: boolean,
): Promise<StoreFindings | null> {
  let store: StoreFindings | null = null;
  await waitOut(context, folder.id, isRunning ? settleMsOf(context) : 0, async () => {
    const status = await context.cluster.statusOrError(folder);
    if (status instanceof Error) return isTimeout(status) ? status.message : '';
    const { version, unready, info } = status;
    const cluster = info.get('raft_cluster_id') ?? '';
    const isServing = unready === '';
    const keys = keysIn(info);
    const mayBeReplaced = isServing && context.options.restore !== null;
    const isUnused =
      keys === 0 || (mayBeReplaced && (await context.cluster.hasOnlyBookkeeping(folder, info)));
    const level = numberIn(info, 'raft_feature_level');
    store = { isServing, version, cluster, level, keys, hasData: !isUnused };
    return '';
  });
  return store;
}

async function surveyFormerHost(folder: NodeFolder): Promise<SurveyedNode> {
  const { id, host, role, shard, login, service } = folder;
  const node = { id, host, role, shard, place: 'former', store: null } as const;
  let link: HostLink | undefined;
  try {
    link = await HostLink.open(login);
    const state = await link.call('hostState', service);
    // The address may have been a typing error, or have gone to another node since.
    const isOther = state.deployed !== null && state.deployed.identity !== folder.identity;
    return { ...node, found: { ...(await readHost({ folder, link, state })), isForeign: isOther } };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return { ...node, found: null };
  } finally {
    link?.close();
  }
}

async function readHost(host: LockedHost): Promise<HostFindings> {
  const { folder, link, state } = host;
  const { version, release, releases, deployed, installed, service } = state;
  const settings = installedSettings(host);
  // An operator who changes data_dir stops the node, and moves the data before deploying.
  const candidates = settings === null ? [folder.settings] : [folder.settings, settings];
  if (service !== 'stopped') candidates.reverse();
  let data: DataSummary | null = null;
  for (const each of folder.isStore ? candidates : [])
    data ??= await link.call('summarizeData', pathsOf({ ...folder, settings: each }));
  const identity = (installed ?? deployed)?.identity ?? folder.identity;
  const storeRole = settings?.value(atlasSettings.raftRole) === 'replica' ? 'replica' : 'voter';
  return {
    version,
    release,
    releases,
    role: settings && (folder.isStore ? storeRole : 'mail'),
    isCapped: installed !== null && hasLevelCap({ ...folder, files: installed.files }),
    service,
    data,
    isForeign: !isSameDeployment(identity, folder.identity),
  };
}

function installedSettings({ folder: { service }, state }: LockedHost): NodeSettings | null {
  const files = state.installed?.files ?? {};
  return configFileOf(service) in files ? new NodeSettings(service, files) : null;
}
