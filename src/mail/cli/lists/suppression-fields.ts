// Interprets the fields beside the address in a row of a suppression file: reason, source, times
// and scope. Field names are in lower case without punctuation.

import { parseIsoTime } from '../../../platform/time/iso-time.js';
import { parseLoginScope } from '../../address/login-scope.js';
import { SUPPRESSION_SOURCES } from '../../address/suppression-entry.js';
import type { Suppression } from '../../list-types.js';

export type SuppressionDetails = Pick<Suppression, 'reason'> &
  Partial<Pick<Suppression, 'source' | 'addedAt' | 'expiresAt' | 'login'>>;

export interface RowReading {
  readonly details: SuppressionDetails;
  readonly isExpired?: boolean;
  /** The person has left marketing mail only, but our list applies to all mail. */
  readonly isMarketing?: boolean;
  /** `details` then has no expiry. */
  readonly hasInvalidExpiry?: boolean;
  /** `details` has a login, but the file is not our export. */
  readonly hasUnprovenLogin?: boolean;
}

/** The names of each field, in order of preference. */
const FIELD_NAMES = {
  reason: [/reason$/, /^(?:error|description|details?|comments?|notes?)$/],
  source: [/^source$/],
  added: [/^(?:added|created)(?:at)?$/, /^lastupdatetime$/],
  expires: [/^(?:expires(?:at|on)?|expir(?:y|ation)(?:date|time)?|keepuntil)$/],
  scope: [/^(?:scope|messagestream(?:id)?)$/, /^type$/],
  transactional: [/^transactional$/],
  nonTransactional: [/^nontransactional$/],
};
/** Our export names an SMTP login. In another file, `login` may be the recipient's user name. */
const EXPORT_FIELDS = /^address,source,added(?:at)?,expires(?:at)?,reason,login(?:,|$)/;
const MARKETING_SCOPE = /^(?:non.?transactional|marketing|broadcasts?)$/i;
const YES = /^(?:true|yes|1)$/i;
const NEVER = /^(?:|-|0|never|none|null|n\/a)$/i;
/** As Unix time, a smaller number is in seconds and a larger one in ms. */
const SECONDS_MAX = 1e11;
const DAY_MS = 86_400_000;

/** -1 if no name matches. */
export function findField(names: readonly string[], patterns: readonly RegExp[]): number {
  const found = patterns.map((pattern) => names.findIndex((name) => pattern.test(name)));
  return found.find((at) => at >= 0) ?? -1;
}

/** Returns the reader for rows with these field names. */
export function rowReader(
  names: readonly string[],
  now: number,
): (cells: readonly string[]) => RowReading {
  const positions = new Map(
    Object.entries(FIELD_NAMES).map(([field, patterns]) => [field, findField(names, patterns)]),
  );
  const loginAt = names.indexOf('login');
  const isExport = EXPORT_FIELDS.test(names.join());
  return (cells) => {
    const cell = (field: keyof typeof FIELD_NAMES): string => cells[positions.get(field)!] ?? '';
    const isMarketing = MARKETING_SCOPE.test(cell('scope')) || YES.test(cell('nonTransactional'));
    const expiresAt = NEVER.test(cell('expires')) ? null : parseTime(cell('expires'));
    // Programs write an unset time as 1970-01-01 or 0001-01-01.
    const hasExpiry = expiresAt !== null && expiresAt > DAY_MS;
    const source = SUPPRESSION_SOURCES.find((known) => known === cell('source'));
    const addedAt = parseTime(cell('added'));
    const login = parseLoginScope(cells[loginAt] ?? '');
    const details = {
      reason: cell('reason'),
      ...(source !== undefined && { source }),
      ...(addedAt >= 0 && { addedAt }),
      ...(hasExpiry && { expiresAt }),
      ...(typeof login === 'string' && { login }),
    };
    return {
      details,
      isExpired: hasExpiry && expiresAt <= now,
      isMarketing: isMarketing && !YES.test(cell('transactional')),
      hasInvalidExpiry: expiresAt !== null && !hasExpiry,
      hasUnprovenLogin: !isExport && typeof login === 'string',
    };
  };
}

/** Reads Unix time, ISO 8601 (UTC by default) and RFC 5322. NaN for ambiguous dates like 1/2/27. */
function parseTime(text: string): number {
  if (/^\d{9,15}(?:\.\d+)?$/.test(text)) {
    const time = Number(text);
    return Math.round(time < SECONDS_MAX ? time * 1_000 : time);
  }
  if (/\d [a-z]{3} \d{4}/i.test(text)) return Date.parse(text);
  // Databases put a space before the offset, or write the zone as a word.
  return parseIsoTime(text.replace(/ ?(?:UTC|GMT)$/i, '').replace(/ (?=Z$|[+-])/i, ''));
}
