// The directives of Redis that set the addresses of a node: `bind` and the `announce` family.

import { type Endpoint, isLoopback, isWildcard, parseHost } from '../../config/endpoint.js';
import { InvalidValue, type Problems, quoted } from '../../config/problem.js';
import { type Directive, textOfBytes } from '../platform/redis-conf-file.js';

export interface BindAddress {
  /** Empty for all interfaces. */
  readonly host: string;
  /** Written with a leading `-`: skipped if this machine does not have the address. */
  readonly isOptional: boolean;
}

/** The first address of the result is the best one to advertise to clients. */
export function parseBind(text: string): readonly BindAddress[] | InvalidValue {
  const byHost = new Map<string, BindAddress>();
  for (const word of text.trim().split(/\s+/)) {
    const host = parseHost(
      word
        .replace(/^-|[[\]]/g, '')
        .replace(/^\*$/, '0.0.0.0')
        .replace(/^::\*$/, '::'),
    );
    if (host instanceof InvalidValue) return host;
    byHost.set(host, { host, isOptional: word.startsWith('-') });
  }
  // A socket for all IPv6 interfaces accepts IPv4 too.
  if (byHost.has('0.0.0.0') && byHost.has('::')) return [{ host: '', isOptional: false }];
  const rank = ({ host, isOptional }: BindAddress): number =>
    2 * Number(isOptional) + Number(isLoopback(host));
  return [...byHost.values()].sort((a, b) => rank(a) - rank(b));
}

/** Each list is in order of precedence. */
const HOST_DIRECTIVES = [
  'cluster-announce-client-ipv4',
  'cluster-announce-client-ipv6',
  'cluster-announce-ip',
  'replica-announce-ip',
  'slave-announce-ip',
];
const PORT_DIRECTIVES = [
  'cluster-announce-client-port',
  'cluster-announce-port',
  'replica-announce-port',
  'slave-announce-port',
];
const HOSTNAME = 'cluster-announce-hostname';
const ENDPOINT_TYPE = 'cluster-preferred-endpoint-type';

export const ANNOUNCE_DIRECTIVES: readonly string[] = [
  ...HOST_DIRECTIVES,
  ...PORT_DIRECTIVES,
  HOSTNAME,
  ENDPOINT_TYPE,
];

/** The parts of the advertised address that the directives set. */
export function announcedAddress(
  directives: readonly Directive[],
  problems: Problems,
): Partial<Endpoint> {
  const last = new Map(
    directives.map(({ name, args, label }) => [name, { label, text: textOfBytes(args.join(' ')) }]),
  );
  const firstOf = (names: readonly string[]) =>
    names
      .map((name) => last.get(name))
      .find((given) => given && given.text !== '0' && !isWildcard(given.text));
  const prefersName = last.get(ENDPOINT_TYPE)?.text.toLowerCase() === 'hostname';
  const host = firstOf(prefersName ? [HOSTNAME, ...HOST_DIRECTIVES] : HOST_DIRECTIVES);
  const port = firstOf(PORT_DIRECTIVES);
  const announced: { host?: string; port?: number } = {};
  if (host !== undefined) {
    const parsed = parseHost(host.text);
    if (parsed instanceof InvalidValue) problems.add(host.label, parsed.what);
    else announced.host = parsed;
  }
  if (port !== undefined) {
    if (/^\d+$/.test(port.text) && Number(port.text) <= 65_535) announced.port = Number(port.text);
    else problems.add(port.label, `${quoted(port.text)} is not a port`);
  }
  return announced;
}
