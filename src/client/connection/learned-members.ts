// Learns the members of a Helios cluster from INFO, so a program survives the loss of all hosts
// in its URL. Also finds the hosts in that URL that would no longer work after a restart.

import { Cluster } from 'ioredis';
import { splitHostPort } from '../../base/addresses/host-port.js';
import { hasErrorCode } from '../../base/protocol/error-replies.js';
import { type InfoReply, parseInfo } from '../../base/protocol/info-reply.js';
import type { Logger } from '../../observe/logger.js';
import type { NodeProbes } from './node-probes.js';
import type { StoreClient, StoreClients } from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface LearnedMember extends StoreHost {
  /** See identityIn(). */
  readonly identity: string;
}

/** Identifies a member and its cluster. The default is the node that sent this reply to INFO. */
export function identityIn(info: InfoReply, uuid = info.raft_node_uuid ?? ''): string {
  return `${info.raft_cluster_id ?? ''} ${uuid}`;
}

export function membersIn(info: InfoReply): LearnedMember[] {
  return Object.entries(info).flatMap(([name, value]) => {
    const [, uuid, address] = /^uuid=([^,]+),addr=(\S+)/.exec(value) ?? [];
    if (!/^raft_endpoint\d+$/.test(name) || address === undefined) return [];
    const { host, port } = splitHostPort(address);
    return [{ host, port: Number(port), identity: identityIn(info, uuid) }];
  });
}

function hasDisconnectedPeer(info: InfoReply): boolean {
  return Object.entries(info).some(
    ([name, value]) => /^raft_peer\d+$/.test(name) && value.includes('connected=false'),
  );
}

export class LearnedMembers {
  /** The members that the URL does not list. */
  others: readonly LearnedMember[] = [];
  /** The hosts in the URL that have failed two checks in a row. */
  staleHosts: readonly string[] = [];
  readonly #clients: StoreClients;
  readonly #probes: NodeProbes;
  readonly #log: Logger;
  #suspectHosts: readonly string[] = [];
  /** The members when the URL's hosts were last checked. */
  #checkedMembers = '';
  /** The server is not Helios, or the user may not run INFO. */
  #isUnsupported = false;

  constructor(clients: StoreClients, probes: NodeProbes, log: Logger) {
    this.#clients = clients;
    this.#probes = probes;
    this.#log = log;
  }

  /** Call for each new connection. */
  connected(): void {
    this.#checkedMembers = '';
    this.#isUnsupported = false;
  }

  async refresh(client: StoreClient): Promise<void> {
    if (this.#isUnsupported || client.status !== 'ready') return;
    const infos = await this.#readInfos(client);
    const members = infos.flatMap(membersIn);
    // The address of a node that was always alone is only another route, which nobody has chosen.
    if (members.length <= (this.others.length > 0 ? 0 : 1)) return;
    this.others = members.filter((member) => this.#clients.hosts.indexOf(member) < 0);
    const isDegraded = infos.some(hasDisconnectedPeer);
    // The check could not blame a host now, and all clients would make it right after a crash.
    if (isDegraded && this.#usesListedHost(client)) return;
    await this.#checkHosts(members.map(describeHost).sort(), isDegraded);
  }

  #usesListedHost(client: StoreClient): boolean {
    const clients = this.#clients;
    return !(client instanceof Cluster) && clients.hosts.indexOf(clients.hostOf(client)) >= 0;
  }

  /** Empty unless every shard has a leader, since other nodes may have an outdated membership. */
  async #readInfos(client: StoreClient): Promise<InfoReply[]> {
    const nodes = client instanceof Cluster ? client.nodes('master') : [client];
    try {
      const infos = (await Promise.all(nodes.map((node) => node.info('raft')))).map(parseInfo);
      this.#isUnsupported = infos.some((info) => info.raft_enabled === undefined);
      return infos.every((info) => info.raft_leader) ? infos : [];
    } catch (error) {
      this.#isUnsupported = hasErrorCode(error, 'NOPERM');
      return [];
    }
  }

  /** A host may be a DNS name or a load balancer, so only a connection shows whether it works. */
  async #checkHosts(members: readonly string[], isDegraded: boolean): Promise<void> {
    const state = `${members} ${isDegraded}`;
    if (this.#checkedMembers === state && this.#suspectHosts.length === 0) return;
    this.#checkedMembers = state;
    const hosts = this.#clients.hosts.all;
    const ready = await Promise.all(hosts.map((host) => this.#probes.isReadyWithoutLogin(host)));
    const failing = hosts.filter((_, at) => !ready[at]).map(describeHost);
    // A member that is down will return. It matters only if no other host works.
    const mayBeMember = (host: string): boolean => isDegraded || members.includes(host);
    const suspects = ready.includes(true) ? failing.filter((host) => !mayBeMember(host)) : failing;
    const stale = suspects.filter((host) => this.#suspectHosts.includes(host));
    if (stale.some((host) => !this.staleHosts.includes(host))) {
      this.#log.warn('The store URL lists hosts that are not working members', { hosts: stale });
    }
    this.staleHosts = stale;
    this.#suspectHosts = suspects;
  }
}
