// Which addresses of the pools this node has, and which the other nodes have.
//
// For the mail of a pool, each of its addresses takes the place of a node: it has its own standings
// and pauses, and its peers are the pool's other addresses, on this node or on another.

import { canonicalIp } from '../../../base/addresses/ip-address.js';
import type { InterfaceAddress } from '../../platform/mail-platform.js';
import type { AvoidedGroups } from '../../queue/avoided-groups.js';
import type { DeliveringNode, PoolFacts } from '../../queue/destination-status.js';
import { withAddress, withPool } from '../../queue/source-groups.js';
import type { PoolAddress } from '../routing/pools.js';
import type { Destination } from '../routing/routing.js';
import { acceptedFrom, type TrackRecord } from './track-record.js';

interface PoolMembersOptions {
  readonly pools: ReadonlyMap<string, readonly PoolAddress[]>;
  readonly interfaces: () => readonly InterfaceAddress[];
  /** The other nodes that deliver mail. Never rejects. */
  readonly nodes: () => Promise<readonly DeliveringNode[]>;
  readonly record: TrackRecord;
  readonly avoided: AvoidedGroups;
}

/** Longer than the time between two checks. */
const AVOID_MS = 2_500;

export class PoolMembers {
  readonly #options: PoolMembersOptions;
  #interfaces: readonly string[] = [];

  constructor(options: PoolMembersOptions) {
    this.#options = options;
    this.#readInterfaces();
  }

  get heartbeat(): PoolFacts {
    const entries = [...this.#options.pools].map(([pool, items]) => [
      pool,
      Object.fromEntries(items.map(({ address }) => [address, this.isLocal(address)])),
    ]);
    return Object.fromEntries(entries);
  }

  isLocal(address: string): boolean {
    // Linux lists only the first address of the loopback network.
    if (address.startsWith('127.') && this.#interfaces.includes('127.0.0.1')) return true;
    return this.#interfaces.includes(address);
  }

  /** The addresses of the pool that other nodes have, and this node has not. */
  async remoteAddresses(pool: string): Promise<string[]> {
    const all = (await this.#options.nodes()).flatMap((node) => addressesOf(node, pool));
    return [...new Set(all)].filter((address) => !this.isLocal(address));
  }

  /** Those who could deliver in place of this node, or of the chosen address. Never rejects. */
  async peersOf({
    pool,
    source,
    otherSources = [],
  }: Destination): Promise<readonly DeliveringNode[]> {
    const nodes = await this.#options.nodes();
    if (pool === undefined || source === undefined) return nodes;
    return otherSources.flatMap((address) => {
      const holder = this.isLocal(address)
        ? this.#options.record.outcomes
        : nodes.find((node) => addressesOf(node, pool).includes(address));
      if (holder === undefined) return [];
      const { rescued, confirmed } = holder;
      const accepted = acceptedFrom(address, holder.accepted);
      return { id: address, source: address, rescued, confirmed, accepted, pools: {} };
    });
  }

  /** Call once per second, since addresses move. Leases then skip what only others can send. */
  async check(): Promise<void> {
    const { pools, avoided } = this.#options;
    this.#readInterfaces();
    for (const [pool, items] of pools) {
      const remote = await this.remoteAddresses(pool);
      for (const address of remote) avoided.add(withAddress('', address), AVOID_MS);
      if (remote.length > 0 && !items.some(({ address }) => this.isLocal(address)))
        avoided.add(withPool('', pool), AVOID_MS);
    }
  }

  #readInterfaces(): void {
    const { pools, interfaces } = this.#options;
    if (pools.size > 0) this.#interfaces = interfaces().map(({ address }) => canonicalIp(address));
  }
}

function addressesOf({ pools }: DeliveringNode, pool: string): string[] {
  return Object.entries(pools[pool] ?? {}).flatMap(([address, has]) => (has ? address : []));
}
