// An entry of the suppression list, as a member of its sorted set. Its fields are tab-separated:
//
//   <domain> <local part>, expiry in ms (empty: never), time added, source, reason

import type { JobStore } from '../../client/jobs/store.js';
import type { Suppression } from '../list-types.js';
import { domainOf } from './domains.js';

export const SUPPRESSION_SOURCES = ['bounce', 'complaint', 'manual', 'import'] as const;
const REASON_LENGTH_MAX = 200;

/** `key` is the list. Null if the address has no entry, or its entry has expired. */
export async function findSuppression(
  store: JobStore,
  key: string,
  address: string,
  now: number,
): Promise<Suppression | null> {
  const reply = await store.command('zrangebylex', key, ...addressRange(address), 'LIMIT', 0, 1);
  const [entry] = (reply as string[]).map(decodeSuppression);
  return entry && (entry.expiresAt === null || entry.expiresAt > now) ? entry : null;
}

export function nameOf(address: string): string {
  const local = address.slice(0, address.lastIndexOf('@')).normalize('NFC').toLowerCase();
  return `${domainOf(address)} ${local.replace(/^"([\w.+-]+)"$/, '$1')}`;
}

export function addressOf(name: string): string {
  const space = name.indexOf(' ');
  return `${name.slice(space + 1)}@${name.slice(0, space)}`;
}

export function addressRange(address: string): [from: string, to: string] {
  const name = nameOf(address);
  return [`[${name}\t`, `(${name}\n`];
}

export function storedReason(reason: string): string {
  return reason
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, REASON_LENGTH_MAX);
}

export function encodeSuppression({
  address,
  expiresAt,
  addedAt,
  source,
  reason,
}: Suppression): string {
  return [nameOf(address), expiresAt ?? '', addedAt, source, storedReason(reason)].join('\t');
}

export function decodeSuppression(member: string): Suppression {
  const [name = '', expiresAt = '', addedAt, source, reason = ''] = member.split('\t');
  return {
    address: addressOf(name),
    source: SUPPRESSION_SOURCES.find((known) => known === source) ?? 'manual',
    addedAt: timeOf(addedAt),
    expiresAt: expiresAt === '' ? null : timeOf(expiresAt),
    reason,
  };
}

function timeOf(text: string | undefined): number {
  return new Date(Number(text)).getTime() || 0;
}
