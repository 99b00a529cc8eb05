// A stored sending domain, and the lifecycle of its DKIM keys: pending, active, retired.

import { createPublicKey, generateKeyPair, type KeyObject, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import type { DkimKeySummary, PublicDkimKey, SendingDomain } from '../list-types.js';

export interface DomainKey extends DkimKeySummary {
  /** PEM; empty once the key is retired. */
  readonly privateKey: string;
}

export interface DomainRecord {
  readonly name: string;
  /** Newest first. At most one key is pending, and at most one is active. */
  readonly keys: readonly DomainKey[];
}

const RSA_BITS = 2_048;
const KEYS_KEPT = 3;

export async function generateDkimKey(now: number): Promise<DomainKey> {
  const { privateKey } = await promisify(generateKeyPair)('rsa', { modulusLength: RSA_BITS });
  // A selector is never reused, because resolvers may have cached its old record.
  const month = new Date(now).toISOString().slice(0, 7).replace('-', '');
  return pendingKey(`h${month}-${randomBytes(3).toString('hex')}`, privateKey, now);
}

export function pendingKey(selector: string, privateKey: KeyObject, now: number): DomainKey {
  return {
    ...publicPartOf(selector, privateKey),
    state: 'pending',
    since: now,
    privateKey: String(privateKey.export({ type: 'pkcs8', format: 'pem' })),
  };
}

export function publicPartOf(selector: string, privateKey: KeyObject): PublicDkimKey {
  const spki = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
  // RFC 8463 publishes an Ed25519 key without its ASN.1 wrapper.
  return privateKey.asymmetricKeyType === 'ed25519'
    ? { selector, type: 'ed25519', publicKey: spki.subarray(-32).toString('base64') }
    : { selector, type: 'rsa', publicKey: spki.toString('base64') };
}

export function keyInState<Key extends DkimKeySummary>(
  domain: { readonly keys: readonly Key[] },
  wanted: DkimKeySummary['state'],
): Key | undefined {
  return domain.keys.find(({ state }) => state === wanted);
}

/** Returns `domain` itself unless `selector` is its pending key. */
export function withActiveKey(domain: DomainRecord, selector: string, now: number): DomainRecord {
  if (keyInState(domain, 'pending')?.selector !== selector) return domain;
  const keys = domain.keys.map((key): DomainKey => {
    if (key.state === 'pending') return { ...key, state: 'active', since: now };
    return key.state === 'active' ? { ...key, state: 'retired', since: now, privateKey: '' } : key;
  });
  return { ...domain, keys: keys.slice(0, KEYS_KEPT) };
}

/** If a vanished domain is added again, its old key signs until the new key is active. */
export function withVanishedKey(stored: DomainRecord, vanished: DomainRecord): DomainRecord {
  const active = keyInState(vanished, 'active');
  if (active === undefined || keyInState(stored, 'active') !== undefined) return stored;
  return { ...stored, keys: [...stored.keys, active] };
}

export function summarizeDomain({ name, keys }: DomainRecord): SendingDomain {
  return { name, keys: keys.map(({ privateKey: _, ...summary }) => summary) };
}
