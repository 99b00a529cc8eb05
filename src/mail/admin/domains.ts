// The changes of the sending domains and DKIM keys that all mail nodes share.

import { isIP } from 'node:net';
import { reasonOf } from '../../base/errors.js';
import { RefusedChangeError } from '../../base/refused-change.js';
import { parseDomainEntry } from '../address/domains.js';
import { registeredDomain } from '../address/registered-domain.js';
import type { DnsCheck, SendingDomain } from '../list-types.js';
import {
  checkDkim,
  dkimRecord,
  dmarcRecord,
  lookUpDmarc,
  spfValue,
  txtLine,
} from '../lists/dns-records.js';
import {
  type DomainKey,
  generateDkimKey,
  keyInState,
  pendingKey,
  summarizeDomain,
} from '../lists/domain-record.js';
import { activateKey } from '../lists/key-activation.js';
import type { SealedStore } from '../lists/sealed-store.js';
import { publicAddresses, sendingNodes } from '../lists/sending-nodes.js';
import type { SharedLists } from '../lists/shared-lists.js';
import { ListSummaries } from '../lists/summaries.js';
import type { DnsResolver } from '../platform/dns.js';
import { EXPECTED_DKIM_KEY, parseSigningKey } from '../settings/key-files.js';
import {
  type ListAccess,
  noSuchRecord,
  prepareAdding,
  prepareChange,
  removeRecord,
  type SealedAccess,
} from './list-access.js';

/** Leaves room for the selector within the 253 characters of a DNS name. */
const DOMAIN_NAME = /^(?=.{1,225}$)(?:[^.]{1,63}\.)+[^.]{1,63}$/;
const SELECTOR = /^[\w-]{1,63}(?:\.[\w-]{1,63})*$/;
const KEEP_RECORD = 'Keep the old DNS record until the mail that is already signed is delivered.';

interface DomainChange {
  readonly name: string;
  /** The DNS records to publish. */
  readonly records: readonly { type: 'TXT'; name: string; value: string }[];
  /** What was done and what is left to do, as lines of text. */
  readonly instructions: readonly string[];
}

interface DomainOptions {
  /** A private key to import, as PEM. */
  readonly key?: string | undefined;
  readonly selector?: string | undefined;
  /** Suggests a DMARC record with this policy, without a lookup. */
  readonly dmarc?: string | undefined;
}

export function parseSendingDomain(text: string): string {
  const domain = parseDomainEntry(text.trim().replace(/^@|\.$/g, '')) ?? '';
  if (DOMAIN_NAME.test(domain) && isIP(domain) === 0) return domain;
  const expected = 'a name such as example.org';
  throw new RefusedChangeError('invalid', `"${text}" is not a domain; expected ${expected}`);
}

function importKey({ key: pem, selector }: DomainOptions, now: number): DomainKey {
  if (pem === undefined || selector === undefined)
    throw new RefusedChangeError('invalid', 'importing needs both the key and its selector');
  if (!SELECTOR.test(selector) || selector.includes('_domainkey')) {
    const why = `"${selector}" is not a selector; expected the name before ._domainkey`;
    throw new RefusedChangeError('invalid', why);
  }
  const key = parseSigningKey(pem);
  if (key !== null) return pendingKey(selector, key, now);
  throw new RefusedChangeError('invalid', `this is not a usable key; ${EXPECTED_DKIM_KEY}`);
}

interface DmarcAdvice {
  /** Safe to publish; null if no record is known to be. */
  readonly record: ReturnType<typeof dmarcRecord> | null;
  /** Why the operator need not simply publish the record; empty if they should. */
  readonly note: string;
}

async function adviseDmarc(
  resolver: DnsResolver,
  domain: string,
  policy?: string,
): Promise<DmarcAdvice> {
  const record = dmarcRecord(domain, policy);
  if (policy !== undefined) return { record, note: '' };
  const { status, detail, inForce } = await lookUpDmarc(resolver, domain);
  if (status === 'missing' || (status === 'dns-error' && registeredDomain(domain) === domain))
    return { record, note: '' };
  const note = `DMARC ${status}: ${detail}`;
  // A record with p=none would override the stricter policy of a parent domain.
  if (status === 'dns-error') return { record: null, note };
  return { record: { ...record, value: inForce ?? record.value }, note };
}

export async function addDomain(
  access: SealedAccess,
  text: string,
  options: DomainOptions,
  resolver: DnsResolver,
): Promise<DomainChange> {
  const name = parseSendingDomain(text);
  const now = Math.floor(access.clock.now());
  const secretId = await prepareAdding(access);
  const addresses = publicAddresses(await sendingNodes(access, now), name);
  const isImport = (options.key ?? options.selector) !== undefined;
  const pending = isImport ? importKey(options, now) : await generateDkimKey(now);
  const [dmarc, published] = await Promise.all([
    adviseDmarc(resolver, name, options.dmarc),
    isImport ? checkDkim(resolver, name, pending) : null,
  ]);
  const key: DomainKey = published?.status === 'ok' ? { ...pending, state: 'active' } : pending;
  await access.sealed.update(
    'domain',
    name,
    (existing) => {
      if (existing === null) return { name, keys: [key] };
      const advice = 'its DNS check shows the missing records';
      throw new RefusedChangeError('conflict', `${name} already exists; ${advice}`);
    },
    secretId,
  );
  const dkim = dkimRecord(name, key);
  const dmarcs = dmarc.record === null ? [] : [dmarc.record];
  const spfs = addresses.length === 0 ? [] : [{ name, value: spfValue(addresses) }];
  const others = dmarc.note === '' ? [...dmarcs, ...spfs] : spfs;
  if (dmarc.record === null)
    access.warn(`${dmarc.note}. The DMARC record is omitted; see the dmarc option`);
  const when = key === pending ? 'once' : 'now, as';
  return {
    name,
    records: [dkim, ...dmarcs, ...spfs].map((record) => ({ type: 'TXT', ...record })),
    instructions: [
      `Added ${name}. The nodes sign its mail ${when} DNS shows this record:`,
      txtLine(dkim.name, dkim.value),
      '',
      ...(published?.status === 'wrong' ? [`DKIM wrong: ${published.detail}`] : []),
      ...(dmarc.note === '' ? [] : [dmarc.note]),
      ...(others.length === 0
        ? []
        : ['Also publish the following, unless the domain already has such a record:']),
      ...others.map((record) => txtLine(record.name, record.value)),
    ],
  };
}

export async function rotateKey(access: SealedAccess, text: string): Promise<DomainChange> {
  const name = parseSendingDomain(text);
  await prepareChange(access);
  const fresh = await generateDkimKey(Math.floor(access.clock.now()));
  let key = fresh;
  await access.sealed.update('domain', name, (domain) => {
    if (domain === null) throw noSuchRecord('domain', name);
    // The record of a pending key may already be on its way into DNS.
    key = keyInState(domain, 'pending') ?? fresh;
    return key === fresh ? { ...domain, keys: [fresh, ...domain.keys] } : domain;
  });
  const record = dkimRecord(name, key);
  const which = key === fresh ? 'new' : 'pending';
  return {
    name,
    records: [{ type: 'TXT', ...record }],
    instructions: [
      `The nodes switch to the ${which} key once DNS shows this record:`,
      txtLine(record.name, record.value),
      KEEP_RECORD,
    ],
  };
}

export async function removeDomain(access: SealedAccess, text: string): Promise<DomainChange> {
  const name = parseSendingDomain(text);
  if (!(await removeRecord(access, 'domain', name))) throw noSuchRecord('domain', name);
  return { name, records: [], instructions: [`Removed ${name}.`, KEEP_RECORD] };
}

/** Checks the DNS records of a stored domain immediately, outside the periodic checks. */
export async function checkDomain(
  access: SealedAccess,
  text: string,
  lists: Pick<SharedLists, 'monitor' | 'createResolver'>,
): Promise<{ name: string; checks: readonly DnsCheck[]; notes: readonly string[] }> {
  const name = parseSendingDomain(text);
  if (lists.monitor === null) {
    const why = 'this node is not helios-smtp, and cannot check DNS records';
    throw new RefusedChangeError('conflict', `${why}; run "helios-cli smtp domains check"`);
  }
  const record = (await access.sealed.read('domain', [`domain:${name}`])).get(name);
  if (record === undefined) throw noSuchRecord('domain', name);
  if (record === 'unreadable')
    throw new RefusedChangeError('conflict', `lists.secret cannot decrypt the keys of ${name}`);
  const domain = summarizeDomain(record);
  const senders = await sendingNodes(access, access.clock.now());
  const checks = await lists.monitor.check(domain, senders, lists.createResolver());
  return { name, checks, notes: await recordCheck(access, domain, checks) };
}

/** Activates a pending key that DNS shows, and saves the result. Resolves with notes on both. */
export async function recordCheck(
  { store, namespace, sealed, clock }: ListAccess & { readonly sealed: SealedStore | null },
  domain: SendingDomain,
  checks: readonly DnsCheck[],
): Promise<string[]> {
  const notes: string[] = [];
  const now = Math.floor(clock.now());
  const key = keyInState(domain, 'pending');
  const check = key && checks.find(({ subject }) => subject === dkimRecord(domain.name, key).name);
  if (key !== undefined && sealed !== null && check?.status === 'ok') {
    await activateKey({ store, sealed }, domain.name, key.selector, now);
    notes.push(`The key ${key.selector} is now active.`);
  }
  await new ListSummaries(store, namespace)
    .saveReport(domain.name, { at: now, checks })
    .catch((error: unknown) => notes.push(`This result was not saved: ${reasonOf(error)}`));
  return notes;
}
