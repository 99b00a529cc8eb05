// The PROXY protocol, version 1 (a line) and 2 (binary): what a balancer sends before the client's
// first byte, so that the client's address is known.

import { isIP } from 'node:net';
import { canonicalIp } from '../../../base/addresses/ip-address.js';

export interface Origin {
  readonly address: string;
  readonly port: number;
}

export interface ProxyHeader {
  /** Null for UNKNOWN and LOCAL headers, which carry no client address. */
  readonly origin: Origin | null;
  /** The header's length in bytes. */
  readonly length: number;
}

const V2_SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1');
const V1_BYTES_MAX = 107;
const PREFIX_BYTES = 16;
const TCP4 = 0x11;
const TCP6 = 0x21;

/** Undefined if more bytes are needed; null if the header is invalid. */
export function readProxyHeader(bytes: Buffer): ProxyHeader | null | undefined {
  const compared = Math.min(bytes.length, V2_SIGNATURE.length);
  const isBinary = bytes.subarray(0, compared).equals(V2_SIGNATURE.subarray(0, compared));
  return isBinary ? readV2(bytes) : readV1(bytes);
}

/** True if the balancer at `peer` connects for itself, as it does for a health check. */
export function isBalancersOwn(origin: Origin | null, peer: string): boolean {
  return origin === null || canonicalIp(origin.address) === canonicalIp(peer);
}

function readV1(bytes: Buffer): ProxyHeader | null | undefined {
  const end = bytes.subarray(0, V1_BYTES_MAX).indexOf('\n');
  if (end < 0) return bytes.length < V1_BYTES_MAX ? undefined : null;
  const words = bytes.toString('latin1', 0, end).trimEnd().split(' ');
  const [word, family, address = '', , port] = words;
  const length = end + 1;
  if (word !== 'PROXY') return null;
  if (family === 'UNKNOWN') return { origin: null, length };
  if (!/^TCP[46]$/.test(family ?? '') || words.length !== 6 || isIP(address) === 0) return null;
  return { origin: { address, port: Number(port) }, length };
}

function readV2(bytes: Buffer): ProxyHeader | null | undefined {
  if (bytes.length < PREFIX_BYTES) return undefined;
  const length = PREFIX_BYTES + bytes.readUInt16BE(14);
  if (bytes[12]! >> 4 !== 2) return null;
  if (bytes.length < length) return undefined;
  const isLocal = (bytes[12]! & 15) === 0;
  const family = bytes[13]!;
  const size = family === TCP4 ? 4 : family === TCP6 ? 16 : 0;
  if (isLocal || size === 0 || length < PREFIX_BYTES + 2 * size + 4)
    return { origin: null, length };
  const address = formatIp(bytes.subarray(PREFIX_BYTES, PREFIX_BYTES + size));
  return { origin: { address, port: bytes.readUInt16BE(PREFIX_BYTES + 2 * size) }, length };
}

function formatIp(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  return bytes.toString('hex').replace(/(.{4})(?=.)/g, '$1:');
}
