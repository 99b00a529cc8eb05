// What `doctor` finds about pools of source addresses, from the heartbeats of the mail nodes.

import type { ClusterNode } from '../client/coordination/view.js';
import { nodesWithoutPools, type PoolFacts } from '../mail/queue/destination-status.js';
import type { Finding } from './findings.js';

export function poolFindings(nodes: readonly ClusterNode[]): Finding[] {
  /** By pool and address: whether a node that delivers has it. */
  const pools = new Map<string, Map<string, boolean>>();
  for (const { state, facts } of nodes.filter(({ isRunning }) => isRunning)) {
    const delivers = state === 'active' && facts.delivers === true;
    for (const [pool, addresses] of Object.entries((facts.pools ?? {}) as PoolFacts)) {
      const known = pools.get(pool) ?? new Map<string, boolean>();
      for (const [address, has] of Object.entries(addresses))
        known.set(address, known.get(address) === true || (has && delivers));
      pools.set(pool, known);
    }
  }
  const outdated = pools.size === 0 ? [] : nodesWithoutPools(nodes);
  return [...[...pools].flatMap(missingAddresses), ...outdated.map(outdatedNode)];
}

function missingAddresses([pool, addresses]: [string, Map<string, boolean>]): Finding[] {
  const missing = [...addresses].flatMap(([address, isHeld]) => (isHeld ? [] : address));
  if (missing.length === 0) return [];
  const isStopped = missing.length === addresses.size;
  const effect = isStopped ? 'Its mail waits.' : 'Its other addresses send the mail.';
  return [
    {
      level: isStopped ? 'problem' : 'warning',
      member: '',
      what: `no running node has ${missing.join(', ')} of the pool ${pool}`,
      advice: `${effect} Assign the address to an interface of a node, or correct next_hop.pools.`,
    },
  ];
}

function outdatedNode(id: string): Finding {
  return {
    level: 'problem',
    member: '',
    what: `SMTP node ${id} is too old for pools, and sends their mail from its own address`,
    advice: 'Upgrade it. Until then, the other nodes defer logins and senders that have a pool.',
  };
}
