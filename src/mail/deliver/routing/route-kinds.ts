// Parses routes and TLS rules in the configuration.

import { isIP } from 'node:net';
import { host, type Kind, kind, words } from '../../../config/kinds.js';
import { InvalidValue, quoted } from '../../../config/problem.js';
import { parseDomainEntry } from '../../address/domains.js';
import { parseFields } from './item-fields.js';
import {
  endpointOf,
  type NextHop,
  type NextHopName,
  nextHopName,
  parseNextHop,
  SMTP_PORT,
} from './next-hop-name.js';
import { poolName } from './pools.js';
import { parseSenderKey } from './sender-table.js';

export const TLS_RULES = ['none', 'opportunistic', 'required', 'implicit'] as const;
export type TlsRule = (typeof TLS_RULES)[number];

/** The key is a sender, a domain, or with a leading dot all subdomains. */
export type TableRule<T> = readonly [key: string, value: T];

export interface MailRoute {
  /** Null: the MX hosts of the recipient's domain. */
  readonly host: NextHop | null;
  readonly sourceAddresses?: readonly string[] | undefined;
  readonly helo?: string | undefined;
  readonly fallback?: NextHopName | undefined;
  /** Only in a sender's route. */
  readonly pool?: string | undefined;
}

export const ipAddress = kind('address', 'an IP address', (text) =>
  isIP(text) === 0 ? new InvalidValue(`${quoted(text)} is not an IP address`) : text,
);
const addresses = words(ipAddress);

export const sourceAddresses: Kind<readonly string[]> = kind(
  'address',
  'an IP address, or one for each IP version, separated by a space',
  (text) => {
    const found = addresses.parse(text);
    if (found instanceof InvalidValue || new Set(found.map(isIP)).size === found.length)
      return found;
    return new InvalidValue('has two addresses of one IP version');
  },
);

const ROUTE_OPTIONS = { source_address: sourceAddresses, helo: host(), fallback: nextHopName };
const SENDER_OPTIONS = { ...ROUTE_OPTIONS, pool: poolName };
const DOMAIN_HELP = 'a leading dot matches subdomains';
const HOST_HELP = 'host is mx, host, host:port or lmtp:host:port';

/** `example.org:relay.internal`, with or without a port, or `example.org:mx`. */
export const routeKind: Kind<TableRule<MailRoute>> = kind(
  'domain:host',
  `domain:host, where ${DOMAIN_HELP}, and ${HOST_HELP}`,
  (text) => parseRule(text, 'domain', parseDomainRoute),
  { itemKeys: ['domain', 'host'], optionalKeys: Object.keys(ROUTE_OPTIONS) },
);

export const senderRouteKind: Kind<TableRule<MailRoute>> = kind(
  'sender:host',
  `sender:host, where the sender is an address, @domain or <>, and ${HOST_HELP}`,
  (text) => parseRule(text, 'sender', parseRoute),
  { itemKeys: ['sender', 'host'], optionalKeys: Object.keys(SENDER_OPTIONS) },
);

export const tlsRuleKind: Kind<TableRule<TlsRule>> = kind(
  'domain:tls',
  `domain:tls, where ${DOMAIN_HELP}, and tls is one of ${TLS_RULES.join(', ')}`,
  (text) => parseRule<TlsRule>(text, 'domain', parseTls),
  { itemKeys: ['domain', 'tls'] },
);

function parseRule<T>(
  text: string,
  by: 'domain' | 'sender',
  parseValue: (text: string) => T | InvalidValue,
): TableRule<T> | InvalidValue {
  const [, before = '', after = ''] = /^([^:]*):(.*)$/.exec(text) ?? [];
  const key = by === 'domain' ? parseDomainEntry(before) : parseSenderKey(before);
  if (key === null) return new InvalidValue(`${quoted(text)} does not begin with a ${by}`);
  const value = parseValue(after.trim());
  return value instanceof InvalidValue ? value : [key, value];
}

function parseTls(text: string): TlsRule | InvalidValue {
  const rule = TLS_RULES.find((one) => one === text.toLowerCase());
  return rule ?? new InvalidValue(`${quoted(text)} is not known`);
}

function parseDomainRoute(text: string): MailRoute | InvalidValue {
  const route = parseRoute(text);
  if (route instanceof InvalidValue || route.pool === undefined) return route;
  return new InvalidValue('has a pool, which only a login or a sender route can choose');
}

function parseRoute(text: string): MailRoute | InvalidValue {
  const [name = ''] = text.split(/\s(?=\w+=)/);
  const found = name.trim().toLowerCase() === 'mx' ? null : parseNextHop(name);
  if (found instanceof InvalidValue) return found;
  const options = parseFields(text.slice(name.length), SENDER_OPTIONS);
  if (options instanceof InvalidValue) return options;
  if (options.pool !== undefined && Object.keys(options).length > 1)
    return new InvalidValue('has a pool, which excludes source_address, helo and fallback');
  return {
    host: found === null ? null : endpointOf(found, SMTP_PORT),
    sourceAddresses: options.source_address,
    helo: options.helo,
    fallback: options.fallback,
    pool: options.pool,
  };
}
