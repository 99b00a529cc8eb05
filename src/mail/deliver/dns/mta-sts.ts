// MTA-STS (RFC 8461): a domain publishes over HTTPS which MX hosts it uses, and that they have
// valid certificates. Nodes share fetched policies through the store.

import { rootCertificates } from 'node:tls';
import { reasonOf } from '../../../base/errors.js';
import type { JobStore } from '../../../client/jobs/store.js';
import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/time/clock.js';
import { AnswerCache } from '../../platform/answer-cache.js';
import type { DnsResolver } from '../../platform/dns.js';
import { type MailPlatform, systemMailPlatform } from '../../platform/mail-platform.js';

export interface StsPolicy {
  readonly mode: 'enforce' | 'testing' | 'none';
  /** Names of mail servers; `*.` stands for one label. */
  readonly mx: readonly string[];
  readonly maxAgeMs: number;
}

interface StoredPolicy extends StsPolicy {
  /** The policy id in the TXT record at the time of the fetch. */
  readonly id: string;
  /** Unix time in ms. */
  readonly fetchedAt: number;
}

export interface MtaStsOptions {
  readonly store: Pick<JobStore, 'command'>;
  readonly keyOf: (domain: string) => string;
  /** DNS servers as `address` or `address:port`; empty for the system's resolvers. */
  readonly dns: readonly string[];
  /** Additional trusted CAs, in PEM. */
  readonly ca: string | undefined;
  /** HTTPS port of policy hosts. */
  readonly port: number;
  readonly clock: Clock;
  readonly log: Logger;
}

const CACHE_TTL_MS = 300_000;
/** A stored policy is refreshed at this age, so that it does not expire. */
const REFRESH_AGE_MS = 86_400_000;
const POLICY_AGE_MAX_S = 31_557_600;
const CACHE_ENTRIES_MAX = 10_000;
const DNS_TIMEOUT_MS = 5_000;
const FETCH_TIMEOUT_MS = 20_000;

export class MtaSts {
  readonly #options: MtaStsOptions;
  readonly #request: MailPlatform['httpRequest'];
  readonly #resolver: DnsResolver;
  readonly #policyCache: AnswerCache<StsPolicy | null>;

  constructor(
    options: MtaStsOptions,
    { dns, httpRequest }: Pick<MailPlatform, 'dns' | 'httpRequest'> = systemMailPlatform,
  ) {
    this.#options = options;
    this.#request = httpRequest;
    this.#policyCache = new AnswerCache(options.clock, CACHE_TTL_MS, CACHE_ENTRIES_MAX);
    this.#resolver = dns.resolver({ servers: options.dns, timeoutMs: DNS_TIMEOUT_MS, tries: 2 });
  }

  /** Null if the domain has no policy. Rejects if the store is unavailable. */
  policyOf(domain: string): Promise<StsPolicy | null> {
    return this.#policyCache.to(domain, () => this.#loadPolicy(domain));
  }

  async #loadPolicy(domain: string): Promise<StsPolicy | null> {
    const { store, keyOf, clock, log } = this.#options;
    const [text, id] = await Promise.all([
      store.command('get', keyOf(domain)),
      this.#policyIdOf(domain),
    ]);
    const stored = text === null ? null : (JSON.parse(String(text)) as StoredPolicy);
    // Keep the cached policy: an attacker could be suppressing the TXT record.
    if (id === null) return stored;
    const now = clock.now();
    if (stored?.id === id && now < stored.fetchedAt + REFRESH_AGE_MS) return stored;
    try {
      const policy: StoredPolicy = { ...(await this.#fetchPolicy(domain)), id, fetchedAt: now };
      const age = Math.max(policy.maxAgeMs, 1);
      // The policy applies even if the store is full and cannot share it.
      await store
        .command('set', keyOf(domain), JSON.stringify(policy), 'PX', age)
        .catch((error: unknown) => {
          log.debug('MTA-STS policy not stored', { domain, reason: reasonOf(error) });
        });
      return policy;
    } catch (error) {
      log.info('No MTA-STS policy', { domain, reason: reasonOf(error) });
      return stored;
    }
  }

  /** The policy id from the TXT record. Null if the record is missing or the lookup fails. */
  async #policyIdOf(domain: string): Promise<string | null> {
    const found = await this.#resolver.resolveTxt(`_mta-sts.${domain}`).catch(() => []);
    const records = found
      .map((parts) => parts.join(''))
      .filter((text) => /^v=STSv1\s*;/.test(text));
    const [, id = null] = /;\s*id\s*=\s*([a-z0-9]{1,32})\s*(?:;|$)/i.exec(records[0] ?? '') ?? [];
    return records.length === 1 ? id : null;
  }

  async #fetchPolicy(domain: string): Promise<StsPolicy> {
    const { ca, port } = this.#options;
    const name = `mta-sts.${domain}`;
    const host = await this.#addressOf(name);
    const path = '/.well-known/mta-sts.txt';
    const reply = await this.#request(
      { protocol: 'https:', host, port, name, path },
      {
        headers: { host: name },
        ca: ca && [...rootCertificates, ca].join('\n'),
        timeoutMs: FETCH_TIMEOUT_MS,
      },
    );
    const type = reply.headers['content-type'] ?? '';
    if (reply.status !== 200) throw new Error(`${name} answers with ${reply.status}`);
    if (!/^text\/plain\b/i.test(type))
      throw new Error(`${name} has the content type ${type}; expected text/plain`);
    const policy = parsePolicy(reply.body.toString());
    if (policy === null) throw new Error(`${name} has no valid policy`);
    return policy;
  }

  async #addressOf(name: string): Promise<string> {
    const [address] = await this.#resolver
      .resolve4(name)
      .catch((error: unknown) => this.#resolver.resolve6(name).catch(() => Promise.reject(error)));
    if (address === undefined) throw new Error(`${name} has no address`);
    return address;
  }
}

export function parsePolicy(text: string): StsPolicy | null {
  const fields = text.split(/\r?\n/).map((line) => {
    const colon = line.indexOf(':');
    return [line.slice(0, colon).trim(), line.slice(colon + 1).trim()] as const;
  });
  const all = (key: string): string[] =>
    fields.flatMap(([name, value]) => (name === key ? value : []));
  const [mode] = all('mode');
  const [age = ''] = all('max_age');
  const mx = all('mx').map((name) => name.toLowerCase());
  if (all('version')[0] !== 'STSv1' || !/^\d{1,10}$/.test(age)) return null;
  if (mode !== 'enforce' && mode !== 'testing' && mode !== 'none') return null;
  if (mode !== 'none' && mx.length === 0) return null;
  return { mode, mx, maxAgeMs: Math.min(Number(age), POLICY_AGE_MAX_S) * 1_000 };
}

export function policyAllowsHost({ mx }: StsPolicy, server: string): boolean {
  const name = server.replace(/\.$/, '').toLowerCase();
  return mx.includes(name) || mx.includes(name.replace(/^[^.]+/, '*'));
}
