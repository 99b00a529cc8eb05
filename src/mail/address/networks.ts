// Networks in CIDR notation, as in Postfix's mynetworks: 10.0.0.0/8, 2001:db8::/32 or
// [2001:db8::]/32. An address without a prefix length matches only itself.

import { isIP } from 'node:net';
import ipaddr, { type IPv4, type IPv6 } from 'ipaddr.js';
import { canonicalIp, networkName } from '../../base/addresses/ip-address.js';
import { InvalidValue, quoted } from '../../config/problem.js';

export interface Network {
  readonly text: string;
  readonly address: IPv4 | IPv6;
  readonly prefixLength: number;
  /** True if the prefix covers the whole address. */
  readonly isHost: boolean;
}

export function parseNetwork(text: string): Network | InvalidValue {
  return readNetwork(text, false);
}

/** Also accepts host bits after the prefix: 192.0.2.7/24 is 192.0.2.0/24. */
export function parseLooseNetwork(text: string): Network | InvalidValue {
  return readNetwork(text, true);
}

function readNetwork(text: string, allowsHostBits: boolean): Network | InvalidValue {
  const [, ipv6, plain, length] = /^(?:\[([^\]]+)\]|([^/]+))(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = canonicalIp(ipv6 ?? plain ?? '');
  const family = isIP(address);
  if (family === 0) return new InvalidValue(`${quoted(text)} is not a network`);
  const bits = family === 4 ? 32 : 128;
  // An IPv4-mapped network: ::ffff:127.0.0.0/104 is 127.0.0.0/8.
  const mappedBits = family === 4 && (ipv6 ?? plain ?? '').includes(':') ? 96 : 0;
  const prefixLength = length === undefined ? bits : Number(length) - mappedBits;
  if (prefixLength < 0) return new InvalidValue(`${quoted(text)} has a prefix of under 96 bits`);
  if (prefixLength > bits) {
    return new InvalidValue(`${quoted(text)} has a prefix of over ${bits + mappedBits} bits`);
  }
  if (!allowsHostBits && networkName(address, prefixLength) !== `${address}/${prefixLength}`) {
    return new InvalidValue(`${quoted(text)} has host bits set`);
  }
  return { text, address: ipaddr.parse(address), prefixLength, isHost: prefixLength === bits };
}

export function isInNetworks(networks: readonly Network[], ip: string): boolean {
  if (networks.length === 0) return false;
  const text = canonicalIp(ip);
  // ipaddr.js also accepts octal and short forms: it reads 010.1.1.1 as 8.1.1.1.
  if (isIP(text) === 0) return false;
  const client = ipaddr.parse(text);
  return networks.some(
    ({ address, prefixLength }) =>
      address.kind() === client.kind() && client.match(address, prefixLength),
  );
}

/** The octets (IPv4) or nibbles (IPv6) in reverse order, as in reverse DNS names. */
export function reversedName(ip: string): string {
  if (!ip.includes(':')) return ip.split('.').reverse().join('.');
  return [...Buffer.from(ipaddr.parse(ip).toByteArray()).toString('hex')].reverse().join('.');
}
