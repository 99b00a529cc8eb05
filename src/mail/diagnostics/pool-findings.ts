// What `doctor` finds about pools of source addresses.

import { escapeControls } from '../../base/text/visible-text.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { clockOf, type JobStore, nullIfDenied } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { mayMatchLogin } from '../admin/known-logins.js';
import { sendingNodes } from '../lists/sending-nodes.js';
import type { PoolFacts } from '../queue/destination-status.js';
import { QueueLayout } from '../queue-layout.js';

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
  return [...pools].flatMap(missingAddresses);
}

/** Mail without an address is parked under the name of its pool (mail/deliver/pool-sender.ts). */
export async function undefinedPoolFindings(
  store: JobStore,
  namespace: string,
  nodes: readonly ClusterNode[],
): Promise<Finding[]> {
  const running = nodes.filter(({ isRunning }) => isRunning);
  if (running.length === 0) return [];
  const defined = running.flatMap(({ facts }) => Object.keys(facts.pools ?? {}));
  const parked = (await store.command(
    'zrange',
    new QueueLayout(namespace).key('parking'),
    '0',
    '-1',
  )) as unknown[];
  return parked
    .flatMap((name) => /^pool:([\w-]+)$/.exec(String(name))?.[1] ?? [])
    .filter((pool) => !defined.includes(pool))
    .map((pool) => ({
      level: 'problem',
      member: '',
      what: `mail waits for the pool ${pool}, which no running node defines`,
      advice:
        'If you have removed the pool, its mail leaves shortly, provided that the node which ' +
        'accepted it is in service or the pool was shared. Otherwise, define the pool again.',
    }));
}

export async function unknownLoginFindings(
  store: JobStore,
  namespace: string,
  nodes: readonly ClusterNode[],
): Promise<Finding[]> {
  const running = nodes.filter(({ isRunning }) => isRunning);
  const withPools = running.filter(({ facts }) => Object.keys(facts.pools ?? {}).length > 0);
  const source = { store, namespace, nodes: withPools, sealed: null };
  const sending = (await sendingNodes(source, clockOf(store).now()).catch(nullIfDenied)) ?? [];
  const routes = sending.flatMap(({ profile }) => profile?.loginRoutes ?? []);
  const unknown: string[] = [];
  for (const login of new Set(routes.map((route) => route.login)))
    if (!(await mayMatchLogin(store, namespace, running, login))) unknown.push(login);
  return unknown.map((login) => ({
    level: 'warning',
    member: '',
    what: `next_hop.login_pools: no node knows the login ${escapeControls(login)}`,
    advice:
      'If the name is misspelt, the mail of the intended login leaves from another address. ' +
      'Correct the name, or add the login.',
  }));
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
      advice:
        `${effect} Assign the address to an interface of a node, or correct next_hop.pools. ` +
        'For shared settings, use helios-cli smtp settings apply FILE.',
    },
  ];
}
