// Parses next hops: `relay`, `relay:587`, and the Postfix forms `[relay]:submission`,
// `smtp:[relay]`, `lmtp:inet:imap:24` and `lmtp:unix:/run/dovecot/lmtp`.

import { domainToASCII } from 'node:url';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../../config/endpoint.js';
import { type Kind, kind } from '../../../config/kinds.js';
import { InvalidValue, quoted } from '../../../config/problem.js';

/** A null port stands for the default port of the setting. */
export interface NextHopName {
  readonly host: string;
  readonly port: number | null;
  readonly isLmtp?: true;
}

/** For a Unix socket, `host` is its absolute path and `port` is 0. */
export interface NextHop extends Endpoint {
  readonly isLmtp?: true;
}

export const SMTP_PORT = 25;
/** The port for implicit TLS (RFC 8314). */
export const SUBMISSIONS_PORT = 465;

const LMTP_PORT = 24;

const SERVICES: ReadonlyMap<string, number> = new Map([
  ['smtp', SMTP_PORT],
  ['submission', 587],
  ['submissions', SUBMISSIONS_PORT],
  ['smtps', SUBMISSIONS_PORT],
  ['ssmtp', SUBMISSIONS_PORT],
  ['lmtp', LMTP_PORT],
]);

export function isSocketPath(host: string): boolean {
  return host.startsWith('/');
}

export function parseNextHop(text: string): NextHopName | InvalidValue {
  // `lmtp:24` is an SMTP host that is named lmtp.
  const [, lmtp] = /^lmtp:(?!\d+$)(?:inet:)?(.*)$/i.exec(text.trim()) ?? [];
  if (lmtp === undefined) return parseHostAndPort(text);
  if (lmtp.startsWith('unix:')) {
    const path = lmtp.slice('unix:'.length);
    if (!isSocketPath(path)) return new InvalidValue(`${quoted(path)} is not an absolute path`);
    return { host: path, port: 0, isLmtp: true };
  }
  const found = parseHostAndPort(lmtp);
  return found instanceof InvalidValue ? found : { ...endpointOf(found, LMTP_PORT), isLmtp: true };
}

function parseHostAndPort(text: string): NextHopName | InvalidValue {
  const plain = text
    .trim()
    .replace(/(?<=:)[a-z]+$/i, (service) => String(SERVICES.get(service.toLowerCase()) ?? service))
    .replace(/^(?:smtp|relay):(?=\[)/i, '')
    .replace(/^\[([^\]:]*)\]/, '$1')
    .replace(/[^\s:[\]]*[^\0-\x7f][^\s:[\]]*/, domainToASCII);
  // IPv6 without brackets has no port.
  const isBare = /^[^[]*:[^[]*:/.test(plain);
  const isNamed = !isBare && /^(?:\[.*\]|[^:[]*):/.test(plain);
  const place = isBare ? `[${plain}]` : plain;
  const found = parseEndpoint(isNamed ? place : `${place}:${SMTP_PORT}`, false);
  return found instanceof InvalidValue || isNamed ? found : { host: found.host, port: null };
}

export function endpointOf(name: NextHopName, usualPort: number): NextHop {
  return { ...name, port: name.port ?? usualPort };
}

export function formatNextHop(hop: NextHop): string {
  if (isSocketPath(hop.host)) return `lmtp:unix:${hop.host}`;
  return `${hop.isLmtp ? 'lmtp:' : ''}${formatEndpoint(hop)}`;
}

export const nextHopName: Kind<NextHopName> = kind(
  'name',
  'a host name or address, with or without a port, as smtp.isp.example:587',
  parseNextHop,
);
