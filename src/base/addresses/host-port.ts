// Splits `host:port` and recognizes loopback hosts. config/endpoint.ts adds validation.

interface HostPort {
  /** Without the brackets of an IPv6 address. */
  readonly host: string;
  /** Null if the text has no port. */
  readonly port: string | null;
  readonly isBracketed: boolean;
}

/** Splits `host`, `host:port`, `[host]` or `[host]:port`. Validates neither part. */
export function splitHostPort(text: string): HostPort {
  const [, host, port = null] = /^\[([^\]]*)\](?::(.*))?$/.exec(text) ?? [];
  if (host !== undefined) return { host, port, isBracketed: true };
  const colon = text.lastIndexOf(':');
  if (colon < 0) return { host: text, port: null, isBracketed: false };
  return { host: text.slice(0, colon), port: text.slice(colon + 1), isBracketed: false };
}

/** True for localhost, ::1 and 127.0.0.0/8, including its IPv4-mapped form. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^(?:::ffff:)?127(?:\.\d+){1,3}$/.test(host);
}

/** True if this Host header cannot be another site's public name, as in a DNS rebinding attack. */
export function isLocalName(host: string, known: readonly string[]): boolean {
  const name = splitHostPort(host).host;
  const isAddress = /^[\d.]+$/.test(name) || name.includes(':');
  return isAddress || !name.includes('.') || known.includes(name);
}
