// Resolves the servers of a destination (RFC 5321 section 5.1): MX hosts by preference, with ties
// shuffled, or the domain's own address if it has no MX records.
//
// To prevent mail loops, a backup MX relays only to hosts with a lower preference value. If their
// lookup fails temporarily, the mail is deferred.

import { isIP } from 'node:net';
import { reasonOf } from '../../../base/errors.js';
import { canonicalIp } from '../../../base/ip-address.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import type { DnsResolver } from '../../../platform/dns.js';
import { type MailPlatform, systemMailPlatform } from '../../platform.js';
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

/** `host:port`, `name[address]:port`, or the path of a socket. */
export function formatMxHost({ name, address, port }: MxHost): string {
  if (isSocketPath(address)) return address;
  return name === address ? formatEndpoint({ host: name, port }) : `${name}[${address}]:${port}`;
}

type LookupPlatform = Pick<MailPlatform, 'clock' | 'dns' | 'interfaces'>;

export class MxLookup {
  readonly #mxNameCache = new Map<
    string,
    { readonly until: number; readonly names: Promise<string[]> }
  >();
  readonly #options: MxLookupOptions;
  readonly #platform: LookupPlatform;
  readonly #resolver: DnsResolver;

  constructor(options: MxLookupOptions, platform: LookupPlatform = systemMailPlatform) {
    this.#platform = platform;
    this.#options = options;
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
    const now = this.#platform.clock.monotonic();
    const cached = this.#mxNameCache.get(domain);
    if (cached !== undefined && now < cached.until) return cached.names;
    const names = this.#lookUpMx(domain).then((found) =>
      found
        .map(({ exchange, priority }) => ({ name: exchange.toLowerCase(), priority }))
        .sort((a, b) => a.priority - b.priority || (a.name < b.name ? -1 : 1))
        .map(({ name }) => name),
    );
    if (this.#mxNameCache.size >= NAMES_CACHE_MAX) this.#mxNameCache.clear();
    this.#mxNameCache.set(domain, { until: now + NAMES_CACHE_MS, names });
    names.catch(() => this.#mxNameCache.delete(domain));
    return names;
  }

  isOurName(name: string): boolean {
    return this.#options.ownNames().some((own) => own.toLowerCase() === name.toLowerCase());
  }

  /** Resolves a smarthost with the system resolver, which also reads /etc/hosts. */
  async #resolveHost(name: string, port: number, family: number): Promise<MxHost[]> {
    if (family !== 0 && isIP(name) !== 0 && isIP(name) !== family)
      throw ipFamilyError(name, family);
    if (isIP(name) !== 0 || isSocketPath(name)) return [{ name, address: name, port }];
    try {
      const found = await this.#platform.dns.lookup(name, family);
      return firstOfBothVersions(found, ADDRESSES_MAX).map(({ address }) => ({
        name,
        address,
        port,
      }));
    } catch (error) {
      throw new SendError(UNANSWERED, `${name}:${port}: ${reasonOf(error)}`, '', 'unreachable');
    }
  }

  #serversForLiteral(address: string): MxHost[] {
    const { port } = this.#options;
    if (isIP(address) === 0)
      throw new SendError(kindOfReply(550), '5.1.2 the address has no valid domain');
    if (this.#isOwnServer(address, [address])) throw loopError(address);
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
      const usable = addresses.filter((address) => family === 0 || isIP(address) === family);
      if (usable.length === 0 && addresses.length > 0) {
        errors.push({ error: ipFamilyError(name, family), priority });
      }
      const rank = priority > exchangers[0]!.priority ? { priority, isBackup: true } : { priority };
      const all = usable.map((address) => ({ name, address, port, ...rank }));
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
  async #addressesOf(name: string): Promise<string[]> {
    if (isIP(name) !== 0) return [name];
    const [four, six] = await Promise.allSettled([
      this.#resolver.resolve4(name),
      this.#resolver.resolve6(name),
    ]);
    const found = [four, six].flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    if (found.length > 0) return found;
    for (const one of [four, six]) {
      if (one.status === 'fulfilled' || NO_RECORD_CODES.includes(one.reason.code)) continue;
      throw new LookupError(UNANSWERED, `4.4.3 address of ${name}: ${reasonOf(one.reason)}`);
    }
    throw new LookupError(kindOfReply(550), `5.4.4 the mail server ${name} has no address`);
  }

  #isOwnServer(name: string, addresses: readonly string[]): boolean {
    const { port, ownPort } = this.#options;
    if (this.isOurName(name)) return true;
    if (port !== ownPort()) return false;
    const own = this.#platform.interfaces();
    return own.some((one) => addresses.map(canonicalIp).includes(canonicalIp(one.address)));
  }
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
