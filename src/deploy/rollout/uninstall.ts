// helios-cli deploy --uninstall: removes the services, their files and the package from the hosts.

import { pluralize } from '../../base/text/quantities.js';
import { CliError } from '../../cli/frame/errors.js';
import type { NodeFolder } from '../files/node-folder.js';
import { NodeSettings } from '../files/node-settings.js';
import type { HostLocks, LockedHost } from '../hosts/locks.js';
import { configFileOf, type OwnedBackup } from '../hosts/protocol.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { shardsOf } from '../init/inventory.js';
import { LOCAL_BACKUPS } from '../init/templates.js';
import { planShard } from '../restore/data-plan.js';
import {
  type DeployContext,
  type DeployOperation,
  enforce,
  forEachNode,
  isSelected,
} from '../run.js';
import { planLines } from './plan-text.js';
import { memberIdOf } from './preflight.js';

export class Uninstallation implements DeployOperation {
  readonly #context: DeployContext;
  readonly #locks: HostLocks;
  readonly #leaving: readonly LockedHost[];
  readonly #survey: readonly SurveyedNode[];
  readonly #actions: Record<string, string> = {};

  /** `leaving` has the nodes that have left the inventory, but are still installed. */
  constructor(
    context: DeployContext,
    locks: HostLocks,
    leaving: readonly LockedHost[],
    survey: readonly SurveyedNode[],
  ) {
    this.#context = context;
    this.#locks = locks;
    this.#survey = survey;
    this.#leaving = context.options.ids.length === 0 ? leaving : [];
  }

  get changes(): object {
    return { nodes: this.#actions };
  }

  get hasChanged(): boolean {
    return !this.#context.options.isDryRun && Object.keys(this.#actions).length > 0;
  }

  async run(): Promise<string[]> {
    const context = this.#context;
    const { isDryRun, deletesData, deletesBackups } = context.options;
    const selected = [
      ...context.folders.filter((folder) => isSelected(context, folder)),
      ...this.#leaving.map(({ folder }) => folder),
    ].sort((a, b) => Number(a.isStore) - Number(b.isStore));
    const dataDirectories = new Map<NodeFolder, string[]>();
    await forEachNode(selected, async (folder) => {
      dataDirectories.set(folder, await this.#check(this.#locks.hostOf(folder)));
    });
    this.#plan(selected);
    // Mail nodes come first, because they need the store to finish their deliveries.
    const hosts = selected.map((folder) => this.#locks.hostOf(folder));
    const clusters = await noteClusters(hosts, this.#survey, isDryRun);
    for (const { folder, link } of hosts) {
      this.#actions[folder.id] = 'uninstall';
      context.say(`${folder.id}: ${isDryRun ? 'would uninstall' : 'uninstalling'}`);
      if (!isDryRun) await link.call('uninstall');
    }
    for (const host of hosts.filter(({ folder }) => folder.isStore)) {
      if (deletesData) await this.#deleteData(host, dataDirectories.get(host.folder)!);
      if (deletesBackups) await this.#deleteBackups(host, clusters);
    }
    if (isDryRun) return [];
    const kept = [...(deletesData ? [] : ['data']), ...(deletesBackups ? [] : ['backups'])];
    const rest = kept.length > 0 ? ` Kept the ${kept.join(' and the ')}.` : '';
    return [`Uninstalled ${pluralize(hosts.length, 'node')}.${rest}`];
  }

  #plan(selected: readonly NodeFolder[]): void {
    const { options, folders, say } = this.#context;
    const after = ({ id, place, found }: SurveyedNode): string => {
      if (place === 'former' || !selected.some((folder) => folder.id === id)) return 'unchanged';
      const data = options.deletesData ? 'its data is deleted' : 'the same data';
      return found?.data ? `not installed; ${data}` : 'not installed';
    };
    for (const line of planLines(this.#survey, after)) say(line);
    const plans = shardsOf(folders).map((number) =>
      planShard(options, {
        name: `shard ${number}`,
        nodes: this.#survey.filter(({ shard }) => shard === number),
        restored: null,
        resumesRestore: false,
        hasServed: false,
        newestBackup: null,
      }),
    );
    enforce(this.#context, plans);
  }

  /** Returns the node's data directories. */
  async #check(host: LockedHost): Promise<string[]> {
    const { folder, link } = host;
    const { service, settings, isStore } = folder;
    await claimInstalled(host);
    const { problems, baseline } = await link.call('inspect');
    if (problems.length > 0) throw new CliError(problems.join('\n'));
    if (!isStore) return [];
    await this.#refuseMember(host);
    const isInstalled = configFileOf(service) in baseline;
    return (isInstalled ? new NodeSettings(service, baseline) : settings).dataDirectories;
  }

  async #refuseMember({ folder, link }: LockedHost): Promise<void> {
    const context = this.#context;
    if (context.folders.every((each) => !each.isStore || isSelected(context, each))) return;
    if (context.options.deletesBackups) {
      throw new CliError('the remaining store nodes may need its backups. Omit --delete-backups');
    }
    const isStopped = (await link.call('state')).state === 'stopped';
    if (isStopped && !context.options.deletesData) return;
    const view = await context.cluster.view(isStopped ? null : folder);
    if (typeof view === 'string') throw new CliError(`its membership cannot be checked: ${view}`);
    if (view.members.some(({ id }) => id === memberIdOf(folder)))
      throw new CliError('it is a member of the cluster. Use "helios-cli init remove" instead');
  }

  async #deleteData({ folder, link }: LockedHost, directories: readonly string[]): Promise<void> {
    const { options, say } = this.#context;
    const verb = options.isDryRun ? 'would delete' : 'deleting';
    say(`${folder.id}: ${verb} the data in ${directories.join(' and ')}`);
    if (options.isDryRun) return;
    for (const path of directories) await link.call('deleteData', path, folder.backupDirectory);
    await link.call('saveRestoreRecord', null);
  }

  async #deleteBackups({ folder, link }: LockedHost, clusters: readonly string[]): Promise<void> {
    const { options, say, warn } = this.#context;
    const { id, backupDirectory, backupTo } = folder;
    if (backupDirectory === '' && backupTo !== '') warn(`the backups in ${backupTo} are kept`);
    const directory = backupDirectory || LOCAL_BACKUPS;
    const backups = await link.call('listBackupOwners', directory);
    const deletable = ownBackups(backups, clusters);
    const kept = backups.map(({ name }) => name).filter((name) => !deletable.includes(name));
    const verb = options.isDryRun ? 'would delete' : 'deleting';
    say(`${id}: ${verb} ${pluralize(deletable.length, 'backup')} in ${directory}`);
    if (kept.length > 0)
      warn(`keeping the backups of other clusters in ${directory}: ${kept.join(', ')}`);
    if (!options.isDryRun) await link.call('deleteBackups', directory, deletable);
  }
}

/**
 * The names of the backups that `clusters` took. A related cluster does not count, because it may
 * be the one from which a test cluster was restored.
 */
export function ownBackups(backups: readonly OwnedBackup[], clusters: readonly string[]): string[] {
  const isShared = backups.some(({ cluster }) => cluster !== '' && !clusters.includes(cluster));
  // In a shared location, an unfinished backup may be one that another cluster is writing.
  return backups
    .filter(({ cluster }) => (cluster === '' ? !isShared : clusters.includes(cluster)))
    .map(({ name }) => name);
}

/** Makes the hosts remember the cluster whose data they have. Returns all that they have had. */
export async function noteClusters(
  hosts: readonly LockedHost[],
  survey: readonly SurveyedNode[],
  isDryRun = false,
): Promise<string[]> {
  const clusters: string[] = [];
  for (const { folder, link } of hosts.filter((host) => host.folder.isStore)) {
    const { found } = survey.find(({ id }) => id === folder.id) ?? {};
    const present = found?.data && !found.isForeign ? [found.data.cluster] : [];
    const noted = await link.call('noteClusters', folder.identity, isDryRun ? [] : present);
    clusters.push(...present, ...noted);
  }
  return clusters;
}

/** Stops the node, and removes its files and its package. Keeps its data and backups. */
export async function uninstallNode(host: LockedHost): Promise<void> {
  await claimInstalled(host);
  await host.link.call('uninstall');
}

function claimInstalled({ folder, link, state }: LockedHost): Promise<void> {
  const { service, identity, files } = folder;
  const { release } = state;
  return link.call('claim', { service, identity, files, release, backupDirectory: '' });
}
