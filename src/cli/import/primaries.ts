// Finds the servers to import from: one standalone primary, or every primary of a Redis Cluster.

import { keyCounts } from '../../base/protocol/info-reply.js';
import { CliError } from '../frame/errors.js';
import type { NodeAddress, NodeCredentials } from '../frame/node-client.js';
import type { Sentinels } from './sentinels.js';
import { Source } from './source.js';

type SlotRange = readonly [first: number, last: number, [string | null, number, id: string]];

export const RESHARDING_MESSAGE =
  'slots of the source cluster are migrating or have changed owner: repeat the command once the ' +
  'cluster is stable';

export class Primaries {
  readonly sources: readonly Source[];
  /** The slot owners at the start; null for a standalone server. */
  readonly #initialSlotOwners: string | null;
  readonly #sentinels: Sentinels | null;

  private constructor(
    sources: readonly Source[],
    layout: string | null,
    sentinels: Sentinels | null,
  ) {
    this.sources = sources;
    this.#initialSlotOwners = layout;
    this.#sentinels = sentinels;
  }

  static async discover(
    at: NodeAddress,
    access: NodeCredentials,
    sentinels: Sentinels | null,
  ): Promise<Primaries> {
    const seed = new Source(at, access);
    try {
      const info = await seed.info();
      if ((info.redis_mode ?? info.server_mode) === 'sentinel') {
        throw new CliError(`${seed.address} is a Sentinel: name its master with --sentinel-master`);
      }
      if (info.cluster_enabled === '1') return await Primaries.#discoverCluster(seed);
      if (info.role === 'slave') {
        const primary = `${info.master_host}:${info.master_port}`;
        throw new CliError(`${seed.address} is a replica: use its primary, ${primary}`);
      }
      return new Primaries([new Source(at, access)], null, sentinels);
    } finally {
      seed.close();
    }
  }

  static async #discoverCluster(seed: Source): Promise<Primaries> {
    const ranges = await slotRanges(seed);
    const sources = new Map<string, Source>();
    for (const [, , [host, port, id]] of ranges) {
      // An empty endpoint means the host that was asked.
      if (!sources.has(id))
        sources.set(id, new Source({ host: host || seed.at.host, port }, seed.access));
    }
    if (sources.size === 0) throw new CliError(`the cluster of ${seed.address} serves no slots`);
    return new Primaries([...sources.values()], formatSlotOwners(ranges), null);
  }

  get isCluster(): boolean {
    return this.#initialSlotOwners !== null;
  }

  async keyCounts(): Promise<ReadonlyMap<number, number>> {
    return keyCounts(await Promise.all(this.sources.map((source) => source.info())));
  }

  /**
   * Rejects unless these servers still own the same keys. A key that moves between primaries could
   * be missed: their streams have no common order.
   */
  async checkStable(): Promise<void> {
    await this.#sentinels?.checkPrimary();
    if (this.#initialSlotOwners === null) return;
    for (const source of this.sources) {
      const isMigrating = /\[\d+-[<>]-/.test(String(await source.ask(['CLUSTER', 'NODES'])));
      if (isMigrating || formatSlotOwners(await slotRanges(source)) !== this.#initialSlotOwners) {
        throw new CliError(RESHARDING_MESSAGE);
      }
    }
  }

  close(): void {
    for (const source of this.sources) source.close();
  }
}

async function slotRanges(source: Source): Promise<readonly SlotRange[]> {
  const ranges = (await source.ask(['CLUSTER', 'SLOTS'])) as readonly SlotRange[];
  return ranges.toSorted(([a], [b]) => a - b);
}

function formatSlotOwners(ranges: readonly SlotRange[]): string {
  return ranges.map(([first, last, [, , id]]) => `${first}-${last} ${id}`).join();
}
