// Describes a result in the header fields of a response: Retry-After (RFC 9110 section 10.2.3),
// those of draft-ietf-httpapi-ratelimit-headers-12, and the older X-RateLimit fields.

import { libraryClock } from '../platform/library-clock.js';
import type { RateLimitResult } from './result.js';

export interface HeaderFields {
  get(name: string): unknown;
  set(name: string, value: string): unknown;
  append(name: string, value: string): unknown;
}

const seconds = (ms: number): number => Math.max(0, Math.ceil(ms / 1_000));

/** Several limiters may add to one response, in any order. `decidedAt` is in ms since 1970. */
export function addFields(
  fields: HeaderFields,
  name: string,
  result: RateLimitResult,
  decidedAt: number,
): void {
  const { limit, remaining, reason } = result;
  if (reason !== 'unavailable') {
    const resetAt = decidedAt + result.resetMs;
    // A window is a whole number of seconds, and a rounded one would misstate the rate.
    const window = limit.perMs % 1_000 === 0 ? `;w=${limit.perMs / 1_000}` : '';
    const resetIn = seconds(resetAt - libraryClock.now());
    fields.append('RateLimit-Policy', `"${name}";q=${limit.max}${window}`);
    // Draft 11 has `r` and `t` in place of `a` and `w`. A client ignores unknown parameters.
    fields.append('RateLimit', `"${name}";r=${remaining};t=${resetIn};a=${remaining};w=${resetIn}`);
    if (isStrictest(fields, remaining, seconds(resetAt))) {
      fields.set('X-RateLimit-Limit', String(limit.max));
      fields.set('X-RateLimit-Remaining', String(remaining));
      fields.set('X-RateLimit-Reset', String(seconds(resetAt)));
    }
  }
  const isRefused = reason !== null && reason !== 'cost';
  const wait = isRefused ? seconds(result.retryAfterMs) : Number(fields.get('Retry-After'));
  if (!(wait > 0)) return;
  // A retry must also pass each limiter that this request has used up.
  const usedUp = String(fields.get('RateLimit')).matchAll(/;r=0;t=(\d+)/g);
  fields.set('Retry-After', String(Math.max(wait, ...Array.from(usedUp, ([, t]) => Number(t)))));
}

/** The X-RateLimit fields have room for one limiter. */
function isStrictest(fields: HeaderFields, remaining: number, resetAt: number): boolean {
  const other = Number(fields.get('X-RateLimit-Remaining') ?? Number.POSITIVE_INFINITY);
  if (other !== remaining) return remaining < other;
  return resetAt > Number(fields.get('X-RateLimit-Reset'));
}
