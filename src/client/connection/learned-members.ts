// Learns the members of a Helios cluster from INFO, so a program survives the loss of all hosts
// in its URL. Also finds the hosts in that URL that would no longer work after a restart.

import { Cluster } from 'ioredis';
import { splitHostPort } from '../../base/host-port.js';
import type { Clock, Timer } from '../../platform/clock.js';
import type { StoreClient, StoreClients } from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface LearnedMember extends StoreHost {
  /** See identityIn(). */
  readonly identity: string;
}

export interface LearnedMembersParts {
  readonly clients: StoreClients;
  readonly clock: Clock;
  readonly reader: () => StoreClient;
  readonly isReady: (host: StoreHost) => Promise<boolean>;
}

const REFRESH_MS = 5_000;

function fieldIn(info: string, name: string): string {
  return new RegExp(`^${name}:(.*)$`, 'm').exec(info)?.[1] ?? '';
}

/** Identifies a member and its cluster. The default is the node that sent this reply to INFO. */
export function identityIn(info: string, uuid = fieldIn(info, 'raft_node_uuid')): string {
  return `${fieldIn(info, 'raft_cluster_id')} ${uuid}`;
}

function membersIn(info: string): LearnedMember[] {
  return [...info.matchAll(/^raft_endpoint\d+:uuid=([^,]+),addr=(\S+)/gm)].map(
    ([, uuid, address = '']) => {
      const { host, port } = splitHostPort(address);
      return { host, port: Number(port), identity: identityIn(info, uuid) };
    },
  );
}

export class LearnedMembers {
  /** The members that the URL does not list. */
  others: readonly LearnedMember[] = [];
  /** The hosts in the URL that have failed two checks in a row. */
  staleHosts: readonly string[] = [];
  readonly #parts: LearnedMembersParts;
  readonly #timer: Timer;
  #suspectHosts: readonly string[] = [];
  /** The members when the URL's hosts were last checked. */
  #checkedMembers = '';
  #isRefreshing = false;

  constructor(parts: LearnedMembersParts) {
    this.#parts = parts;
    this.#timer = parts.clock.every(REFRESH_MS, () => void this.#refresh());
  }

  /** Call for each new connection. */
  connected(): void {
    this.#checkedMembers = '';
    void this.#refresh();
  }

  close(): void {
    this.#timer.cancel();
  }

  async #refresh(): Promise<void> {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    const members = await this.#readMembers();
    if (members.length > 0) {
      const { hosts } = this.#parts.clients;
      // The address of a single node is only another route to it, which nobody has chosen.
      const hasPeers = members.length > 1 || this.others.length > 0;
      if (hasPeers) {
        this.others = members.filter((member) => hosts.indexOf(member) < 0);
        await this.#checkHosts(members.map(describeHost).sort());
      }
    }
    this.#isRefreshing = false;
  }

  /** Empty unless every shard has a leader, since other nodes may have an outdated membership. */
  async #readMembers(): Promise<LearnedMember[]> {
    const client = this.#parts.reader();
    if (client.status !== 'ready') return [];
    const nodes = client instanceof Cluster ? client.nodes('master') : [client];
    const infos = await Promise.all(nodes.map((node) => node.info('raft').catch(() => '')));
    return infos.every((info) => fieldIn(info, 'raft_leader') !== '')
      ? infos.flatMap(membersIn)
      : [];
  }

  /** A host may be a DNS name or a load balancer, so only a connection shows whether it works. */
  async #checkHosts(members: readonly string[]): Promise<void> {
    if (this.#checkedMembers === members.join() && this.#suspectHosts.length === 0) return;
    this.#checkedMembers = members.join();
    const { clients, isReady } = this.#parts;
    const ready = await Promise.all(clients.hosts.all.map(isReady));
    const failing = clients.hosts.all.filter((_, at) => !ready[at]).map(describeHost);
    // A member that is down will return. It matters only if no other host works.
    const suspects = failing.filter((host) => !ready.includes(true) || !members.includes(host));
    this.staleHosts = suspects.filter((host) => this.#suspectHosts.includes(host));
    this.#suspectHosts = suspects;
  }
}
