// The two levels at which a node shares scarce resources among clients. One party often controls
// neighbouring addresses, so a site competes with other sites, and its clients with each other.

import { isIP } from 'node:net';
import { canonicalIp, clientNetwork, networkName } from '../../base/addresses/ip-address.js';

export interface ClientGroups {
  /** An address, or the /64 of a public IPv6 address, as in the rate limits. */
  readonly client: string;
  /** The /24 or /48 that contains the client. */
  readonly site: string;
}

export function clientGroupsOf(address: string): ClientGroups {
  const ip = canonicalIp(address);
  const family = isIP(ip);
  const site = family === 0 ? ip : networkName(ip, family === 4 ? 24 : 48);
  return { client: clientNetwork(ip, 64), site };
}
