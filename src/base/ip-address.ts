// Canonical client addresses, so that each client has one rate limit.

/** Converts IPv4-mapped IPv6 to IPv4, and IPv6 to its shortest form without a zone. */
export function canonicalIp(address: string): string {
  const text = address.replace(/%.*$/, '').toLowerCase();
  if (!text.includes(':')) return text;
  let short: string;
  try {
    short = new URL(`http://[${text}]/`).hostname.slice(1, -1);
  } catch {
    return text;
  }
  const mapped = /^::ffff:([0-9a-f]{1,4}):([0-9a-f]{1,4})$/.exec(short);
  if (mapped === null) return short;
  const high = Number.parseInt(mapped[1] ?? '0', 16);
  const low = Number.parseInt(mapped[2] ?? '0', 16);
  return [high >> 8, high & 255, low >> 8, low & 255].join('.');
}

/** `ip` is canonical, so an IPv6 address has groups of hexadecimal digits only. */
export function ipToBigInt(ip: string): bigint {
  if (!ip.includes(':'))
    return BigInt(ip.split('.').reduce((sum, byte) => sum * 256 + Number(byte), 0));
  const [left = [], right = []] = ip.split('::').map((half) => half.split(':').filter(Boolean));
  const zeros = Array<string>(8 - left.length - right.length).fill('0');
  return [...left, ...zeros, ...right].reduce(
    (sum, group) => (sum << 16n) | BigInt(`0x${group}`),
    0n,
  );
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
