// Runs the DNS checks of a sending domain for all mail nodes, since any node may deliver its mail.

import { findDomain } from '../address/domains.js';
import { returnDomainOf } from '../address/return-path.js';
import type { DnsCheck, LoginSummary, PublicDkimKey, SendingDomain } from '../list-types.js';
import type { DnsResolver } from '../platform/dns.js';
import { heloProblem, ptrVerdict, spfVerdict } from './address-checks.js';
import { checkDkim, checkDmarc, dnsCheck, type RecordVerdict } from './dns-records.js';
import { mxVerdict } from './return-check.js';
import { envelopeAddresses, publicAddresses, type SendingNode } from './sending-nodes.js';
import {
  addressesFor,
  maySendFrom,
  type SendingAddress,
  type SendingProfile,
  senderDomains,
} from './sending-profile.js';

const NO_PROFILE = 'its keys and addresses are unknown; it needs this lists.secret';
const NO_ADDRESS = 'its public address is unknown; set next_hop.public_addresses';
const NO_POOL_ADDRESS = 'it has no public address; set public_address in next_hop.pools to one';
const NO_ROUTE_ADDRESS =
  "a route's public address is unknown; add it to next_hop.public_addresses, or use a pool";

export interface UnsignedDomain {
  readonly name: string;
  /** The stored logins that may send from it. */
  readonly logins: readonly string[];
  /** False if all its mail goes through a smarthost, which may sign it. */
  readonly isDirect: boolean;
}

export class DomainChecker {
  readonly #resolver: DnsResolver;
  readonly #nodes: readonly SendingNode[];
  readonly #stored: ReadonlyMap<string, SendingDomain>;
  readonly #ptrVerdicts = new Map<string, Promise<RecordVerdict>>();

  constructor(
    resolver: DnsResolver,
    nodes: readonly SendingNode[],
    stored: readonly SendingDomain[],
  ) {
    this.#resolver = resolver;
    this.#nodes = nodes;
    this.#stored = new Map(stored.map((domain) => [domain.name, domain]));
  }

  /** The domains that have a key in the store or in any node's files, and other return domains. */
  get domains(): string[] {
    const fileKeys = this.#nodes.flatMap(({ profile }) => profile?.keys ?? []);
    const signed = [...this.#stored.keys(), ...fileKeys.map(({ domain }) => domain)];
    const others = this.#returnDomains.filter(
      (name) => !signed.some((one) => name.endsWith(`.${one}`)),
    );
    return [...new Set([...signed, ...others])].sort();
  }

  /** The domains from which these stored logins, or those of a node's files, send unsigned mail. */
  unsignedDomains(logins: readonly LoginSummary[]): UnsignedDomain[] {
    const byDomain = new Map<string, string[]>();
    for (const { name, senders } of logins.filter(({ state }) => state === 'enabled'))
      for (const domain of senderDomains(senders))
        byDomain.getOrInsertComputed(domain, () => []).push(name);
    const profiles = this.#nodes.flatMap(({ profile }) => profile ?? []);
    for (const domain of profiles.flatMap(({ loginDomains = [] }) => loginDomains))
      byDomain.getOrInsertComputed(domain, () => []);
    const returnDomains = new Map(
      profiles.flatMap(({ returns }) => returns?.domains ?? []).map((name) => [name, true]),
    );
    return [...byDomain]
      .filter(([name]) => !this.#hasKeys(name) && !findDomain(returnDomains, name))
      .map(([name, senders]) => ({
        name,
        logins: senders,
        isDirect: profiles.some((profile) => addressesFor(profile, name).length > 0),
      }));
  }

  #hasKeys(domain: string): boolean {
    return [[], ...this.#nodes.map(({ profile }) => profile?.keys ?? [])].some(
      (fileKeys) => this.#keysFor(domain, fileKeys, true).length > 0,
    );
  }

  /** Without the entries that stand for any subdomain. */
  get #returnDomains(): string[] {
    const all = this.#nodes.flatMap(({ profile }) => profile?.returns?.domains ?? []);
    return [...new Set(all)].filter((name) => !name.startsWith('.'));
  }

  check(domain: string): Promise<DnsCheck[]> {
    const returns = this.#checkReturns(domain);
    const below = this.#returnDomains.filter((name) => name.endsWith(`.${domain}`));
    // A return domain need not appear in From, which DKIM and DMARC are about.
    const isSigned = this.#hasKeys(domain) || returns.length === 0;
    return Promise.all([
      ...(isSigned ? [...this.#checkKeys(domain), checkDmarc(this.#resolver, domain)] : []),
      ...this.#checkAddresses(domain),
      ...returns,
      ...below.flatMap((name) => [...this.#checkReturns(name), ...this.#checkReturnSpf(name)]),
      ...this.#returnPathsOf(domain)
        .filter((name) => !below.includes(name))
        .flatMap((name) => [...this.#checkReturns(name), ...this.#checkReturnSpf(name, domain)]),
    ]);
  }

  /** The domains of the return paths that the nodes give to this domain's mail. */
  #returnPathsOf(domain: string): string[] {
    const names = this.#nodes
      .flatMap(({ profile }) => (profile?.returns?.setsPath ? profile.returns : []))
      .filter(({ logins }) => logins?.some((login) => maySendFrom(login, domain)) ?? true)
      .flatMap(({ domains }) => returnDomainOf(domains, `@${domain}`) ?? []);
    return [...new Set(names)];
  }

  /** Empty unless a node has this return domain. */
  #checkReturns(domain: string): (DnsCheck | Promise<DnsCheck>)[] {
    const reads = ({ profile }: SendingNode): boolean =>
      findDomain(new Map(profile?.returns?.domains.map((name) => [name, true])), domain) === true;
    const readers = this.#nodes.filter(reads).map(({ profile }) => profile!.returns!);
    if (readers.length === 0) return [];
    const others = this.#nodes.filter((node) => node.profile !== null && !reads(node));
    return [
      dnsCheck('MX', domain, mxVerdict(this.#resolver, domain, readers)),
      ...others.map(({ id }) =>
        note('MX', id, 'wrong', `its bounces.return_domains lacks ${domain}`),
      ),
    ];
  }

  /** Receivers look up SPF for the envelope sender's own domain, not for its parent. */
  #checkReturnSpf(domain: string, senderDomain = domain): Promise<DnsCheck>[] {
    const used = publicAddresses(this.#nodes, senderDomain);
    const all = [...new Set([...publicAddresses(this.#nodes, domain), ...used])];
    return used.map((address) =>
      dnsCheck(
        'SPF',
        `${domain} ${address}`,
        spfVerdict(this.#resolver, domain, { address, helo: domain }, all),
      ),
    );
  }

  #checkKeys(domain: string): (DnsCheck | Promise<DnsCheck>)[] {
    const keys = this.#keysFor(domain, [], true);
    const unsigned: string[] = [];
    for (const { id, profile, hasSecret } of this.#nodes) {
      if (profile === null) continue;
      const own = this.#keysFor(domain, profile.keys, hasSecret);
      if (own.length === 0) unsigned.push(id);
      keys.push(...own);
    }
    if (keys.length === 0)
      return [note('DKIM', domain, 'missing', 'there is no key; "smtp domains add" creates one')];
    const distinct = new Map(keys.map((key) => [key.domain + key.selector + key.publicKey, key]));
    return [
      ...[...distinct.values()].map((key) => this.#checkKey(key)),
      ...unsigned.map((id) =>
        note('DKIM', id, 'missing', 'this node has no key; check its lists.secret and dkim.keys'),
      ),
    ];
  }

  /** Names the nodes that report a key file, so that the operator knows whose key to publish. */
  async #checkKey(key: PublicDkimKey & { domain: string }): Promise<DnsCheck> {
    const check = await checkDkim(this.#resolver, key.domain, key);
    const holders = this.#nodes
      .filter(({ profile }) => profile?.keys.some(({ publicKey }) => publicKey === key.publicKey))
      .map(({ id }) => id);
    if (holders.length === 0) return check;
    return { ...check, detail: `${check.detail} (key file of ${holders.join(', ')})`.trim() };
  }

  /** As on a node, files take precedence, and a parent's keys sign for a domain that has none. */
  #keysFor(
    name: string,
    fileKeys: SendingProfile['keys'],
    hasSecret: boolean,
  ): (PublicDkimKey & { domain: string })[] {
    const labels = name.split('.');
    for (const domain of labels.map((_, at) => labels.slice(at).join('.'))) {
      const inFiles = fileKeys.filter((key) => key.domain === domain);
      if (inFiles.length > 0) return inFiles;
      const stored = hasSecret ? this.#stored.get(domain) : undefined;
      if (stored === undefined) continue;
      return stored.keys
        .filter(({ state }) => state !== 'retired')
        .map((key) => ({ ...key, domain }));
    }
    return [];
  }

  #checkAddresses(domain: string): (DnsCheck | Promise<DnsCheck>)[] {
    if (this.#nodes.length === 0)
      return [note('SPF', domain, 'unchecked', 'no mail node is running')];
    const all = publicAddresses(this.#nodes, domain);
    const checks: (DnsCheck | Promise<DnsCheck>)[] = [];
    const subjects = new Set<string>();
    for (const { id, profile } of this.#nodes) {
      if (profile === null) checks.push(note('SPF', id, 'unchecked', NO_PROFILE));
      for (const from of profile === null ? [] : envelopeAddresses(this.#nodes, profile, domain)) {
        const owner = from.pool ? `pool ${from.pool}` : id;
        const subject = `${owner} ${from.routeSource ?? from.address}`.trim();
        // Every node lists the whole pool.
        if (subjects.has(subject)) continue;
        subjects.add(subject);
        const badName = heloProblem(from.helo);
        if (badName !== '') checks.push(note('PTR', subject, 'wrong', badName));
        if (from.address === '') {
          checks.push(note('SPF', subject, 'unchecked', whyUnknown(from)));
          continue;
        }
        checks.push(dnsCheck('SPF', subject, spfVerdict(this.#resolver, domain, from, all)));
        if (badName === '') checks.push(dnsCheck('PTR', subject, this.#cachedPtrVerdict(from)));
      }
    }
    return checks;
  }

  #cachedPtrVerdict(from: SendingAddress): Promise<RecordVerdict> {
    const key = `${from.address} ${from.helo}`;
    if (!this.#ptrVerdicts.has(key)) this.#ptrVerdicts.set(key, ptrVerdict(this.#resolver, from));
    return this.#ptrVerdicts.get(key)!;
  }
}

function whyUnknown({ pool, routeSource }: SendingAddress): string {
  if (pool !== undefined) return NO_POOL_ADDRESS;
  return routeSource === undefined ? NO_ADDRESS : NO_ROUTE_ADDRESS;
}

function note(
  record: DnsCheck['record'],
  subject: string,
  status: DnsCheck['status'],
  detail: string,
): DnsCheck {
  return { record, subject, status, detail, publish: '' };
}
