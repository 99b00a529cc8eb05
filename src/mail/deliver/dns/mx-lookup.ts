// Resolves the servers of a destination (RFC 5321 section 5.1): MX hosts by preference, with ties
// shuffled, or the domain's own address if it has no MX records.
//
// To prevent mail loops, a backup MX relays only to hosts with a lower preference value. If their
// lookup fails temporarily, the mail is deferred.

import { isIP } from 'node:net';
import { canonicalIp } from '../../../base/addresses/ip-address.js';
import { reasonOf } from '../../../base/errors.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import { AnswerCache } from '../../platform/answer-cache.js';
import type { AddressRecord, DnsResolver } from '../../platform/dns.js';
import { type MailPlatform, systemMailPlatform } from '../../platform/mail-platform.js';
import { kindOfReply, UNANSWERED } from '../replies/refusal.js';
import { LookupError, SendError } from '../replies/send-error.js';
import { isSocketPath } from '../routing/next-hop-name.js';
import type { Destination } from '../routing/routing.js';
import type { ResolverHealth } from './resolver-health.js';

export interface MxHost {
  /** The host name to verify the certificate against. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** The domain prefers another MX host. */
  readonly isBackup?: boolean;
  /** When the address has to be looked up again, in monotonic ms. Undefined for a literal. */
  readonly expiresAt?: number;
}

export interface MxLookupOptions {
  /** DNS servers as `address` or `address:port`; empty for the system's resolvers. */
  readonly dns: readonly string[];
  readonly timeoutMs: number;
  /** Port of mail exchangers. */
  readonly port: number;
  readonly random: () => number;
  /** Host names of all nodes that share this queue. */
  readonly ownNames: () => readonly string[];
  readonly ownPort: () => number;
  readonly health?: ResolverHealth;
}

interface MxRecord {
  readonly exchange: string;
  readonly priority: number;
}

/** Maximum addresses tried in one attempt. */
const ADDRESSES_MAX = 5;
/** Maximum addresses per MX host, which leaves room for a second host. */
const ADDRESSES_PER_HOST_MAX = 4;
const DNS_TRIES = 2;
const NO_RECORD_CODES = ['ENOTFOUND', 'ENODATA'];

const NAMES_CACHE_MS = 60_000;
const NAMES_CACHE_MAX = 10_000;
const TTL_SECONDS_MIN = 5;
/** Used if the TTL is unknown: the system resolver reports none, or a lookup has failed. */
const TTL_SECONDS_DEFAULT = 60;

/** `host:port`, `name[address]:port`, or the path of a socket. */
export function formatMxHost({ name, address, port }: MxHost): string {
  if (isSocketPath(address)) return address;
  return name === address ? formatEndpoint({ host: name, port }) : `${name}[${address}]:${port}`;
}

type LookupPlatform = Pick<MailPlatform, 'clock' | 'dns' | 'interfaces'>;

export class MxLookup {
  readonly #mxNameCache: AnswerCache<MxRecord[]>;
  readonly #options: MxLookupOptions;
  readonly #platform: LookupPlatform;
  readonly #resolver: DnsResolver;

  constructor(options: MxLookupOptions, platform: LookupPlatform = systemMailPlatform) {
    this.#platform = platform;
    this.#options = options;
    this.#mxNameCache = new AnswerCache(platform.clock, NAMES_CACHE_MS, NAMES_CACHE_MAX);
    const timeoutMs = Math.ceil(Math.min(options.timeoutMs, 10_000) / DNS_TRIES);
    this.#resolver = platform.dns.resolver({ servers: options.dns, timeoutMs, tries: DNS_TRIES });
  }

  /** Returns at least one server, in the order to try them. Rejects with SendError. */
  async find({ host, domain, sourceAddresses = [] }: Destination): Promise<readonly MxHost[]> {
    const family = sourceAddresses.length === 1 ? isIP(sourceAddresses[0]!) : 0;
    if (host !== null) return this.#resolveHost(host.host, host.port, family);
    const literal = /^\[(?:ipv6:)?(.+)\]$/.exec(domain)?.[1];
    if (literal !== undefined) return this.#serversForLiteral(literal);
    if (domain === '')
      throw new SendError(kindOfReply(550), '5.1.2 the address has no valid domain');
    return this.#exchangersOf(domain, family);
  }

  /** The host names, most preferred first and in the same order on every node. */
  async namesOf({ host, domain }: Destination): Promise<readonly string[]> {
    if (host !== null) return [host.host];
    if (domain === '' || domain.startsWith('[')) return [domain];
    return (await this.#cachedMx(domain)).map(({ exchange }) => exchange);
  }

  /**
   * Checks the server of an open connection against DNS, and returns it with its new expiry. Null
   * if its host has lost that address or its rank. While DNS fails, the server stays in use.
   */
  async confirm({ host, domain }: Destination, at: MxHost): Promise<MxHost | null> {
    if (at.expiresAt === undefined) return at;
    try {
      if (host === null && !hasRank(await this.#cachedMx(domain), at)) return null;
      if (this.#platform.clock.monotonic() < at.expiresAt) return at;
      const family = isIP(at.address) === 6 ? 6 : 4;
      const found = await (host === null
        ? this.#resolver.resolveWithTtl(at.name, family)
        : this.#platform.dns.lookup(at.name, family));
      const same = found.find(({ address }) => address === at.address);
      return same === undefined ? null : { ...at, expiresAt: this.#expiryOf(same.ttl) };
    } catch (error) {
      const isGone = NO_RECORD_CODES.includes((error as NodeJS.ErrnoException).code ?? '');
      return isGone ? null : { ...at, expiresAt: this.#expiryOf() };
    }
  }

  isOurName(name: string): boolean {
    return this.#options.ownNames().some((own) => own.toLowerCase() === name.toLowerCase());
  }

  #cachedMx(domain: string): Promise<MxRecord[]> {
    return this.#mxNameCache.to(domain, async () =>
      (await this.#lookUpMx(domain))
        .map(({ exchange, priority }) => ({ exchange: exchange.toLowerCase(), priority }))
        .sort((a, b) => a.priority - b.priority || (a.exchange < b.exchange ? -1 : 1)),
    );
  }

  #expiryOf(ttl = TTL_SECONDS_DEFAULT): number {
    return this.#platform.clock.monotonic() + Math.max(ttl, TTL_SECONDS_MIN) * 1_000;
  }

  /** Shuffled within each IP version, so that successive attempts reach all of the addresses. */
  #serversAt(name: string, port: number, found: readonly AddressRecord[]): MxHost[] {
    const rankOf = (address: string): number =>
      (isIP(address) === isIP(found[0]!.address) ? 0 : 1) + this.#options.random();
    return found
      .map((one) => ({ ...one, rank: found.length > 1 ? rankOf(one.address) : 0 }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ address, ttl }) => ({ name, address, port, expiresAt: this.#expiryOf(ttl) }));
  }

  /** Resolves a smarthost with the system resolver, which also reads /etc/hosts. */
  async #resolveHost(name: string, port: number, family: number): Promise<MxHost[]> {
    if (family !== 0 && isIP(name) !== 0 && isIP(name) !== family)
      throw ipFamilyError(name, family);
    if (isIP(name) !== 0 || isSocketPath(name)) return [{ name, address: name, port }];
    try {
      const found = await this.#platform.dns.lookup(name, family);
      return firstOfBothVersions(this.#serversAt(name, port, found), ADDRESSES_MAX);
    } catch (error) {
      throw new SendError(UNANSWERED, `${name}:${port}: ${reasonOf(error)}`, '', 'unreachable');
    }
  }

  #serversForLiteral(address: string): MxHost[] {
    const { port } = this.#options;
    if (isIP(address) === 0)
      throw new SendError(kindOfReply(550), '5.1.2 the address has no valid domain');
    if (this.#isOwnServer(address, [{ address }])) throw loopError(address);
    return [{ name: address, address, port }];
  }

  /** `family`: 4 or 6 if only addresses of that IP version are usable, otherwise 0. */
  async #exchangersOf(domain: string, family: number): Promise<MxHost[]> {
    const { port, random } = this.#options;
    const exchangers = (await this.#lookUpMx(domain))
      // Our own name sorts first among hosts of equal preference, so that those are skipped.
      .map((one) => ({ ...one, tieBreak: this.isOurName(one.exchange) ? -1 : random() }))
      .sort((a, b) => a.priority - b.priority || a.tieBreak - b.tieBreak);
    const servers: (MxHost & { readonly priority: number })[] = [];
    const errors: { readonly error: SendError; readonly priority: number }[] = [];
    for (const { exchange: name, priority } of exchangers) {
      const addresses = await this.#addressesOf(name).catch((error: SendError) => {
        errors.push({ error, priority });
        return [];
      });
      if (this.#isOwnServer(name, addresses)) {
        const isBetter = (one: { readonly priority: number }): boolean => one.priority < priority;
        const better = servers.filter(isBetter);
        if (better.length > 0) return better;
        throw findTemporary(errors.filter(isBetter)) ?? loopError(domain);
      }
      const usable = addresses.filter(({ address }) => family === 0 || isIP(address) === family);
      if (usable.length === 0 && addresses.length > 0) {
        errors.push({ error: ipFamilyError(name, family), priority });
      }
      const rank = priority > exchangers[0]!.priority ? { priority, isBackup: true } : { priority };
      const all = this.#serversAt(name, port, usable).map((server) => ({ ...server, ...rank }));
      servers.push(...firstOfBothVersions(all, ADDRESSES_PER_HOST_MAX));
      if (servers.length >= ADDRESSES_MAX) break;
    }
    if (servers.length > 0) return firstOfBothVersions(servers, ADDRESSES_MAX);
    throw findTemporary(errors) ?? errors[0]!.error;
  }

  async #lookUpMx(domain: string): Promise<readonly MxRecord[]> {
    try {
      const found = await this.#resolver.resolveMx(domain);
      this.#options.health?.reset();
      const usable = found.filter(({ exchange }) => exchange !== '');
      if (usable.length > 0) return usable;
      // An alias (CNAME) of a name without mail exchangers.
      if (found.length === 0) return [{ exchange: domain, priority: 0 }];
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      if (NO_RECORD_CODES.includes(code)) this.#options.health?.reset();
      else this.#options.health?.noteFailure(domain, code);
      if (code === 'ENODATA') return [{ exchange: domain, priority: 0 }];
      if (code === 'ENOTFOUND')
        throw new LookupError(kindOfReply(550), `5.1.2 domain ${domain} does not exist`);
      throw new LookupError(UNANSWERED, `4.4.3 MX of ${domain}: ${reasonOf(error)}`);
    }
    throw new SendError(kindOfReply(556), `5.1.10 ${domain} accepts no mail (null MX)`);
  }

  /** IPv4 addresses come first, because receivers filter IPv6 senders more strictly. */
  async #addressesOf(name: string): Promise<AddressRecord[]> {
    if (isIP(name) !== 0) return [{ address: name, ttl: Infinity }];
    const [four, six] = await Promise.allSettled([
      this.#resolver.resolveWithTtl(name, 4),
      this.#resolver.resolveWithTtl(name, 6),
    ]);
    const found = [four, six].flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    if (found.length > 0) return found;
    for (const one of [four, six]) {
      if (one.status === 'fulfilled' || NO_RECORD_CODES.includes(one.reason.code)) continue;
      throw new LookupError(UNANSWERED, `4.4.3 address of ${name}: ${reasonOf(one.reason)}`);
    }
    throw new LookupError(kindOfReply(550), `5.4.4 the mail server ${name} has no address`);
  }

  #isOwnServer(name: string, found: readonly AddressRecord[]): boolean {
    const { port, ownPort } = this.#options;
    if (this.isOurName(name)) return true;
    if (port !== ownPort()) return false;
    const own = this.#platform.interfaces().map(({ address }) => canonicalIp(address));
    return found.some(({ address }) => own.includes(canonicalIp(address)));
  }
}

/** True if `at` is listed, and is still a preferred host unless it was chosen as a backup. */
function hasRank(records: readonly MxRecord[], at: MxHost): boolean {
  const own = records.find(({ exchange }) => exchange === at.name.toLowerCase());
  return own !== undefined && (at.isBackup === true || own.priority === records[0]!.priority);
}

/** The first `max` servers, with at least one of each IP version, since a node may lack either. */
function firstOfBothVersions<T extends { readonly address: string }>(
  servers: readonly T[],
  max: number,
): T[] {
  const other = servers.findIndex(({ address }) => isIP(address) !== isIP(servers[0]!.address));
  return other < max ? servers.slice(0, max) : [...servers.slice(0, max - 1), servers[other]!];
}

function findTemporary(errors: readonly { readonly error: SendError }[]): SendError | undefined {
  return errors.find(({ error }) => error.kind.is === 'unanswered')?.error;
}

function ipFamilyError(name: string, family: number): SendError {
  const reason = `4.4.4 ${name} has no IPv${family} address to match the source address`;
  return new SendError(UNANSWERED, reason, '', 'unreachable');
}

function loopError(domain: string): SendError {
  const right = 'add a route for it to next_hop.routes';
  return new SendError(
    kindOfReply(554),
    `5.4.6 mail for ${domain} loops back to this server; ${right}`,
  );
}
