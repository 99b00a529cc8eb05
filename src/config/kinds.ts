// Value types of settings. Flags, environment variables and YAML share one syntax. CONFIG SET
// follows the syntax and error texts of Redis 7.2.

import { parseInt64 } from '../base/text/numbers.js';
import { parseSize } from '../base/text/size.js';
import { didYouMean } from '../base/text/suggest.js';
import { parseDuration } from './duration.js';
import { type Endpoint, formatEndpoint, parseEndpoint, parseHost } from './endpoint.js';
import { type Peer, parseNodeId, parsePeer } from './peers.js';
import { InvalidValue, quoted } from './problem.js';

export interface Kind<T> {
  /** One word for tables and --help: `duration`, `host:port`, `true|false`. */
  readonly name: string;
  /** The text after "expected" in error messages. Empty if `parse` errors already include it. */
  readonly expected: string;
  parse(text: string): T | InvalidValue;
  /** Parses for CONFIG SET. `before` is the current value, for settings with partial updates. */
  parseRedis(text: string, before: T): T | InvalidValue;
  /** Formats for CONFIG GET. */
  formatRedis(value: T): string;
  /** The value may be several words of a command line, or a list in YAML. */
  readonly isList: boolean;
  /** An item of a list in YAML may be a map with these keys. */
  readonly itemKeys: readonly string[];
  /** Optional keys of a YAML list item. Each is appended to the item's text as `key=value`. */
  readonly optionalKeys: readonly string[];
  /** Converts a map item's values to its text form. By default, joins them with colons. */
  readonly joinItem: (values: readonly string[]) => string;
  /** True if a YAML list item may be any map, which is converted to `key=value key=value`. */
  readonly hasFields: boolean;
}

/** Defines a value type. By default, CONFIG uses `parse` and prints `String(value)`. */
export function kind<T>(
  name: string,
  expected: string,
  parse: (text: string) => T | InvalidValue,
  more: Partial<Kind<T>> = {},
): Kind<T> {
  const defaults = {
    parseRedis: parse,
    formatRedis: String,
    isList: false,
    itemKeys: [],
    optionalKeys: [],
    joinItem: (values: readonly string[]) => values.join(':'),
    hasFields: false,
  };
  return { name, expected, parse, ...defaults, ...more };
}

/** A line of text that matches `pattern`. */
export function text(name: string, expected: string, pattern = /./): Kind<string> {
  const parse = (value: string): string | InvalidValue => {
    if (/[\0\r\n]/.test(value)) return new InvalidValue(`${quoted(value)} has a line break or NUL`);
    if (pattern.test(value)) return value;
    return new InvalidValue(value === '' ? 'is empty' : `${quoted(value)} is not valid`);
  };
  return kind(name, expected, parse, { parseRedis: (value) => value });
}

/** What is shown instead of a secret. */
export const REDACTED = '(redacted)';

/** A secret string. Error messages never include its value. */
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
 * An enumeration. `redis` maps Redis's names to values, in the order of Redis's error message. They
 * are valid everywhere, and replace the native names in CONFIG.
 */
export function choice<const T extends string>(
  values: readonly T[],
  redis: Readonly<Record<string, T>> = {},
): Kind<T> {
  const aliases = Object.entries(redis);
  const known = new Map<string, T>([...values.map((value) => [value, value] as const), ...aliases]);
  const redisWords = (aliases.length > 0 ? Object.keys(redis) : values).join(', ');
  const others = Object.keys(redis).join(', ');
  const also = others === '' ? '' : ` (also ${others})`;
  const parse = (value: string): T | InvalidValue =>
    known.get(value.toLowerCase()) ??
    new InvalidValue(`${quoted(value)} is not known${didYouMean(value, known.keys())}`);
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

const BOOLEAN_WORDS = new Map([
  ...['true', 't', '1', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'f', '0', 'no', 'off'].map((word) => [word, false] as const),
]);

/** Accepts the boolean spellings of Go flags, YAML 1.1 and redis.conf. */
export function parseBoolean(word: string): boolean | undefined {
  return BOOLEAN_WORDS.get(word.toLowerCase());
}

export function boolean(): Kind<boolean> {
  const parse = (value: string): boolean | InvalidValue =>
    parseBoolean(value) ?? new InvalidValue(`${quoted(value)} is not a boolean`);
  return kind('true|false', 'true or false', parse, {
    parseRedis: (value) =>
      /^(?:yes|no)$/i.test(value)
        ? parse(value)
        : new InvalidValue("argument must be 'yes' or 'no'"),
    formatRedis: (value) => (value ? 'yes' : 'no'),
  });
}

/** An upper bound that accepts any int64, and clamps it to the largest safe integer. */
export const UNBOUNDED = Number.MAX_SAFE_INTEGER;
const INT32_MAX = 2 ** 31 - 1;

function checkRange(
  value: number,
  shownValue: string,
  min: number,
  max: number,
): number | InvalidValue {
  if (value >= min && value <= max) return value;
  const top = max === UNBOUNDED ? '9223372036854775807' : max;
  const redisError = `argument must be between ${min} and ${top} inclusive`;
  return new InvalidValue(`${shownValue} is out of range`, redisError);
}

export function integer(min: number, max = INT32_MAX): Kind<number> {
  const range = max === UNBOUNDED ? `${min} or more` : `from ${min} to ${max}`;
  return kind('number', `a whole number ${range}`, (value) => {
    const number = parseInt64(value);
    if (number !== null) return checkRange(Math.min(Number(number), UNBOUNDED), value, min, max);
    const redisError = "argument couldn't be parsed into an integer";
    return new InvalidValue(`${quoted(value)} is not a whole number`, redisError);
  });
}

/** A size in bytes. A non-empty `zero` also allows 0, and describes its meaning. */
export function size(min = '0', max = '', zero = ''): Kind<number> {
  const minBytes = parseSize(min) ?? 0;
  const maxBytes = parseSize(max) ?? UNBOUNDED;
  const range = `of ${min}${max === '' ? ' or more' : ` to ${max}`}`;
  const orZero = zero === '' ? '' : ` or 0 (${zero})`;
  const expected = `an amount ${range}${orZero}, as in 100000, 64kb, 512mb or 2gb`;
  return kind('size', expected, (value) => {
    const bytes = parseSize(value);
    if (bytes === 0 && zero !== '') return 0;
    if (bytes !== null) return checkRange(bytes, value, minBytes, maxBytes);
    const redisError = 'argument must be a memory value';
    return new InvalidValue(`${quoted(value)} is not an amount of memory`, redisError);
  });
}

/**
 * A duration in ms. CONFIG prints whole ms and accepts them without a unit. A non-empty `zero` also
 * allows 0, and describes its meaning.
 */
export function duration(min: string, max: string, zero = ''): Kind<number> {
  const minMs = parseDuration(min) ?? 0;
  const maxMs = parseDuration(max) ?? 0;
  const range = `a duration from ${min} to ${max}${zero === '' ? '' : ` or 0 (${zero})`}`;
  const parse = (value: string): number | InvalidValue => {
    const ms = parseDuration(value);
    if (ms === 0 && zero !== '') return 0;
    if (ms !== null) return checkRange(ms, value, minMs, maxMs);
    const what = /^[0-9.]+$/.test(value) ? 'has no unit' : 'is not a duration';
    return new InvalidValue(`${quoted(value)} ${what}`);
  };
  const whole = integer(zero === '' ? Math.ceil(minMs) : 0, maxMs);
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

/** A list separated by newlines and, if `hasCommas`, by commas. Empty items are skipped. */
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

/** A list separated by commas or whitespace, as in Postfix's main.cf. */
export function words<T>(item: Kind<T>): Kind<readonly T[]> {
  const items = list(item);
  return { ...items, parse: (value) => items.parse(value.replace(/[^\S\n]+/g, ',')) };
}

/** Makes a type nullable: the text `none` parses as null. */
export function optional<T>(of: Kind<T>, none = ''): Kind<T | null> {
  const name = none === '' ? of.name : `${of.name}|${none}`;
  const expected = none === '' ? of.expected : `${of.expected}, or ${none}`;
  const parse = (value: string): T | null | InvalidValue =>
    value === none ? null : of.parse(value);
  const formatRedis = (value: T | null): string => (value === null ? none : of.formatRedis(value));
  return kind(name, expected, parse, { formatRedis });
}
