// A DNSBL in the syntax of Postfix's postscreen_dnsbl_sites: `zone`, `zone*weight`, or
// `zone=127.0.0.[2..11;20]*weight` to match only certain return codes.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { parseDomainEntry } from '../address/domains.js';
import { reversedName } from '../address/networks.js';

export interface DnsZone {
  readonly zone: string;
  /** Negative for an allowlist. */
  readonly weight: number;
  /** Matching return codes, as ranges per octet. Empty matches all. */
  readonly answers: readonly (readonly OctetRange[])[];
}

type OctetRange = readonly [least: number, most: number];

const OCTET = String.raw`(?:\d+|\[[\d.;]+\])`;
const RETURN_CODE_FILTER = new RegExp(`^(${OCTET})\\.(${OCTET})\\.(${OCTET})\\.(${OCTET})$`);

export const dnsZone: Kind<DnsZone> = kind(
  'zone',
  'zones such as zen.spamhaus.org, or with a weight, as bl.example*2',
  (text) => {
    const [, name = '', codes, weight = '1'] =
      /^([^=*\s]+)(?:=([^*\s]+))?(?:\*([+-]?\d{1,4}))?$/.exec(text) ?? [];
    const zone = parseDomainEntry(name.replace(/\.$/, ''));
    const parts =
      codes === undefined ? [] : RETURN_CODE_FILTER.exec(codes)?.slice(1).map(parseRanges);
    const isValid = zone !== null && !zone.startsWith('.') && parts !== undefined;
    if (!isValid || parts.some((ranges) => ranges.length === 0)) {
      return new InvalidValue(`${hasAccountKey(text) ? 'a zone' : quoted(text)} is not valid`);
    }
    return { zone, weight: Number(weight), answers: parts };
  },
  { itemKeys: ['zone', 'weight'], joinItem: (values) => values.join('*') },
);

/** Empty if any range is invalid. */
function parseRanges(part: string): readonly OctetRange[] {
  const ranges = part
    .replace(/[[\]]/g, '')
    .split(';')
    .map((one): OctetRange => {
      const [, least = '', most = least] = /^(\d{1,3})(?:\.\.(\d{1,3}))?$/.exec(one) ?? [];
      return least === '' ? [1, 0] : [Number(least), Number(most)];
    });
  return ranges.every(([least, most]) => least <= most && most <= 255) ? ranges : [];
}

/** The DNS name to query for this client. */
export function dnsblQueryName({ zone }: DnsZone, client: string): string {
  return `${reversedName(canonicalIp(client))}.${zone}`;
}

/** True if the return code means that the client is listed. */
export function counts({ answers }: DnsZone, answer: string): boolean {
  const numbers = answer.split('.').map(Number);
  // An answer outside 127.0.0.0/8 comes from a wildcard, as on a parked domain.
  if (numbers[0] !== 127 || isErrorAnswer(answer)) return false;
  return answers.every((ranges, at) =>
    ranges.some(([least, most]) => least <= numbers[at]! && numbers[at]! <= most),
  );
}

/** A label at least this long is treated as an account key, in any position. */
const KEY_LENGTH_MIN = 12;

/**
 * Paid lists put an account key in front of the list's name, as in `KEY.zen.dq.spamhaus.net`, so
 * the first of four or more labels is treated as secret too.
 */
function accountKeysIn(zone: string): string[] {
  const labels = zone.split('.');
  return labels
    .slice(0, -2)
    .filter((label, at) => label.length >= KEY_LENGTH_MIN || (at === 0 && labels.length > 3));
}

/** `text` is a list of zones as it was configured, and need not be valid. */
export function hasAccountKey(text: string): boolean {
  return text.split(/[\s,]+/).some((entry) => accountKeysIn(entry.split('=')[0]!).length > 0);
}

/** Removes the zone's account key from a text. */
export function withoutKey({ zone }: DnsZone, text: string): string {
  const keys = accountKeysIn(zone);
  // Labels contain no character that is special in a regular expression.
  return keys.reduce((rest, key) => {
    const edge = key.length < KEY_LENGTH_MIN ? '\\b' : '';
    return rest.replace(new RegExp(`${edge}${key}${edge}\\.?`, 'gi'), '');
  }, text);
}

/** DNSBLs answer 127.255.255.x to a wrong key, a public resolver or too many queries. */
export function isErrorAnswer(answer: string): boolean {
  return answer.startsWith('127.255.255.');
}
