// Lets a configuration that lists nobody start a cluster only once. After its data directory was
// emptied, such a node cannot tell a first start from a later one. It would start a second cluster,
// and grant locks that the first one still holds. So while the node has other members, it keeps a
// file beside its data directory, and an empty node that finds the file waits for its cluster.

import { resolve } from 'node:path';
import type { Logger } from '../../../observe/logger.js';
import type { Disk } from '../../../platform/files/disk.js';
import type { Roster } from '../../raft/types.js';
import type { Config } from '../../settings/load.js';
import { seeksCluster } from './seed-nodes.js';

export class MemberMark {
  /** True if this node is empty, and must not start a cluster because it belongs to one. */
  forbidsBootstrap = false;
  readonly #config: Config;
  readonly #disk: Disk;
  readonly #logger: Logger;
  readonly #path: string;
  /** Whether the file should exist. A failed change is tried again at the next start. */
  #isMarked = false;
  #lastChange: Promise<void> = Promise.resolve();

  constructor(config: Config, disk: Disk, logger: Logger) {
    this.#config = config;
    this.#disk = disk;
    this.#logger = logger;
    this.#path = `${resolve(config.dataDir)}.member`;
  }

  /** `isEmpty`: the node has no data, and knows no members. */
  async open(isEmpty: boolean): Promise<void> {
    if (!mayBootstrapAlone(this.#config)) return;
    this.#isMarked = await this.#disk.exists(this.#path);
    this.forbidsBootstrap = isEmpty && this.#isMarked;
    if (!this.forbidsBootstrap) return;
    this.#logger.warn('This empty node was a member of a cluster: waiting to be added again', {
      next: `to start a new cluster instead, delete ${this.#path} and restart the node`,
    });
  }

  /** Call with each committed roster. */
  follow({ clusterId, members }: Roster): void {
    const { raftNodeId } = this.#config;
    const isMarked = members.length > 1 && members.some(({ id }) => id === raftNodeId);
    if (isMarked === this.#isMarked || !mayBootstrapAlone(this.#config)) return;
    this.#isMarked = isMarked;
    this.#lastChange = this.#lastChange.then(() =>
      isMarked ? this.#write(clusterId) : this.#remove(),
    );
  }

  /** Resolves when no change is in progress. */
  close(): Promise<void> {
    return this.#lastChange;
  }

  async #write(clusterId: string): Promise<void> {
    const text =
      `${this.#config.raftNodeId} is a member of the Helios cluster ${clusterId}.\n` +
      'While this file exists, the node does not start a new cluster after losing its data.\n';
    await this.#disk.replaceFile(this.#path, Buffer.from(text)).catch((error: unknown) => {
      this.#logger.warn('This node would start a second cluster if it lost its data', {
        error,
        next: 'give it peers or seed_nodes, or let it create files beside its data directory',
      });
    });
  }

  async #remove(): Promise<void> {
    await this.#disk.remove(this.#path).catch((error: unknown) => {
      this.#logger.debug('Member file not removed', { path: this.#path, error });
    });
  }
}

/** True if an empty node with this configuration starts a cluster without any other node. */
function mayBootstrapAlone(config: Config): boolean {
  const { raftEnabled, raftMembers, raftBootstrap, discoveryMdns } = config;
  if (!raftEnabled) return false;
  if (raftMembers.length > 0) return raftMembers.length === 1;
  return !seeksCluster(config) && (raftBootstrap || !discoveryMdns);
}
