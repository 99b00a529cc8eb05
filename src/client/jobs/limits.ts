// A queue's limits, and their fields in its settings (lua/limits.lua).

import { anyValue, type OptionKinds, requireOptions } from '../../base/library/options.js';
import { checkIdentifier, integer, invalidJobError } from './job.js';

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

const LIMIT_KINDS: OptionKinds<Limits> = { concurrency: anyValue, rate: anyValue };
const LIMIT_SYNONYMS = {
  capacity: 'rate.capacity',
  perSecond: 'rate.perSecond',
  max: 'rate.capacity',
  duration: 'rate.perSecond',
};
const RATE_KINDS: OptionKinds<NonNullable<Limits['rate']>> = {
  capacity: anyValue,
  perSecond: anyValue,
};

/** The field of a scope in the queue's settings. `call` names the method. */
export function limitField(scope: Scope, call: string): string {
  if (typeof scope === 'object') {
    requireOptions('E_JOB', call, scope, { group: anyValue });
    return `limit:${checkIdentifier('group', scope.group)}`;
  }
  const field = FIELDS.get(scope);
  if (field !== undefined) return field;
  const expected = "'queue', 'groups', 'enqueue' or { group }";
  throw invalidJobError(`${call} got the scope '${String(scope)}'; expected ${expected}`);
}

export function encodeLimits(limits: Limits): string {
  requireOptions('E_JOB', 'limit(scope, limits)', limits, LIMIT_KINDS, LIMIT_SYNONYMS);
  const { concurrency, rate } = limits;
  if (concurrency !== undefined) integer('concurrency', concurrency, 0, 1e9);
  if (rate === undefined) return `${concurrency ?? '-'} - -`;
  requireOptions('E_JOB', 'limit(scope, { rate })', rate, RATE_KINDS);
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
