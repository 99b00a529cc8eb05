// A queue's limits, and their fields in its settings (lua/limits.lua).

import { numberIn, unknownOptionCheck, warnOnce } from '../../base/options.js';
import { closestName, wordsOf } from '../../base/suggest.js';
import { integer, invalidJobError } from './job.js';

export interface Limits {
  /** Maximum number of leased jobs across all workers. Default: unlimited */
  readonly concurrency?: number;
  /** A token bucket that holds `capacity` jobs and refills at `perSecond`. Default: unlimited */
  readonly rate?: { readonly capacity: number; readonly perSecond: number };
}

/**
 * A limit applies to leases in the whole `queue`, in each of the `groups` without its own limits,
 * or in one named group; or to the `enqueue` rate.
 */
export type Scope = 'queue' | 'groups' | 'enqueue' | { readonly group: string };

const FIELDS = new Map([
  ['queue', 'limit:'],
  ['groups', 'limit: group'],
  ['enqueue', 'limit: enqueue'],
]);

const LIMIT_WORDS = [
  'concurrency',
  'parallel',
  'workers',
  'rate',
  'capacity',
  'per',
  'max',
  'limit',
  'limiter',
  'duration',
];

const NAMED_SCOPES_MAX = 10;
/** The unknown scopes that warnings have named. */
const namedScopes = new Set<unknown>();

const warnOfUnknownLimits = unknownOptionCheck<Limits>(['concurrency', 'rate'], {
  capacity: 'rate.capacity',
  perSecond: 'rate.perSecond',
  max: 'rate.capacity',
  duration: 'rate.perSecond',
});
const warnOfUnknownRate = unknownOptionCheck<NonNullable<Limits['rate']>>([
  'capacity',
  'perSecond',
]);

/** Warns and returns null if there is no such scope. `call` names the method. */
export function limitField(scope: Scope, call: string): string | null {
  const field = typeof scope === 'object' ? `limit:${scope.group}` : FIELDS.get(scope);
  if (field !== undefined && (typeof scope !== 'object' || 'group' in scope)) return field;
  const expected = "'queue', 'groups', 'enqueue' or { group }";
  // A program may pass the name of each of its groups, so the warnings are bounded.
  if (typeof scope === 'string' && namedScopes.size < NAMED_SCOPES_MAX) namedScopes.add(scope);
  const what = namedScopes.has(scope) ? `the scope '${String(scope)}'` : 'an unknown scope';
  warnOnce(`${call} got ${what}; expected ${expected}. It has no effect`);
  return null;
}

/** True if a value without a valid limit looks like an attempt to set one. */
function meansLimit(given: unknown): boolean {
  const isAmount = (value: unknown): boolean =>
    typeof value === 'object' || !Number.isNaN(numberIn(value));
  if (typeof given !== 'object') return given !== false;
  const fields = Object.entries(given ?? {}).filter(([, value]) => value != null);
  const amounts = fields.filter(([, value]) => isAmount(value));
  if (amounts.length > 0 && amounts.length === fields.length) return true;
  // Beside a label, as in { name: 'unlimited', price: 90 }, only the names tell.
  return fields.some(([name, value]) =>
    wordsOf(name).some((word) =>
      isAmount(value) ? closestName(word, LIMIT_WORDS) !== null : LIMIT_WORDS.includes(word),
    ),
  );
}

/** Warns and returns null if `limits` has only misspelt limits, which must not lift current ones. */
export function encodeLimits(limits: Limits): string | null {
  const { concurrency, rate } = limits;
  warnOfUnknownLimits(limits, 'limit(scope, limits)');
  if (concurrency === undefined && rate === undefined) {
    if (meansLimit(limits)) return null;
    const hasOtherFields = Object.values(limits).some((each) => each != null);
    if (hasOtherFields) warnOnce('limit(scope, limits) got no limit, so it lifts the old limits');
    return '- - -';
  }
  if (concurrency !== undefined) integer('concurrency', concurrency, 0, 1e9);
  if (rate === undefined) return `${concurrency ?? '-'} - -`;
  warnOfUnknownRate(rate, 'limit(scope, { rate })');
  integer('capacity', rate.capacity, 1, 1e9);
  if (!(rate.perSecond > 0 && rate.perSecond <= 1e9)) {
    throw invalidJobError(
      `perSecond must be above 0 and at most 1000000000, not ${rate.perSecond}`,
    );
  }
  return `${concurrency ?? '-'} ${rate.capacity} ${rate.perSecond}`;
}

export function decodeLimits(text: string): Limits {
  const [concurrency, capacity, perSecond] = text.split(' ').map(Number);
  return {
    ...(Number.isNaN(concurrency) ? {} : { concurrency: concurrency! }),
    ...(Number.isNaN(capacity) ? {} : { rate: { capacity: capacity!, perSecond: perSecond! } }),
  };
}
