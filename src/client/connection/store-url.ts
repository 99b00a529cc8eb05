// Parses VALKEY_URL. Several hosts are alternative addresses of one store:
//
//   valkey|valkeys|redis|rediss :// [user[:password]@ | :password@] host[:port][,host[:port]...]
//   [/db]
//
// A `+srv` scheme takes one name without a port, whose SRV records list the hosts.
// With `+mdns` there are discovery names instead, one for each shard.
//
// Schemes that end in s use TLS. User and password are percent-decoded. IPv6 addresses are written
// in brackets. Errors quote only the scheme, so even a malformed URL cannot leak the password.

import { splitHostPort } from '../../base/addresses/host-port.js';
import {
  DISCOVERY_NAME,
  DISCOVERY_SECRET_LENGTH_MIN,
} from '../../platform/crypto/discovery-proof.js';

export interface StoreHost {
  /** A name or an address. */
  readonly host: string;
  /** The host name to verify the certificate against, if `host` is a resolved address. */
  readonly name?: string;
  readonly port: number;
  /** The cluster in which multicast discovery found the node. */
  readonly clusterId?: string;
}

export interface StoreAddress {
  readonly hosts: readonly StoreHost[];
  /** The name for an SRV lookup. If set, `hosts` is empty. */
  readonly service?: string;
  /** The names to find by multicast. Every connection then begins with a challenge. */
  readonly discoveryNames?: readonly string[];
  readonly tls: boolean;
  readonly username: string;
  readonly password: string;
  readonly db: number;
}

const DEFAULT_PORT = 6379;
const EXAMPLE_HINT = 'such as valkey://:password@host1:6379,host2:6379/0';
/** Scheme, user and password, hosts, database, the rest. The last @ ends the password. */
const URL_PATTERN = /^([a-z][a-z0-9+.-]*):\/\/(?:(.*)@)?([^/?#]*)(\/[^?#]*)?(.*)$/is;
const ENCODING_HINT = 'write / as %2F, # as %23, ? as %3F, @ as %40 and % as %25';
const TLS_BY_SCHEME: Readonly<Record<string, boolean>> = {
  valkey: false,
  redis: false,
  valkeys: true,
  rediss: true,
};

/** Returns an error text if the URL is invalid. */
export function parseStoreUrl(text: string): StoreAddress | string {
  const shape = URL_PATTERN.exec(text.trim());
  if (shape === null) return `not a store URL: expected scheme://host:port, ${EXAMPLE_HINT}`;
  const [scheme = '', lookup] = (shape[1] ?? '').toLowerCase().split('+', 2);
  const tls = TLS_BY_SCHEME[scheme];
  if (tls === undefined || (lookup !== undefined && lookup !== 'srv' && lookup !== 'mdns')) {
    const known = 'valkey, valkeys, redis or rediss, optionally with +srv or +mdns';
    return `unknown scheme "${shape[1]}": expected ${known}, ${EXAMPLE_HINT}`;
  }
  const [, , login, hostList = '', path = '', more] = shape;
  const user = parseUser(login ?? '');
  if (typeof user === 'string') return user;
  if (more !== '') {
    const advice = `TLS files are set under store.tls, and in a password ${ENCODING_HINT}`;
    return `parameters after ? or # are not supported: ${advice}`;
  }
  const db = parseDb(path);
  if (typeof db === 'string') return db;
  const rest = { tls, username: user.username, password: user.password, db };
  if (lookup === 'srv') {
    if (/^[\w.-]+$/.test(hostList)) return { hosts: [], service: hostList, ...rest };
    return 'bad name: expected one name with SRV records, without a port';
  }
  if (lookup === 'mdns') {
    const discoveryNames = hostList.split(',').map((name) => name.trim());
    const isValid = discoveryNames.every((name) => DISCOVERY_NAME.test(name));
    if (isValid) return { hosts: [], discoveryNames, ...rest };
    return "bad name: expected the store's discovery.name without a port, as in valkey+mdns://helios";
  }
  const hosts = parseHosts(hostList);
  return typeof hosts === 'string' ? hosts : { hosts, ...rest };
}

/** Splits a list of discovery secrets as the configuration does. */
export function splitSecrets(text = ''): string[] {
  return text
    .split(/[\n,]/)
    .map((secret) => secret.trim())
    .filter(Boolean);
}

/** Returns what is wrong with the secrets, phrased to follow the setting's name, or null. */
export function discoverySecretProblem(
  { discoveryNames }: StoreAddress,
  secrets: readonly string[],
): string | null {
  if (discoveryNames === undefined) return null;
  if (secrets.length === 0)
    return "is required for a +mdns URL; expected the store's discovery.secret";
  if (secrets.every(({ length }) => length >= DISCOVERY_SECRET_LENGTH_MIN)) return null;
  return `is too short; expected at least ${DISCOVERY_SECRET_LENGTH_MIN} characters`;
}

/** The URL without user and password, for the log. */
export function describeStore(address: StoreAddress): string {
  const scheme = address.tls ? 'valkeys' : 'valkey';
  if (address.service !== undefined) return `${scheme}+srv://${address.service}/${address.db}`;
  const names = address.discoveryNames?.join(',');
  if (names !== undefined) return `${scheme}+mdns://${names}/${address.db}`;
  const hosts = address.hosts.map((at) => describeHost(at)).join(',');
  return `${scheme}://${hosts}/${address.db}`;
}

export function describeHost(at: StoreHost): string {
  return at.host.includes(':') ? `[${at.host}]:${at.port}` : `${at.host}:${at.port}`;
}

function parseUser(text: string): { username: string; password: string } | string {
  if (text === '') return { username: '', password: '' };
  if (/[/?#]/.test(text)) return `the password contains a reserved character: ${ENCODING_HINT}`;
  const colon = text.indexOf(':');
  if (colon === -1) {
    return 'a user without a password: write user:password@ or :password@ before the host';
  }
  try {
    const username = decodeURIComponent(text.slice(0, colon));
    const password = decodeURIComponent(text.slice(colon + 1));
    if (username !== '' && password === '') return 'the password after the user name is empty';
    return { username, password };
  } catch {
    return `bad percent-encoding in user or password: ${ENCODING_HINT}`;
  }
}

function parseHosts(text: string): readonly StoreHost[] | string {
  const hosts: StoreHost[] = [];
  for (const part of text.split(',')) {
    const host = parseHost(part.trim());
    if (typeof host === 'string') return host;
    hosts.push(host);
  }
  return hosts;
}

function parseHost(text: string): StoreHost | string {
  const { host, port: portText, isBracketed } = splitHostPort(text);
  const hostPattern = isBracketed ? /^[0-9a-fA-F:.]+$/ : /^[^:[\]\s@]+(?::|$)/;
  if (!hostPattern.test(host)) {
    if (text === '') return `a host is missing: expected host:port, ${EXAMPLE_HINT}`;
    return 'bad host: expected host:port, with an IPv6 address in brackets, as [::1]:6379';
  }
  const port = portText === null ? DEFAULT_PORT : Number(portText);
  const hasExtraColon = !isBracketed && host.includes(':');
  if (hasExtraColon || !Number.isInteger(port) || port < 1 || port > 65_535) {
    return 'bad port: expected 1 to 65535 after the host, and a password before an @';
  }
  return { host, port };
}

function parseDb(path: string): number | string {
  if (path === '' || path === '/') return 0;
  if (!/^\/\d{1,5}$/.test(path)) {
    return `bad database: expected a number, as /0 at the end; in a password ${ENCODING_HINT}`;
  }
  return Number(path.slice(1));
}
