// helios-cli deploy --uninstall: removes the services, their files and the package from the hosts.

import { resolve } from 'node:path';
import { pluralize } from '../../base/quantities.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { CliError } from '../admin/errors.js';
import { LOCAL_BACKUPS } from '../init/templates.js';
import type { HostLocks, LockedHost } from './locks.js';
import type { NodeFolder } from './node-folder.js';
import { NodeSettings } from './node-settings.js';
import { dataDirectoryOf, memberIdOf } from './preflight.js';
import { configFileOf, SERVICE_HOME } from './protocol.js';
import { type DeployContext, type DeployOperation, forEachNode, isSelected } from './run.js';

export class Uninstallation implements DeployOperation {
  readonly #context: DeployContext;
  readonly #locks: HostLocks;
  readonly #leaving: readonly LockedHost[];
  readonly #actions: Record<string, string> = {};

  /** `leaving` has the nodes that have left the inventory, but are still installed. */
  constructor(context: DeployContext, locks: HostLocks, leaving: readonly LockedHost[]) {
    this.#context = context;
    this.#locks = locks;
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
    // Mail nodes come first, because they need the store to finish their deliveries.
    const hosts = selected.map((folder) => this.#locks.hostOf(folder));
    for (const { folder, link } of hosts) {
      this.#actions[folder.id] = 'uninstall';
      context.say(`${folder.id}: ${isDryRun ? 'would uninstall' : 'uninstalling'}`);
      if (!isDryRun) await link.call('uninstall');
    }
    for (const host of hosts.filter(({ folder }) => folder.isStore))
      await this.#delete(host, dataDirectories.get(host.folder)!);
    if (isDryRun) return [];
    const kept = [...(deletesData ? [] : ['data']), ...(deletesBackups ? [] : ['backups'])];
    const rest = kept.length > 0 ? ` Kept the ${kept.join(' and the ')}.` : '';
    return [`Uninstalled ${pluralize(hosts.length, 'node')}.${rest}`];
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
    const used = isInstalled ? new NodeSettings(service, baseline) : settings;
    const raft = used.given(atlasSettings.raftDataDir);
    return [dataDirectoryOf(used), ...(raft ? [resolve(SERVICE_HOME, raft)] : [])];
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

  async #delete({ folder, link }: LockedHost, dataDirectories: readonly string[]): Promise<void> {
    const { options, say, warn } = this.#context;
    const { id, backupDirectory, backupTo } = folder;
    const verb = options.isDryRun ? 'would delete' : 'deleting';
    if (options.deletesData) {
      say(`${id}: ${verb} the data in ${dataDirectories.join(' and ')}`);
      if (!options.isDryRun) {
        for (const path of dataDirectories) await link.call('deleteData', path, backupDirectory);
        await link.call('saveRestoreRecord', null);
      }
    }
    if (!options.deletesBackups) return;
    if (backupDirectory === '' && backupTo !== '') warn(`the backups in ${backupTo} are kept`);
    const directory = backupDirectory || LOCAL_BACKUPS;
    say(`${id}: ${verb} the backups in ${directory}`);
    if (!options.isDryRun) await link.call('deleteBackups', directory);
  }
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
