// DANE (RFC 7672): TLSA records pin a mail server's certificate. They apply only if DNSSEC also
// validates the domain's MX records and the server's address.

import { hash, type X509Certificate } from 'node:crypto';
import type { RecordType, TlsaData } from 'dns-packet';
import { reasonOf } from '../../../base/errors.js';
import { UNANSWERED } from '../replies/refusal.js';
import { SendError } from '../replies/send-error.js';
import type { MxHost } from './mx-lookup.js';
import type { SecureAnswer, SecureDns } from './secure-dns.js';

/** Certificate usage 2: the record matches a CA in the server's chain. */
const DANE_TA = 2;
/** Certificate usage 3: the record matches the leaf, whose name and dates are ignored. */
const DANE_EE = 3;
const DIGESTS = ['', 'sha256', 'sha512'] as const;

const CHAIN_LENGTH_MAX = 20;

export interface TlsaRecords {
  /** The host name under which the records were found. */
  readonly baseDomain: string;
  readonly records: readonly TlsaData[];
}

export class Dane {
  readonly #dns: Pick<SecureDns, 'isUsable' | 'ask'>;

  constructor(dns: Pick<SecureDns, 'isUsable' | 'ask'>) {
    this.#dns = dns;
  }

  /**
   * The validated TLSA records of an MX host, or null if there are none. Rejects with SendError if
   * the lookup fails, since that could be a downgrade attack.
   */
  async recordsOf(domain: string, server: MxHost): Promise<TlsaRecords | null> {
    if (!this.#dns.isUsable) return null;
    const exchangers = await this.#query(domain, 'MX', server);
    if (!exchangers.isSecure) return null;
    const names = exchangers.records.flatMap((one) =>
      one.type === 'MX' ? [one.data.exchange] : [],
    );
    if (!(names.length > 0 ? names : [domain]).some((name) => isSameHost(name, server.name))) {
      const text = `4.7.0 ${server.name} is not in the signed MX records of ${domain}`;
      throw new SendError(UNANSWERED, text, server.name);
    }
    for (const baseDomain of await this.#baseDomainsOf(server)) {
      const answer = await this.#query(`_${server.port}._tcp.${baseDomain}`, 'TLSA', server);
      const records = answer.records.flatMap((one) => (one.type === 'TLSA' ? [one.data] : []));
      if (answer.isSecure && records.length > 0) return { baseDomain, records };
    }
    return null;
  }

  /**
   * Where to look for TLSA records, in order (RFC 7672, 2.2.2). Unsigned zones are skipped, because
   * some of their name servers never answer a TLSA query.
   */
  async #baseDomainsOf(server: MxHost): Promise<string[]> {
    const { name } = server;
    const { isSecure, target } = await this.#query(name, 'A', server);
    if (target === undefined) return isSecure ? [name] : [];
    if (isSecure) return [target, name];
    return (await this.#query(name, 'CNAME', server)).isSecure ? [name] : [];
  }

  async #query(name: string, type: RecordType, at: MxHost): Promise<SecureAnswer> {
    try {
      return await this.#dns.ask(name, type);
    } catch (error) {
      throw new SendError(UNANSWERED, `4.4.3 ${type} of ${name}: ${reasonOf(error)}`, at.name);
    }
  }
}

function isSameHost(one: string, other: string): boolean {
  return one.replace(/\.$/, '').toLowerCase() === other.replace(/\.$/, '').toLowerCase();
}

/**
 * True if the certificate matches a TLSA record, or if no record is usable. For a DANE-TA match,
 * the certificate must also be valid for one of `names`.
 */
export function matchesTlsa(
  leaf: X509Certificate,
  records: readonly TlsaData[],
  names: readonly string[],
  now: number,
): boolean {
  const usable = records.filter(
    ({ usage, selector, matchingType }) =>
      (usage === DANE_TA || usage === DANE_EE) && selector <= 1 && matchingType < DIGESTS.length,
  );
  const has = (usage: number, certificate: X509Certificate): boolean =>
    usable.some((one) => one.usage === usage && matchesRecord(one, certificate));
  if (usable.length === 0 || has(DANE_EE, leaf)) return true;
  if (!names.some((name) => leaf.checkHost(name) !== undefined)) return false;
  const presented = presentedChain(leaf);
  // Servers send their chain in any order. The loop also visits the issuers that it adds.
  const reached = new Set([leaf]);
  for (const below of reached) {
    if (!isValidAt(below, now)) continue;
    if (has(DANE_TA, below)) return true;
    for (const above of presented) {
      if (above.ca && below.checkIssued(above) && below.verify(above.publicKey)) reached.add(above);
    }
  }
  return false;
}

/** Follows `issuerCertificate`, which is just the next certificate that the server sent. */
function presentedChain(leaf: X509Certificate): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let next = leaf.issuerCertificate;
  while (next !== undefined && chain.length < CHAIN_LENGTH_MAX) {
    chain.push(next);
    next = next.issuerCertificate;
  }
  return chain;
}

function matchesRecord(
  { selector, matchingType, certificate: data }: TlsaData,
  it: X509Certificate,
): boolean {
  const bytes = selector === 0 ? it.raw : it.publicKey.export({ type: 'spki', format: 'der' });
  const digest = DIGESTS[matchingType] ?? '';
  return data.equals(digest === '' ? bytes : hash(digest, bytes, 'buffer'));
}

function isValidAt({ validFrom, validTo }: X509Certificate, now: number): boolean {
  return Date.parse(validFrom) <= now && now <= Date.parse(validTo);
}
