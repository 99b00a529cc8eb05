// Canonical client addresses, so that each client has one rate limit. Stored keys contain these
// forms, so they must not change.

import ipaddr from 'ipaddr.js';

/** Converts IPv4-mapped IPv6 to IPv4, and IPv6 to its shortest form without a zone. */
export function canonicalIp(address: string): string {
  const text = address.replace(/%.*$/, '').toLowerCase();
  // URL is the stricter parser: ipaddr.js reads ::1.2.3.4 as ::ffff:1.2.3.4.
  const short = text.includes(':') && URL.parse(`http://[${text}]/`)?.hostname.slice(1, -1);
  return short ? ipaddr.process(short).toString() : text;
}

/** Global unicast, 2000::/3. A subscriber owns a whole prefix, which counts as one client. */
const GLOBAL_IPV6 = /^[23][0-9a-f]{3}:/;

/**
 * The address, or the network of the first `ipv6Prefix` bits of a global IPv6 address, such as
 * `2001:db8:1:2::/64`.
 */
export function clientNetwork(ip: string, ipv6Prefix: number): string {
  const address = canonicalIp(ip);
  const isGlobal = GLOBAL_IPV6.test(address) && URL.canParse(`http://[${address}]/`);
  if (ipv6Prefix === 128 || !isGlobal) return address;
  return networkName(address, ipv6Prefix);
}

/**
 * The canonical CIDR notation of the network with this prefix length that contains `ip`, which must
 * pass isIP(). A prefix that is longer than the address covers all of it.
 */
export function networkName(ip: string, length: number): string {
  const address = canonicalIp(ip);
  const network = address.includes(':')
    ? ipaddr.IPv6.networkAddressFromCIDR(`${address}/${length}`)
    : ipaddr.IPv4.networkAddressFromCIDR(`${address}/${Math.min(length, 32)}`);
  return `${canonicalIp(String(network))}/${length}`;
}
