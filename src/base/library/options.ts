// Validates the arguments of the client libraries. An invalid value or an unknown option throws an
// error that names it. A fraction is rounded up where the store needs an integer.

import { types } from 'node:util';
import { OperationalError } from '../errors.js';
import { didYouMean } from '../text/suggest.js';

export interface OptionKind {
  readonly expected: string;
  readonly fits: (value: unknown) => boolean;
  readonly roundsUp?: boolean;
}

/** A validator for each option. Omitted and undefined options are not validated. */
export type OptionKinds<T> = { readonly [K in keyof Required<T>]: OptionKind };

export function numberFrom(min: number, max: number = Number.MAX_SAFE_INTEGER): OptionKind {
  const isAny = max === Number.MAX_SAFE_INTEGER;
  return {
    expected: isAny ? `a number of at least ${min}` : `a number from ${min} to ${max}`,
    fits: (value) => typeof value === 'number' && value >= min && value <= max,
  };
}

/** Like numberFrom(), but checkOptions() rounds the value up. */
export function wholeFrom(min: number, max?: number): OptionKind {
  return { ...numberFrom(min, max), roundsUp: true };
}

export function oneOf(...words: readonly string[]): OptionKind {
  return { expected: words.join(', '), fits: (value) => words.includes(value as string) };
}

export function orNull({ expected, fits, ...rest }: OptionKind): OptionKind {
  return {
    ...rest,
    expected: `${expected} or null`,
    fits: (value) => value === null || fits(value),
  };
}

export const aFunction: OptionKind = {
  expected: 'a function',
  fits: (value) => typeof value === 'function',
};
export const aString: OptionKind = {
  expected: 'a string',
  fits: (value) => typeof value === 'string',
};
export const aBoolean: OptionKind = {
  expected: 'true or false',
  fits: (value) => typeof value === 'boolean',
};
export const anObject: OptionKind = {
  expected: 'an object',
  fits: (value) => typeof value === 'object' && value !== null,
};
export const aSignal: OptionKind = {
  expected: 'an AbortSignal',
  fits: (value) => value instanceof AbortSignal,
};

/** For an option whose value is validated where it is used. */
export const anyValue: OptionKind = { expected: 'any value', fits: () => true };

/** Maps the names that other libraries give an option to ours. */
type Synonyms = Readonly<Record<string, string>>;

const NO_SYNONYMS: Synonyms = {};

const emittedWarnings = new Set<string>();

/**
 * Throws an error with `code` if an option is unknown or invalid. It allocates nothing, so it can
 * run for every job. `call` names the method and the parameter, as in `lease(options)`.
 */
export function requireOptions<T extends object>(
  code: string,
  call: string,
  given: Partial<T>,
  kinds: OptionKinds<T>,
  synonyms: Synonyms = NO_SYNONYMS,
): void {
  if (!isRecord(given)) {
    throw argumentError(code, call, given, `{ ${Object.keys(kinds).join(', ')} }`);
  }
  for (const name in given) {
    const value = given[name];
    if (value === undefined) continue;
    if (!Object.hasOwn(kinds, name)) {
      throw new OperationalError(code, `${call} ${describeUnknown(name, kinds, synonyms)}`);
    }
    const { fits, expected } = kinds[name];
    if (!fits(value)) {
      throw new OperationalError(code, `${name} is ${formatValue(value)}; expected ${expected}`);
    }
  }
}

/**
 * Like requireOptions(), for a call that deletes. A filter that is `undefined` by mistake would
 * select everything, so that value is refused for `filter` and for every unknown option.
 */
export function requireDeletionOptions<T extends object>(
  code: string,
  call: string,
  given: Partial<T>,
  kinds: OptionKinds<T>,
  filter?: keyof T,
): void {
  requireOptions(code, call, given, kinds);
  for (const name in given) {
    if (!Object.hasOwn(kinds, name)) {
      throw new OperationalError(code, `${call} ${describeUnknown(name, kinds, NO_SYNONYMS)}`);
    }
    if (name === filter && given[name] === undefined) {
      throw new OperationalError(code, `${name} is undefined; omit it to delete without a filter`);
    }
  }
}

/** Like requireOptions(), and returns the options rounded and without undefined values. */
export function checkOptions<T extends object>(
  code: string,
  call: string,
  given: Partial<T>,
  kinds: OptionKinds<T>,
  synonyms?: Synonyms,
): Partial<T> {
  requireOptions(code, call, given, kinds, synonyms);
  const checked: Record<string, unknown> = {};
  for (const name in given) {
    const value = given[name];
    if (value === undefined) continue;
    checked[name] = kinds[name].roundsUp && typeof value === 'number' ? Math.ceil(value) : value;
  }
  return checked as Partial<T>;
}

/** False for a Date, a Map, an array and the like, whose contents no option check would see. */
function isRecord(given: unknown): boolean {
  return Object.prototype.toString.call(given) === '[object Object]';
}

function describeUnknown(name: string, kinds: object, synonyms: Synonyms): string {
  const known = Object.keys(kinds);
  const hint = Object.hasOwn(synonyms, name)
    ? ` (did you mean "${synonyms[name]}"?)`
    : didYouMean(name, known);
  return `has no option ${formatValue(name)}${hint}; expected ${known.join(', ')}`;
}

export function argumentError(
  code: string,
  call: string,
  given: unknown,
  expected: string,
): OperationalError {
  return new OperationalError(code, `${call} got ${kindOf(given)}; expected ${expected}`);
}

/** For a call without options, which must not ignore an argument that is meant as a filter. */
export function requireNoOptions(code: string, call: string, given: unknown): void {
  if (given === undefined) return;
  if (!isRecord(given)) throw argumentError(code, call, given, 'no further argument');
  const [name] = Object.keys(given as object);
  if (name === undefined) return;
  throw new OperationalError(code, `${call} has no option ${formatValue(name)}; expected none`);
}

/** Numbers are fine as names. Other values would share a name such as `[object Object]`. */
export function requireName(code: string, call: string, given: unknown): void {
  if (typeof given === 'string' || typeof given === 'number' || typeof given === 'bigint') return;
  throw argumentError(code, call, given, 'a string');
}

export function requireNumber(code: string, call: string, given: unknown): number {
  const value = numberIn(given);
  if (Number.isNaN(value)) throw argumentError(code, call, given, 'a number');
  return value;
}

export function requireFunction(code: string, call: string, given: unknown): void {
  if (typeof given !== 'function') throw argumentError(code, call, given, 'a function');
}

/** A number, or a string of one, as environment variables have it. NaN for anything else. */
export function numberIn(given: unknown): number {
  if (typeof given === 'number') return given;
  return typeof given === 'string' && given.trim() !== '' ? Number(given) : Number.NaN;
}

export function kindOf(value: unknown): string {
  if (value == null || Number.isNaN(value)) return String(value);
  if (Array.isArray(value)) return 'an array';
  if (types.isDate(value)) return 'a Date';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

export function warnOnce(text: string): void {
  if (emittedWarnings.has(text)) return;
  emittedWarnings.add(text);
  process.emitWarning(text, { type: 'HeliosWarning', code: 'HELIOS_OPTION' });
}

function formatValue(value: unknown): string {
  if (Array.isArray(value) && value.length === 0) return 'an empty array';
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
