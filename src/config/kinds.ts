// The kinds of value a setting can have. Flags, variables and YAML share one text form. CONFIG SET
// accepts what Redis accepts, and its refusals are the texts of Redis 7.2.

import { parseInt64 } from '../base/numbers.js';
import { didYouMean } from '../base/suggest.js';
import { parseDuration } from './duration.js';
import { type Endpoint, formatEndpoint, parseEndpoint, parseHost } from './endpoint.js';
import { type Peer, parseNodeId, parsePeer } from './peers.js';
import { InvalidValue, shown } from './problem.js';
import { parseSize } from './size.js';

export interface Kind<T> {
  /** One word for tables and --help: `duration`, `host:port`, `true|false`. */
  readonly name: string;
  /** Completes "expected" in a problem; empty where `parse` says it itself. */
  readonly expected: string;
  parse(text: string): T | InvalidValue;
  /** For CONFIG SET. `before`: the present value, of which the text may change only a part. */
  parseRedis(text: string, before: T): T | InvalidValue;
  /** For CONFIG GET. */
  formatRedis(value: T): string;
  /** The value may be several words of a command line, or a list in YAML. */
  readonly isList: boolean;
  /** An item of a list in YAML may be a map with these keys. */
  readonly itemKeys: readonly string[];
  /** Keys that such a map may omit. Their text is `key=value`, after the text of the item. */
  readonly optionalKeys: readonly string[];
  /**
   * The text of such an item, from the values of its keys; they are joined by colons by default.
   */
  readonly joinItem: (values: readonly string[]) => string;
  /** An item may be a map whose text is `key=value key=value`. */
  readonly hasFields: boolean;
}

/** CONFIG reads the same text form and prints `String(value)`, unless `more` says otherwise. */
export function kind<T>(
  name: string,
  expected: string,
  parse: (text: string) => T | InvalidValue,
  more: Partial<Kind<T>> = {},
): Kind<T> {
  const usual = {
    parseRedis: parse,
    formatRedis: String,
    isList: false,
    itemKeys: [],
    optionalKeys: [],
    joinItem: (values: readonly string[]) => values.join(':'),
    hasFields: false,
  };
  return { name, expected, parse, ...usual, ...more };
}

/** A line of text that matches `pattern`. */
export function text(name: string, expected: string, pattern = /./): Kind<string> {
  const parse = (value: string): string | InvalidValue => {
    if (/[\0\r\n]/.test(value)) return new InvalidValue(`${shown(value)} has a line break or NUL`);
    if (pattern.test(value)) return value;
    return new InvalidValue(value === '' ? 'is empty' : `${shown(value)} does not fit`);
  };
  return kind(name, expected, parse, { parseRedis: (value) => value });
}

/** What is shown instead of a secret. */
export const REDACTED = '(redacted)';

/** Its text is never part of a message. */
export function password(): Kind<string> {
  const parse = (value: string): string | InvalidValue =>
    /[\0\r\n]/.test(value) ? new InvalidValue('has a line break or NUL') : value;
  const parseRedis = (value: string): string | InvalidValue =>
    value === REDACTED
      ? new InvalidValue('this is what CONFIG GET shows instead of a password')
      : value;
  return kind('password', 'one line', parse, { parseRedis });
}

/**
 * One of `values`. `redis` has the words of Redis where they differ, in the order in which its
 * errors list them. They are accepted everywhere; CONFIG knows no others for the same value.
 * `legacy`: words of earlier versions, which CONFIG does not know.
 */
export function choice<const T extends string>(
  values: readonly T[],
  redis: Readonly<Record<string, T>> = {},
  legacy: Readonly<Record<string, T>> = {},
): Kind<T> {
  const aliases = Object.entries(redis);
  const known = new Map<string, T>([
    ...values.map((value) => [value, value] as const),
    ...aliases,
    ...Object.entries(legacy),
  ]);
  const redisWords = (aliases.length > 0 ? Object.keys(redis) : values).join(', ');
  const others = [...Object.keys(redis), ...Object.keys(legacy)].join(', ');
  const also = others === '' ? '' : ` (also ${others})`;
  const parse = (value: string): T | InvalidValue =>
    known.get(value.toLowerCase()) ??
    new InvalidValue(`${shown(value)} is not known${didYouMean(value, known.keys())}`);
  const formatRedis = (value: T): string =>
    aliases.find(([, meaning]) => meaning === value)?.[0] ?? value;
  const parseRedis = (value: string): T | InvalidValue => {
    const word = value.toLowerCase();
    const meaning = known.get(word);
    const isRedis = meaning !== undefined && (word in redis || formatRedis(meaning) === word);
    return isRedis
      ? meaning
      : new InvalidValue(`argument(s) must be one of the following: ${redisWords}`);
  };
  const expected = `one of ${values.join(', ')}${also}`;
  return kind<T>(values.join('|'), expected, parse, { parseRedis, formatRedis });
}

const BOOLEANS = new Map([
  ...['true', 't', '1', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'f', '0', 'no', 'off'].map((word) => [word, false] as const),
]);

/** The words that Go's flag package, YAML 1.1 and redis.conf take for a boolean. */
export function parseBoolean(word: string): boolean | undefined {
  return BOOLEANS.get(word.toLowerCase());
}

export function boolean(): Kind<boolean> {
  const parse = (value: string): boolean | InvalidValue =>
    parseBoolean(value) ?? new InvalidValue(`${shown(value)} is not a boolean`);
  return kind('true|false', 'true or false', parse, {
    parseRedis: (value) =>
      /^(?:yes|no)$/i.test(value)
        ? parse(value)
        : new InvalidValue("argument must be 'yes' or 'no'"),
    formatRedis: (value) => (value ? 'yes' : 'no'),
  });
}

/** As a maximum: whatever an int64 holds. Larger values than this one are taken for this one. */
export const ANY = Number.MAX_SAFE_INTEGER;
const INT32_MAX = 2 ** 31 - 1;

function inRange(
  value: number,
  shownValue: string,
  least: number,
  most: number,
): number | InvalidValue {
  if (value >= least && value <= most) return value;
  const top = most === ANY ? '9223372036854775807' : most;
  const refusal = `argument must be between ${least} and ${top} inclusive`;
  return new InvalidValue(`${shownValue} is out of range`, refusal);
}

export function integer(least: number, most = INT32_MAX): Kind<number> {
  const range = most === ANY ? `${least} or more` : `from ${least} to ${most}`;
  return kind('number', `a whole number ${range}`, (value) => {
    const number = parseInt64(value);
    if (number !== null) return inRange(Math.min(Number(number), ANY), value, least, most);
    const refusal = "argument couldn't be parsed into an integer";
    return new InvalidValue(`${shown(value)} is not a whole number`, refusal);
  });
}

/** Bytes. `zero` says what 0 means where it is allowed below `least`. */
export function size(least = '0', most = '', zero = ''): Kind<number> {
  const leastBytes = parseSize(least) ?? 0;
  const mostBytes = parseSize(most) ?? ANY;
  const range = `of ${least}${most === '' ? ' or more' : ` to ${most}`}`;
  const orZero = zero === '' ? '' : ` or 0 (${zero})`;
  const expected = `an amount ${range}${orZero}, as in 100000, 64kb, 512mb or 2gb`;
  return kind('size', expected, (value) => {
    const bytes = parseSize(value);
    if (bytes === 0 && zero !== '') return 0;
    if (bytes !== null) return inRange(bytes, value, leastBytes, mostBytes);
    const refusal = 'argument must be a memory value';
    return new InvalidValue(`${shown(value)} is not an amount of memory`, refusal);
  });
}

/**
 * Milliseconds; CONFIG shows whole ones, and takes them without a unit. `zero` says what 0 means
 * where it is allowed.
 */
export function duration(least: string, most: string, zero = ''): Kind<number> {
  const leastMs = parseDuration(least) ?? 0;
  const mostMs = parseDuration(most) ?? 0;
  const range = `a duration from ${least} to ${most}${zero === '' ? '' : ` or 0 (${zero})`}`;
  const parse = (value: string): number | InvalidValue => {
    const ms = parseDuration(value);
    if (ms === 0 && zero !== '') return 0;
    if (ms !== null) return inRange(ms, value, leastMs, mostMs);
    const what = /^[0-9.]+$/.test(value) ? 'has no unit' : 'is not a duration';
    return new InvalidValue(`${shown(value)} ${what}`);
  };
  const whole = integer(zero === '' ? Math.ceil(leastMs) : 0, mostMs);
  return kind('duration', `${range}, with a unit as in 100ms, 5s, 1h30m or 500us`, parse, {
    parseRedis: (value) => (parseDuration(value) === null ? whole : { parse }).parse(value),
    formatRedis: (value) => String(Math.ceil(value)),
  });
}

/** Where to listen: an empty host means all interfaces. */
export function listenAddress(): Kind<Endpoint> {
  const expected = 'host:port, or :port for all interfaces';
  const parse = (value: string): Endpoint | InvalidValue => parseEndpoint(value, true);
  return kind('[host]:port', expected, parse, { formatRedis: formatEndpoint });
}

/** An address that others can connect to. */
export function reachableAddress(): Kind<Endpoint> {
  const expected = 'host:port that others can connect to, such as 10.0.0.1:6379';
  return kind('host:port', expected, (value) => parseEndpoint(value, false));
}

export function host(): Kind<string> {
  return kind('name', 'a host name or address', (value) =>
    value === '' ? new InvalidValue('is empty') : parseHost(value),
  );
}

export function nodeId(): Kind<string> {
  const expected = 'up to 64 letters, digits, dots, dashes or underscores, such as node-1';
  return kind('id', expected, parseNodeId);
}

export function peer(): Kind<Peer> {
  const expected = 'id:host:port, such as node-2:127.0.0.1:7001';
  return kind('id:host:port', expected, parsePeer, { itemKeys: ['id', 'address'] });
}

/**
 * Items on a line each, or separated by commas unless an item may hold one. What is between two
 * commas may be empty.
 */
export function list<T>(item: Kind<T>, hasCommas = true): Kind<readonly T[]> {
  const parse = (value: string): readonly T[] | InvalidValue => {
    const parts = value.split(hasCommas ? /[\n,]/ : /\n/).map((part) => part.trim());
    const items: T[] = [];
    for (const part of parts.filter(Boolean)) {
      const parsed = item.parse(part);
      if (parsed instanceof InvalidValue) return parsed;
      items.push(parsed);
    }
    return items;
  };
  const isComplete = !hasCommas || item.expected === '';
  const expected = isComplete ? item.expected : `${item.expected}, separated by commas`;
  const { itemKeys, optionalKeys, joinItem, hasFields } = item;
  const more = { isList: true, itemKeys, optionalKeys, joinItem, hasFields };
  return kind(`${item.name},...`, expected, parse, more);
}

/** A list of single words, which white space separates too, as in main.cf of Postfix. */
export function words<T>(item: Kind<T>): Kind<readonly T[]> {
  const items = list(item);
  return { ...items, parse: (value) => items.parse(value.replace(/[^\S\n]+/g, ',')) };
}

/** `none` stands for no value. */
export function optional<T>(of: Kind<T>, none = ''): Kind<T | null> {
  const name = none === '' ? of.name : `${of.name}|${none}`;
  const expected = none === '' ? of.expected : `${of.expected}, or ${none}`;
  const parse = (value: string): T | null | InvalidValue =>
    value === none ? null : of.parse(value);
  const formatRedis = (value: T | null): string => (value === null ? none : of.formatRedis(value));
  return kind(name, expected, parse, { formatRedis });
}
