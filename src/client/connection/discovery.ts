// Finds store nodes by multicast. mDNS supplies candidates, and only those that pass the challenge
// are used.

import type { ConnectionOptions } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import type { ProvenIdentity } from '../../platform/crypto/discovery-proof.js';
import { findCandidates, type MdnsCandidate } from '../../platform/network/mdns.js';
import { ChallengeFailedError, challengeNode, dial } from './challenge.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface DiscoveryQuery {
  /** Discovery names. Each shard has its own. */
  readonly names: readonly string[];
  readonly secrets: readonly string[];
  /** Null for plaintext. An advertisement cannot turn TLS off. */
  readonly tls: ConnectionOptions | null;
}

export interface DiscoveredNode extends ProvenIdentity {
  readonly at: StoreHost;
}

export interface IgnoredCandidate {
  readonly address: string;
  readonly reason: string;
  /** False if the challenge did not complete, so the node may belong to this cluster after all. */
  readonly isForeign: boolean;
}

export interface DiscoveryResult {
  readonly nodes: readonly DiscoveredNode[];
  readonly ignored: readonly IgnoredCandidate[];
}

/** Rejects if multicast is unavailable. */
export async function discoverNodes(query: DiscoveryQuery): Promise<DiscoveryResult> {
  const candidates = await findCandidates(query.names);
  const checked = await Promise.all(candidates.map((candidate) => challenge(candidate, query)));
  // A node with several interfaces may respond on each of them.
  const nodes = new Map(
    checked.filter((each) => 'at' in each).map((node) => [node.nodeId + node.key, node]),
  );
  return { nodes: [...nodes.values()], ignored: checked.filter((each) => 'reason' in each) };
}

async function challenge(
  { host, port, tlsPort }: MdnsCandidate,
  { names, secrets, tls }: DiscoveryQuery,
): Promise<DiscoveredNode | IgnoredCandidate> {
  const at = { host, port: tls === null ? port : tlsPort };
  if (at.port === 0) {
    const reason = tls === null ? 'the node accepts only TLS' : 'the node has no TLS port';
    return { address: host, reason, isForeign: false };
  }
  const address = describeHost(at);
  try {
    const socket = dial(at, tls);
    const identity = await challengeNode(socket, secrets);
    socket.destroy();
    if (names.includes(identity.name)) return { ...identity, at };
    return { address, reason: `its discovery name is ${identity.name}`, isForeign: true };
  } catch (error) {
    return { address, reason: reasonOf(error), isForeign: error instanceof ChallengeFailedError };
  }
}

/**
 * The members that a client may use. Throws if there are none. If a wiped bootstrap node has
 * started a second cluster under the same name, every client chooses the one with more members.
 */
export function usableHosts({ nodes, ignored }: DiscoveryResult): StoreHost[] {
  const members = nodes.filter(({ state }) => state === 'member');
  if (members.length === 0) {
    const reasons = [
      ...nodes.map(({ at }) => `${describeHost(at)}: not a member yet`),
      ...ignored.map(({ address, reason }) => `${address}: ${reason}`),
    ];
    throw new Error(reasons.sort().join('; ') || 'no node responded to the multicast query');
  }
  const ranked = [...members].sort(
    (a, b) => b.members.length - a.members.length || (a.clusterId < b.clusterId ? -1 : 1),
  );
  return members
    .filter((node) => ranked.find(({ name }) => name === node.name)?.clusterId === node.clusterId)
    .map(({ at, clusterId }) => ({ ...at, clusterId }));
}
