// Looks up and checks the DKIM and DMARC records of a sending domain.

import { createPublicKey } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { reasonOf } from '../../base/errors.js';
import type { DnsCheck, PublicDkimKey } from '../list-types.js';
import { type Dns, type DnsResolver, systemDns } from '../platform/dns.js';

export type RecordVerdict = Pick<DnsCheck, 'status' | 'detail'> & { readonly publish?: string };

/** `servers` is empty for the system's resolvers. */
export function createResolver(servers: readonly string[], dns: Dns = systemDns): DnsResolver {
  return dns.resolver({ servers, timeoutMs: 2_000, tries: 2 });
}

/** True if DNS has answered that there is no such record. */
export function isNoRecord(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOTFOUND' || code === 'ENODATA';
}

export function orNoRecords<T>(lookup: Promise<T[]>): Promise<T[]> {
  return lookup.catch((error: unknown) => (isNoRecord(error) ? [] : Promise.reject(error)));
}

export async function txtRecords(resolver: DnsResolver, name: string): Promise<string[]> {
  return (await orNoRecords(resolver.resolveTxt(name))).map((strings) => strings.join(''));
}

/** Reports a rejection of `verdict` as a DNS failure, which says nothing about the record. */
export async function dnsCheck(
  record: DnsCheck['record'],
  subject: string,
  verdict: Promise<RecordVerdict>,
): Promise<DnsCheck> {
  const {
    status,
    detail,
    publish = '',
  } = await verdict.catch(
    (error: unknown): RecordVerdict => ({
      status: 'dns-error',
      detail: `the lookup failed (${reasonOf(error)}); try again`,
    }),
  );
  return { record, subject, status, detail, publish };
}

/** A line of a zone file. One TXT string holds at most 255 bytes. */
export function txtLine(name: string, text: string): string {
  return `${name}. TXT "${text.replace(/.{255}(?=.)/g, '$&" "')}"`;
}

export function dkimRecord(domain: string, { selector, type, publicKey }: PublicDkimKey) {
  return { name: `${selector}._domainkey.${domain}`, value: `v=DKIM1; k=${type}; p=${publicKey}` };
}

export const DMARC_POLICIES = ['none', 'quarantine', 'reject'];

export function dmarcRecord(domain: string, policy = 'none') {
  return { name: `_dmarc.${domain}`, value: `v=DMARC1; p=${policy}` };
}

export function checkDkim(resolver: DnsResolver, domain: string, key: PublicDkimKey) {
  const { name, value } = dkimRecord(domain, key);
  const publish = txtLine(name, value);
  const verdict = txtRecords(resolver, name).then((records): RecordVerdict => {
    // A wildcard may answer with an unrelated record, such as SPF.
    if (!records.some((text) => /DKIM|\bp\s*=/i.test(text)))
      return { status: 'missing', detail: 'there is no record', publish };
    const detail =
      records.length > 1
        ? `there are ${records.length} TXT records; expected one`
        : dkimProblem(records[0]!, key);
    return detail === '' ? { status: 'ok', detail } : { status: 'wrong', detail, publish };
  });
  return dnsCheck('DKIM', name, verdict);
}

/** Why receivers cannot verify our signatures with this record (RFC 6376, 3.6.1), or nothing. */
function dkimProblem(record: string, key: PublicDkimKey): string {
  if (/["\\]/.test(record))
    return 'the value contains quotes or backslashes; enter it without them';
  const pairs = tagsOf(record);
  const tags = new Map(pairs);
  if (tags.has('') || tags.size < pairs.length) return 'a tag is malformed or repeated';
  if (tags.has('v') && pairs[0]!.join('=') !== 'v=DKIM1') return 'it must begin with v=DKIM1';
  if (!tags.get('p')) return 'p= is missing or empty, which revokes the key';
  if ((tags.get('k') ?? 'rsa') !== key.type) return `expected k=${key.type}`;
  if (!/(?:^|:)sha256(?::|$)/.test(tags.get('h') ?? 'sha256')) return 'h= does not allow sha256';
  if (!/(?:^|:)(?:\*|email)(?::|$)/.test(tags.get('s') ?? '*')) return 's= does not allow email';
  return isSameKey(tags.get('p')!, key) ? '' : 'p= is another key, or is cut short';
}

/** An RSA key may also be published in PKCS #1 format. */
function isSameKey(published: string, { type, publicKey }: PublicDkimKey): boolean {
  if (published === publicKey || type !== 'rsa') return published === publicKey;
  const key = createPublicKey({
    key: Buffer.from(publicKey, 'base64'),
    format: 'der',
    type: 'spki',
  });
  return key.export({ format: 'der', type: 'pkcs1' }).toString('base64') === published;
}

export function checkDmarc(resolver: DnsResolver, domain: string): Promise<DnsCheck> {
  return dnsCheck('DMARC', dmarcRecord(domain).name, findDmarc(resolver, domain));
}

/** Also returns a record for the domain that means the same as its valid policy, if it has one. */
export async function lookUpDmarc(resolver: DnsResolver, domain: string) {
  const verdict = findDmarc(resolver, domain);
  const check = await dnsCheck('DMARC', dmarcRecord(domain).name, verdict);
  return { ...check, inForce: check.status === 'ok' ? (await verdict).inForce : undefined };
}

/** A parent's `sp` tag takes the place of its `p` tag. */
function inheritedRecord(parent: string): string {
  const tags = tagsOf(parent).filter(([name]) => name !== '');
  const policy =
    tags.find(([name]) => /^sp$/i.test(name)) ?? tags.find(([name]) => /^p$/i.test(name));
  const others = tags.filter(([name]) => !/^(?:v|p|sp|psd)$/i.test(name));
  return ['v=DMARC1', `p=${policy![1]}`, ...others.map((tag) => tag.join('='))].join('; ');
}

/** A domain without a record has the policy of a parent domain. */
async function findDmarc(
  resolver: DnsResolver,
  domain: string,
): Promise<RecordVerdict & { readonly inForce?: string }> {
  for (let at = domain; at.includes('.'); at = at.slice(at.indexOf('.') + 1)) {
    const { name, value } = dmarcRecord(at);
    const records = (await txtRecords(resolver, name)).filter((text) => /DMARC1/i.test(text));
    if (records.length === 0) continue;
    const valid = records.filter((text) => /^[vV]\s*=\s*DMARC1\s*(?:;|$)/.test(text));
    if (valid.length > 1)
      return { status: 'wrong', detail: `${name} has ${valid.length} records; keep only one` };
    const policy = new Map(tagsOf(valid[0]?.toLowerCase() ?? '')).get('p') ?? '';
    if (DMARC_POLICIES.includes(policy)) {
      return at === domain
        ? { status: 'ok', detail: `p=${policy}`, inForce: valid[0]! }
        : { status: 'ok', detail: `inherited from ${at}`, inForce: inheritedRecord(valid[0]!) };
    }
    const detail = `${name} must begin with v=DMARC1 and have p=none, quarantine or reject`;
    return { status: 'wrong', detail, publish: txtLine(name, value) };
  }
  const { name, value } = dmarcRecord(domain);
  return { status: 'missing', detail: 'there is no record', publish: txtLine(name, value) };
}

/** A malformed tag has an empty name. */
function tagsOf(record: string): [name: string, value: string][] {
  const tags = record.replace(/\s/g, '').split(';').filter(Boolean);
  return tags.map((tag) => {
    const [, name = '', value = ''] = /^([a-z]\w*)=(.*)$/i.exec(tag) ?? [];
    return [name, value];
  });
}

/** Adds addresses to an SPF record. They come first, because the first match decides. */
export function spfValue(addresses: readonly string[], existing = 'v=spf1 ~all'): string {
  const terms = existing.split(/ +/).slice(1);
  const added = addresses.map((address) => `ip${isIPv6(address) ? 6 : 4}:${address}`);
  return [...new Set(['v=spf1', ...added, ...terms])].join(' ');
}
