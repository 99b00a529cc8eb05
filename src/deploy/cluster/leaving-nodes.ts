// The nodes that have left the inventory, and may still be installed on their hosts.

import { CliError } from '../../cli/frame/errors.js';
import { forgetNode } from '../../client/coordination/cluster.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { type NodeFolder, readLeavingFolders } from '../files/node-folder.js';
import { HostBusyError, type HostLocks, type LockedHost } from '../hosts/locks.js';
import { CONFIG_DIRECTORY } from '../hosts/protocol.js';
import { Deployment } from '../init/deployment.js';
import { DeploymentDirectory } from '../init/directory.js';
import { replaceData } from '../restore/host-data.js';
import { uninstallNode } from '../rollout/uninstall.js';
import { type DeployContext, settleMsOf, waitOut } from '../run.js';

export class LeavingNodes {
  readonly folders: readonly NodeFolder[];
  /** The locked hosts on which a leaving node is installed. */
  readonly hosts: LockedHost[] = [];
  /** Why ssh failed, by node. */
  readonly unreachable = new Map<NodeFolder, string>();
  readonly #context: DeployContext;
  readonly #path: string;

  constructor(context: DeployContext, directory: DeploymentDirectory) {
    this.#context = context;
    this.#path = directory.path;
    this.folders = readLeavingFolders(directory);
  }

  async lock(locks: HostLocks): Promise<void> {
    for (const folder of this.folders) {
      try {
        const host = await locks.lock(folder);
        // The machine may have been reinstalled, or given to another deployment.
        const history = `${CONFIG_DIRECTORY}/.installed-${folder.identity}`;
        if (!(await host.link.call('exists', history))) continue;
        this.hosts.push(host);
      } catch (error) {
        if (!(error instanceof CliError) || error instanceof HostBusyError) throw error;
        this.unreachable.set(folder, error.message);
      }
      this.#context.cluster.addAddress(folder, folder.settings);
    }
  }

  /** Uninstalls a node that is not a member any more, and deletes its folder. Keeps its data. */
  async retire(folder: NodeFolder): Promise<void> {
    const context = this.#context;
    const { id, host, service, isStore } = folder;
    const locked = this.hosts.find((each) => each.folder === folder);
    if (locked !== undefined) {
      context.say(`${id}: uninstalling`);
      await locked.link.call('stopService', service);
      // A later node on this host must start empty.
      if (isStore) await replaceData(context, folder, isoTime(Date.now()), null);
      await uninstallNode(locked);
    } else if (this.unreachable.has(folder)) {
      context.warn(`${id} is unreachable. If ${host} returns, disable ${service} there`);
    }
    if (!isStore) await this.#forgetMailNode(folder);
    const directory = new DeploymentDirectory(this.#path);
    Deployment.open(directory).noteRetired(id);
    directory.commit();
  }

  /** The store would report a mail node that has crashed as failed, permanently. */
  async #forgetMailNode({ id, service, settings }: NodeFolder): Promise<void> {
    const context = this.#context;
    const name = settings.given(mailSettings.nodeId) ?? id;
    const namespace = settings.value(mailSettings.namespace);
    const obstacle = await waitOut(context, id, settleMsOf(context), async () => {
      const outcome = await context.cluster.use(null, async (session) =>
        forgetNode(await session.store(), namespace, name),
      );
      return outcome === 'removed' || outcome === 'unknown' ? '' : 'it is still running';
    });
    if (obstacle !== '') throw new CliError(`${id}: ${obstacle}. Stop ${service} on its host`);
  }
}
