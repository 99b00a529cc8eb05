// Networks in CIDR notation, as in Postfix's mynetworks: 10.0.0.0/8, 2001:db8::/32 or
// [2001:db8::]/32. An address without a prefix length matches only itself.

import { isIP } from 'node:net';
import { InvalidValue, quoted } from '../../config/problem.js';
import { canonicalIp } from './ip-address.js';

export interface Network {
  readonly text: string;
  readonly family: number;
  readonly hostBits: bigint;
  /** The network address, shifted right by `hostBits`. */
  readonly prefix: bigint;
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
  const hostBits = BigInt(bits - prefixLength);
  const prefix = ipToBigInt(address) >> hostBits;
  if (!allowsHostBits && prefix << hostBits !== ipToBigInt(address)) {
    return new InvalidValue(`${quoted(text)} has host bits set`);
  }
  return { text, family, hostBits, prefix };
}

export function isInNetworks(networks: readonly Network[], ip: string): boolean {
  if (networks.length === 0) return false;
  const address = canonicalIp(ip);
  const family = isIP(address);
  if (family === 0) return false;
  const number = ipToBigInt(address);
  return networks.some((one) => one.family === family && number >> one.hostBits === one.prefix);
}

/** `ip` is canonical, so an IPv6 address has groups of hexadecimal digits only. */
function ipToBigInt(ip: string): bigint {
  if (!ip.includes(':'))
    return BigInt(ip.split('.').reduce((sum, byte) => sum * 256 + Number(byte), 0));
  const [left = [], right = []] = ip.split('::').map((half) => half.split(':').filter(Boolean));
  const zeros = Array<string>(8 - left.length - right.length).fill('0');
  return [...left, ...zeros, ...right].reduce(
    (sum, group) => (sum << 16n) | BigInt(`0x${group}`),
    0n,
  );
}

/** The octets (IPv4) or nibbles (IPv6) in reverse order, as in reverse DNS names. */
export function reversedName(ip: string): string {
  if (!ip.includes(':')) return ip.split('.').reverse().join('.');
  return [...ipToBigInt(ip).toString(16).padStart(32, '0')].reverse().join('.');
}

/** Global unicast IPv6. A subscriber owns a whole prefix, so the prefix counts as one client. */
const GLOBAL_IPV6 = parseNetwork('2000::/3') as Network;

/**
 * The address, or the network of the first `ipv6Prefix` bits of a global IPv6 address, such as
 * `2001:db8:1:2::/64`.
 */
export function clientNetwork(ip: string, ipv6Prefix: number): string {
  const address = canonicalIp(ip);
  if (ipv6Prefix === 128 || !isInNetworks([GLOBAL_IPV6], address)) return address;
  return networkName(address, ipv6Prefix);
}

/** The canonical CIDR notation of the network with this prefix length that contains `ip`. */
export function networkName(ip: string, length: number): string {
  const address = canonicalIp(ip);
  const bits = address.includes(':') ? 128 : 32;
  const hostBits = BigInt(Math.max(0, bits - length));
  const digits = ((ipToBigInt(address) >> hostBits) << hostBits)
    .toString(16)
    .padStart(bits / 4, '0');
  if (bits === 32) return `${Buffer.from(digits, 'hex').join('.')}/${length}`;
  return `${canonicalIp((digits.match(/.{4}/g) ?? []).join(':'))}/${length}`;
}
