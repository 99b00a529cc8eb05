// The default connection limit never refuses a relay network, as in Postfix. Its connections are
// still counted, so that the counters show all clients. Any other connection stops counting once it
// has logged in. Configured limits have no such exemptions.

import { isInNetworks, type Network } from '../address/networks.js';
import type { Limit } from './limit.js';

const NEVER_REACHED = 1_000_000_000;

/** Kept outside the rows, because the rows of all versions are compared in heartbeats. */
const exemptions = new WeakMap<
  Limit,
  { readonly networks: readonly Network[]; readonly limit: Limit }
>();

export function exemptFromConnectionLimit(
  defaults: readonly Limit[],
  networks: readonly Network[],
): void {
  for (const row of defaults.filter(({ of }) => of === 'connections')) {
    exemptions.set(row, { networks, limit: { ...row, max: NEVER_REACHED, burst: NEVER_REACHED } });
  }
}

/** False for an override, and for the variant that a relay network gets. */
export function isDefaultConnectionLimit(limit: Limit): boolean {
  return exemptions.has(limit);
}

/** An override is not a default row, so it applies to relay networks too. */
export function limitForClient(limit: Limit, client: string): Limit {
  const exemption = exemptions.get(limit);
  return exemption !== undefined && isInNetworks(exemption.networks, client)
    ? exemption.limit
    : limit;
}
