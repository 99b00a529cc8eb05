// Validates the arguments of the client libraries. An invalid value throws if it always has.
// Otherwise programs that worked with earlier versions keep running, by one rule:
//
//   a fraction where the store needs an integer   is rounded up
//   a mistake that could widen a deletion         throws
//   any other mistake                             causes one warning that names the right form

import { types } from 'node:util';
import { OperationalError } from './errors.js';
import { didYouMean } from './suggest.js';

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

/** Bounds the warnings of a program that spreads arbitrary data into its options. */
const WARNINGS_MAX = 100;
export const emittedWarnings = new Set<string>();

/**
 * Returns the options without undefined values. Throws an error with `code` if one is invalid.
 * `call` names the method and the parameter in warnings, as in `lease(options)`.
 */
export function checkOptions<T extends object>(
  code: string,
  call: string,
  given: Partial<T>,
  kinds: OptionKinds<T>,
): Partial<T> {
  if (!anObject.fits(given)) {
    throw new OperationalError(code, `the options are ${formatValue(given)}; expected an object`);
  }
  const entries = Object.entries(given).filter(([, value]) => value !== undefined);
  for (const entry of entries) {
    const [name, value] = entry;
    if (!Object.hasOwn(kinds, name)) {
      warnOfUnknownOption(call, name, Object.keys(kinds));
      continue;
    }
    const { fits, expected, roundsUp } = kinds[name as keyof T];
    if (!fits(value)) {
      throw new OperationalError(code, `${name} is ${formatValue(value)}; expected ${expected}`);
    }
    if (roundsUp && typeof value === 'number') entry[1] = Math.ceil(value);
  }
  return Object.fromEntries(entries) as Partial<T>;
}

/**
 * Returns a function that warns of options other than `names`, and is cheap enough for every job.
 * `synonyms` maps the names that other libraries use to ours. `call` names the parameter, as in
 * `lease(options)`.
 */
export function unknownOptionCheck<T extends object>(
  names: readonly (keyof T & string)[],
  synonyms: Readonly<Record<string, string>> = {},
): (given: T, call: string) => void {
  const known = new Set<string>(names);
  const reportedByCall = new Map<string, Set<string>>();
  const meanings = new Map(Object.entries(synonyms));
  return (given, call) => {
    if (typeof given !== 'object' || Array.isArray(given) || types.isDate(given)) {
      warnOfArgument(call, given, objectWith(names));
      return;
    }
    for (const name in given) {
      if (known.has(name) || given[name] === undefined) continue;
      const reported = reportedByCall.get(call) ?? new Set();
      if (reported.has(name) || reported.size >= WARNINGS_MAX) continue;
      reportedByCall.set(call, reported.add(name));
      warnOfUnknownOption(call, name, names, meanings.get(name));
    }
  };
}

/** The warning shows only the kind of `given`, so that it is emitted once. */
export function warnOfArgument(call: string, given: unknown, expected: string): void {
  warnOnce(`${call} got ${kindOf(given)}; expected ${expected}`);
}

/** Numbers are fine as names. Other values would share a name such as `[object Object]`. */
export function warnUnlessName(call: string, given: unknown): void {
  if (typeof given === 'string' || typeof given === 'number' || typeof given === 'bigint') return;
  warnOfArgument(call, given, 'a string');
}

export function warnUnlessNumber(call: string, given: unknown): void {
  if (Number.isNaN(numberIn(given))) warnOfArgument(call, given, 'a number');
}

export function warnUnlessFunction(call: string, given: unknown): void {
  if (typeof given !== 'function') warnOfArgument(call, given, 'a function');
}

/** A number, or a string of one, as environment variables have it. NaN for anything else. */
export function numberIn(given: unknown): number {
  if (typeof given === 'number') return given;
  return typeof given === 'string' && given.trim() !== '' ? Number(given) : Number.NaN;
}

function objectWith(names: readonly string[]): string {
  return `{ ${names.join(', ')} }`;
}

export function kindOf(value: unknown): string {
  if (value == null) return String(value);
  if (Array.isArray(value)) return 'an array';
  if (types.isDate(value)) return 'a Date';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

export function warnOfUnknownOption(
  call: string,
  name: string,
  known: readonly string[],
  meaning?: string,
): void {
  const likely = meaning === undefined ? didYouMean(name, known) : ` (did you mean "${meaning}"?)`;
  const hint = likely === '' ? ` (expected ${known.join(', ') || 'none'})` : likely;
  warnOnce(`${call} has no option ${formatValue(name)}${hint}; it has no effect`);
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
