// The PROXY protocol, version 1 (a line) and 2 (binary): what a balancer sends before the client's
// first byte, so that the client's address is known.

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

const SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1');
const LINE_MAX = 107;
const HEAD = 16;
/** TCP over IPv4 and IPv6. */
const TCP4 = 0x11;
const TCP6 = 0x21;

/** Undefined if more bytes are needed; null if the header is invalid. */
export function readProxyHeader(bytes: Buffer): ProxyHeader | null | undefined {
  const compared = Math.min(bytes.length, SIGNATURE.length);
  const isBinary = bytes.subarray(0, compared).equals(SIGNATURE.subarray(0, compared));
  return isBinary ? readBinary(bytes) : readLine(bytes);
}

function readLine(bytes: Buffer): ProxyHeader | null | undefined {
  const end = bytes.subarray(0, LINE_MAX).indexOf('\r\n');
  if (end < 0) return bytes.length < LINE_MAX ? undefined : null;
  const words = bytes.toString('latin1', 0, end).split(' ');
  const [word, family, address = '', , port] = words;
  const length = end + 2;
  if (word !== 'PROXY') return null;
  if (family === 'UNKNOWN') return { origin: null, length };
  if (!/^TCP[46]$/.test(family ?? '') || words.length !== 6) return null;
  return { origin: { address, port: Number(port) }, length };
}

function readBinary(bytes: Buffer): ProxyHeader | null | undefined {
  if (bytes.length < HEAD) return undefined;
  const length = HEAD + bytes.readUInt16BE(14);
  if (bytes[12]! >> 4 !== 2) return null;
  if (bytes.length < length) return undefined;
  const isLocal = (bytes[12]! & 15) === 0;
  const family = bytes[13]!;
  const size = family === TCP4 ? 4 : family === TCP6 ? 16 : 0;
  if (isLocal || size === 0 || length < HEAD + 2 * size + 4) return { origin: null, length };
  const address = addressOf(bytes.subarray(HEAD, HEAD + size));
  return { origin: { address, port: bytes.readUInt16BE(HEAD + 2 * size) }, length };
}

function addressOf(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  return bytes.toString('hex').replace(/(.{4})(?=.)/g, '$1:');
}
