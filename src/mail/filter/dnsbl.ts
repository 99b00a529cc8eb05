// Refuses unauthenticated clients that DNSBLs list (RFC 5782). A DNSBL is ignored if it does not
// answer, or if it lists every address, as abandoned lists do. Account keys in zone names appear
// neither in replies nor in the log.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { reasonOf } from '../../base/errors.js';
import type { LogFields, Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { AnswerCache } from '../platform/answer-cache.js';
import { type DnsResolver, systemDns } from '../platform/dns.js';
import { SmtpReply } from '../smtp-reply.js';
import { LogLimiter } from '../telemetry/log-limiter.js';
import { counts, type DnsZone, dnsblQueryName, isErrorAnswer, withoutKey } from './dns-zone.js';

interface DnsblSettings {
  readonly dnsLists: readonly DnsZone[];
  readonly dnsListsThreshold: number;
  readonly nextHopDns: readonly string[];
}

const TIMEOUT_MS = 2_000;
const TRIES = 2;
/** Results are cached, because clients send many recipients and reconnect often. */
const CACHE_MS = 60_000;
const CACHE_MAX = 10_000;
/** A working DNSBL never lists this address (RFC 5782 section 5). */
const NEVER_LISTED_IP = '127.0.0.1';
const REASON_LENGTH_MAX = 200;
/** Rate limit for each zone and kind of warning. */
const WARN_RATE = { max: 1, windowMs: 60_000 };

export class Dnsbls {
  readonly #config: DnsblSettings;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #logLimiter = new LogLimiter();
  readonly #resolver: DnsResolver;
  readonly #resultCache: AnswerCache<SmtpReply | null>;

  constructor(config: DnsblSettings, clock: Clock, log: Logger, dns = systemDns) {
    this.#config = config;
    this.#resultCache = new AnswerCache(clock, CACHE_MS, CACHE_MAX);
    this.#log = log;
    this.#clock = clock;
    this.#resolver = dns.resolver({
      servers: config.nextHopDns,
      timeoutMs: TIMEOUT_MS,
      tries: TRIES,
    });
  }

  /** The rejection for a listed client, or null. Never rejects. */
  refusal(address: string): Promise<SmtpReply | null> {
    if (this.#config.dnsLists.length === 0) return Promise.resolve(null);
    const client = canonicalIp(address);
    return this.#resultCache.to(client, () => this.#scoreClient(client));
  }

  async #scoreClient(client: string): Promise<SmtpReply | null> {
    const { dnsLists, dnsListsThreshold } = this.#config;
    const answers = await Promise.all(dnsLists.map((zone) => this.#isListed(zone, client)));
    const found = dnsLists.filter((_, at) => answers[at]);
    const score = found.reduce((sum, { weight }) => sum + weight, 0);
    const worst = found.reduce((a, b) => (b.weight > a.weight ? b : a), found[0]!);
    if (found.length === 0 || score < dnsListsThreshold) return null;
    const why = await this.#listingReason(worst, client);
    const list = withoutKey(worst, worst.zone);
    const text = `Service unavailable; Client host [${client}] blocked using ${list}`;
    return new SmtpReply(554, `5.7.1 ${text}${why === '' ? '' : `; ${why}`}`);
  }

  async #isListed(zone: DnsZone, client: string): Promise<boolean> {
    if (!(await this.#query(zone, client))) return false;
    if (client === NEVER_LISTED_IP || !(await this.#query(zone, NEVER_LISTED_IP))) return true;
    this.#warn('DNSBL lists every address; ignoring it', zone);
    return false;
  }

  async #query(zone: DnsZone, client: string): Promise<boolean> {
    try {
      const answers = await this.#resolver.resolve4(dnsblQueryName(zone, client));
      if (answers.some((one) => counts(zone, one))) return true;
      const answer = answers.find((one) => isErrorAnswer(one) || !one.startsWith('127.'));
      if (answer !== undefined) {
        const advice = 'check the zone and its key, and use your own resolver (next_hop.dns)';
        this.#warn('DNSBL answers with an error and blocks nothing', zone, { answer, advice });
      }
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      if (code === 'ENOTFOUND' || code === 'ENODATA') return false;
      this.#warn('DNSBL does not answer', zone, { reason: withoutKey(zone, reasonOf(error)) });
    }
    return false;
  }

  #warn(event: string, zone: DnsZone, fields: LogFields = {}): void {
    if (this.#logLimiter.take(`${zone.zone} ${event}`, WARN_RATE, this.#clock.monotonic()) > 0)
      return;
    this.#log.warn(event, { zone: withoutKey(zone, zone.zone), ...fields });
  }

  /** The listing's TXT record; empty if there is none. */
  async #listingReason(zone: DnsZone, client: string): Promise<string> {
    try {
      const [text = []] = await this.#resolver.resolveTxt(dnsblQueryName(zone, client));
      return withoutKey(zone, text.join(''))
        .replace(/[^ -~]+/g, ' ')
        .slice(0, REASON_LENGTH_MAX)
        .trim();
    } catch {
      return '';
    }
  }
}
