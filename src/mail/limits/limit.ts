// Parses a row of the `limits` setting: what is counted, per whom, and the maximum. A row is
// `key=value key=value`, or a map in YAML.

import { didYouMean } from '../../base/text/suggest.js';
import {
  ALGORITHMS,
  type Algorithm,
  defaultPolicy,
  type LimitRule,
} from '../../client/limits/rule.js';
import {
  choice,
  duration,
  integer,
  type Kind,
  kind,
  size,
  text as textKind,
} from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';

const VALID_SUBJECTS = {
  connections: ['client', 'cluster'],
  'open-connections': ['client', 'cluster'],
  'failed-logins': ['client', 'user', 'cluster'],
  messages: ['client', 'user', 'sender-domain', 'cluster'],
  recipients: ['client', 'user', 'sender-domain', 'recipient-domain', 'cluster'],
  bytes: ['client', 'user', 'sender-domain', 'cluster'],
} as const;

/** The kinds of events that a limit can count. */
export type Counted = keyof typeof VALID_SUBJECTS;
export type Subject = (typeof VALID_SUBJECTS)[Counted][number];

export interface Limit extends LimitRule {
  /** Unique. It becomes part of the counter keys. */
  readonly name: string;
  readonly of: Counted;
  readonly by: Subject;
  /** IPv6 addresses that share a prefix of this length count as one client. */
  readonly ipv6Prefix: number;
}

/**
 * A rate or concurrency limit shared by all nodes. Byte counts may have a unit, as in `10mb`.
 *
 * @example
 * { name: 'hourly', of: 'messages', by: 'user', max: 200, per: '1h' }
 */
export interface LimitRow {
  readonly name: string;
  readonly of: SuggestedString<Counted>;
  readonly by: SuggestedString<Subject>;
  readonly max: number | string;
  /** The period that `max` applies to, such as `1h`. Required except for `open-connections`. */
  readonly per?: string | undefined;
  /** Default: `token-bucket` for bytes, otherwise `sliding-window` */
  readonly algorithm?: SuggestedString<Algorithm> | undefined;
  /** The capacity of a token bucket. Default: `max` */
  readonly burst?: number | string | undefined;
  /** How long all requests are rejected once the limit is exceeded. Default: no lockout */
  readonly lockout?: string | undefined;
  /** IPv6 addresses that share a prefix of this length count as one client. Default: 64 */
  readonly ipv6_prefix?: number | undefined;
  /**
   * Behaviour during a store outage: fail `open`, fail `closed`, or let each node enforce an equal
   * `share` of the limit. Default: closed with a `lockout`, and otherwise share
   */
  readonly on_store_error?: SuggestedString<Limit['whenStoreIsAway']> | undefined;
}

/** Accepts any string, but lets editors suggest the values of T. Validated at run time. */
export type SuggestedString<T extends string> = T | (string & Record<never, never>);

/** The open connections of a crashed node stop counting after this time. */
export const LEASE_MS = 60_000;
const COUNT_MAX = 1_000_000;

const countKind = integer(1, COUNT_MAX);
export const LIMITED_EVENTS = Object.keys(VALID_SUBJECTS) as readonly Counted[];
const fieldKinds = {
  name: textKind('name', 'up to 32 letters, digits and dashes', /^[a-z\d][a-z\d-]{0,31}$/i),
  of: choice(LIMITED_EVENTS),
  by: choice(['client', 'user', 'sender-domain', 'recipient-domain', 'cluster']),
  max: countKind,
  per: duration('100ms', '720h'),
  algorithm: choice(ALGORITHMS),
  burst: countKind,
  lockout: duration('1s', '720h'),
  ipv6_prefix: integer(1, 128),
  on_store_error: choice(['share', 'open', 'closed']),
};
type FieldName = keyof typeof fieldKinds;
type LimitFields = {
  readonly [K in FieldName]?: (typeof fieldKinds)[K] extends Kind<infer T> ? T : never;
};

const FIELD_NAMES = Object.keys(fieldKinds) as FieldName[];

/** Has no general `expected` text, because each parse error includes its own. */
export const limitKind: Kind<Limit> = kind('limit', '', parseLimit, { hasFields: true });

function parseLimit(row: string): Limit | InvalidValue {
  const fields = parseFields(row);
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
    algorithm: fields.algorithm ?? defaultAlgorithm(of),
    burst: fields.burst ?? max,
    lockoutMs: fields.lockout ?? 0,
    ipv6Prefix: fields.ipv6_prefix ?? 64,
    whenStoreIsAway: fields.on_store_error ?? defaultPolicy(fields.lockout ?? 0),
  };
}

function defaultAlgorithm(of: Counted): Algorithm {
  return of === 'bytes' ? 'token-bucket' : 'sliding-window';
}

function parseFields(row: string): LimitFields | InvalidValue {
  const texts = new Map<FieldName, string>();
  for (const word of row.split(/\s+/)) {
    const [, key = word, value] = /^([^=]*)=(.*)$/.exec(word) ?? [];
    const name = FIELD_NAMES.find((known) => known === key);
    if (name === undefined) {
      const expected = `${didYouMean(key, FIELD_NAMES)}; expected ${FIELD_NAMES.join(', ')}`;
      return new InvalidValue(`unknown key ${quoted(key)}${expected}`);
    }
    if (value === undefined) return new InvalidValue(`${key} has no value; expected ${key}=...`);
    texts.set(name, value);
  }
  const fields: Record<string, unknown> = {};
  for (const [key, text] of texts) {
    const hasBytes = texts.get('of') === 'bytes' && (key === 'max' || key === 'burst');
    const of: Kind<unknown> = hasBytes ? size('1kb') : fieldKinds[key];
    const value = of.parse(text);
    if (value instanceof InvalidValue)
      return new InvalidValue(`${key}: ${value.what}; expected ${of.expected}`);
    fields[key] = value;
  }
  return fields;
}

function conflictIn(fields: LimitFields, of: Counted, by: Subject): string | null {
  const subjects: readonly Subject[] = VALID_SUBJECTS[of];
  const { per, lockout, algorithm = defaultAlgorithm(of) } = fields;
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
    return `a sliding window cannot count bytes; expected another algorithm`;
  }
  if (fields.burst !== undefined && algorithm !== 'token-bucket') {
    return 'only a token bucket has a burst; expected algorithm: token-bucket';
  }
  return null;
}
