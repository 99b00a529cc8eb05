// A limit as a row of the setting `limits`: what is counted, for whom, and how many there may be.
// The text of a row is `key=value key=value`; in YAML it is a map.

import { didYouMean } from '../../base/suggest.js';
import {
  choice,
  duration,
  integer,
  type Kind,
  kind,
  size,
  text as textKind,
} from '../../config/kinds.js';
import { InvalidValue, shown } from '../../config/problem.js';

/** What is counted, and by what it can be counted. */
const SUBJECTS = {
  connections: ['client', 'cluster'],
  'open-connections': ['client', 'cluster'],
  'failed-logins': ['client', 'user', 'cluster'],
  messages: ['client', 'user', 'sender-domain', 'cluster'],
  recipients: ['client', 'user', 'sender-domain', 'recipient-domain', 'cluster'],
  bytes: ['client', 'user', 'sender-domain', 'cluster'],
} as const;

const ALGORITHMS = ['sliding-window', 'fixed-window', 'token-bucket', 'leaky-bucket'] as const;

export type Counted = keyof typeof SUBJECTS;
export type Subject = (typeof SUBJECTS)[Counted][number];
export type Algorithm = (typeof ALGORITHMS)[number];

export interface Limit {
  /** Unique; a part of the keys in the store. */
  readonly name: string;
  readonly of: Counted;
  readonly by: Subject;
  readonly max: number;
  readonly perMs: number;
  readonly algorithm: Algorithm;
  /** The most at one moment: `max`, or what a token bucket holds. */
  readonly burst: number;
  /** For how long everything is refused once the limit was exceeded; 0: until there is room. */
  readonly lockoutMs: number;
  /** IPv6 clients with so many equal first bits are one client. */
  readonly ipv6Prefix: number;
  /** `share`: this node applies the limit divided by the number of nodes. */
  readonly whenStoreIsAway: 'share' | 'open' | 'closed';
}

/** A limit as programs write it. Numbers of bytes may have a unit, as in `10mb`. */
export interface LimitRow {
  readonly name: string;
  readonly of: Word<Counted>;
  readonly by: Word<Subject>;
  readonly max: number | string;
  /** The time for which `max` counts, as in `1h`; not for open connections. */
  readonly per?: string | undefined;
  readonly algorithm?: Word<Algorithm> | undefined;
  /** What a token bucket holds. Default: `max` */
  readonly burst?: number | string | undefined;
  /** For how long everything is refused once the limit was exceeded. */
  readonly lockout?: string | undefined;
  /** IPv6 clients with so many equal first bits are one client. Default: 64 */
  readonly ipv6_prefix?: number | undefined;
  /** `share`: each server applies the limit divided by the number of servers. Default: share */
  readonly when_store_is_away?: Word<Limit['whenStoreIsAway']> | undefined;
}

/** Editors offer the words of T. Any other text is refused when the program runs. */
export type Word<T extends string> = T | (string & Record<never, never>);

/** After which the open connections of a node that died no longer count. */
export const LEASE_MS = 60_000;
const MAX = 1_000_000;

const count = integer(1, MAX);
export const COUNTED = Object.keys(SUBJECTS) as readonly Counted[];
const kinds = {
  name: textKind('name', 'up to 32 letters, digits and dashes', /^[a-z\d][a-z\d-]{0,31}$/i),
  of: choice(COUNTED),
  by: choice(['client', 'user', 'sender-domain', 'recipient-domain', 'cluster']),
  max: count,
  per: duration('100ms', '720h'),
  algorithm: choice(ALGORITHMS),
  burst: count,
  lockout: duration('1s', '720h'),
  ipv6_prefix: integer(1, 128),
  when_store_is_away: choice(['share', 'open', 'closed']),
};
type Key = keyof typeof kinds;
type Fields = { readonly [K in Key]?: (typeof kinds)[K] extends Kind<infer T> ? T : never };

const KEYS = Object.keys(kinds) as Key[];

/** The problems say what would be right. */
export const limitKind: Kind<Limit> = kind('limit', '', parseLimit, { hasFields: true });

function parseLimit(row: string): Limit | InvalidValue {
  const fields = fieldsOf(row);
  if (fields instanceof InvalidValue) return fields;
  const { name, of, by, max, per } = fields;
  if (name === undefined || of === undefined || by === undefined || max === undefined) {
    const missing = (['name', 'of', 'by', 'max'] as const).filter((key) => !(key in fields));
    return new InvalidValue(`has no ${missing.join(', ')}; expected name, of, by, max and per`);
  }
  const problem = conflictIn(fields, of, by);
  if (problem !== null) return new InvalidValue(problem);
  return {
    name,
    of,
    by,
    max,
    perMs: per ?? LEASE_MS,
    algorithm: fields.algorithm ?? usualAlgorithm(of),
    burst: fields.burst ?? max,
    lockoutMs: fields.lockout ?? 0,
    ipv6Prefix: fields.ipv6_prefix ?? 64,
    whenStoreIsAway: fields.when_store_is_away ?? 'share',
  };
}

function usualAlgorithm(of: Counted): Algorithm {
  return of === 'bytes' ? 'token-bucket' : 'sliding-window';
}

function fieldsOf(row: string): Fields | InvalidValue {
  const texts = new Map<string, string>();
  for (const word of row.split(/\s+/)) {
    const [, key = word, value] = /^([^=]*)=(.*)$/.exec(word) ?? [];
    if (!KEYS.some((known) => known === key)) {
      const expected = `${didYouMean(key, KEYS)}; expected ${KEYS.join(', ')}`;
      return new InvalidValue(`unknown key ${shown(key)}${expected}`);
    }
    if (value === undefined) return new InvalidValue(`${key} has no value; expected ${key}=...`);
    texts.set(key, value);
  }
  const fields: Record<string, unknown> = {};
  for (const [key, text] of texts) {
    const hasBytes = texts.get('of') === 'bytes' && (key === 'max' || key === 'burst');
    const of: Kind<unknown> = hasBytes ? size('1kb') : kinds[key as Key];
    const value = of.parse(text);
    if (value instanceof InvalidValue)
      return new InvalidValue(`${key}: ${value.what}; expected ${of.expected}`);
    fields[key] = value;
  }
  return fields;
}

/** What does not go together in a row. */
function conflictIn(fields: Fields, of: Counted, by: Subject): string | null {
  const subjects: readonly Subject[] = SUBJECTS[of];
  const { per, lockout, algorithm = usualAlgorithm(of) } = fields;
  if (!subjects.includes(by)) return `${of} have no ${by}; expected by: ${subjects.join(' or ')}`;
  if (of === 'open-connections') {
    const extra = [per, fields.algorithm, lockout].some((value) => value !== undefined);
    return extra ? `${of} is a concurrency limit; expected no per, algorithm or lockout` : null;
  }
  if (per === undefined) return 'has no per; expected the period that max applies to, such as 1m';
  if (of === 'failed-logins' && algorithm !== 'sliding-window') {
    return `${of} have a sliding window; expected no other algorithm`;
  }
  if (of === 'bytes' && algorithm === 'sliding-window') {
    return `a sliding window would remember each byte; expected another algorithm`;
  }
  if (fields.burst !== undefined && algorithm !== 'token-bucket') {
    return 'only a token bucket has a burst; expected algorithm: token-bucket';
  }
  return null;
}
