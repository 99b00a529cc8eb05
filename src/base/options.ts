// Validates options passed to the client libraries. An invalid value throws. An unknown name only
// emits a warning, so that programs that worked with earlier versions keep running.

import { OperationalError } from './errors.js';
import { didYouMean } from './suggest.js';

export interface OptionKind {
  readonly expected: string;
  readonly fits: (value: unknown) => boolean;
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

export function oneOf(...words: readonly string[]): OptionKind {
  return { expected: words.join(', '), fits: (value) => words.includes(value as string) };
}

export function orNull({ expected, fits }: OptionKind): OptionKind {
  return { expected: `${expected} or null`, fits: (value) => value === null || fits(value) };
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
const emittedWarnings = new Set<string>();

/** Returns the options without undefined values. Throws an error with `code` if one is invalid. */
export function checkOptions<T extends object>(
  code: string,
  given: Partial<T>,
  kinds: OptionKinds<T>,
): Partial<T> {
  if (!anObject.fits(given)) {
    throw new OperationalError(code, `the options are ${formatValue(given)}; expected an object`);
  }
  const entries = Object.entries(given).filter(([, value]) => value !== undefined);
  for (const [name, value] of entries) {
    if (!Object.hasOwn(kinds, name)) warnOfUnknownOption(name, Object.keys(kinds));
    else if (!kinds[name as keyof T].fits(value)) {
      const { expected } = kinds[name as keyof T];
      throw new OperationalError(code, `${name} is ${formatValue(value)}; expected ${expected}`);
    }
  }
  return Object.fromEntries(entries) as Partial<T>;
}

/**
 * Returns a function that warns of options other than `names`, and is cheap enough for every job.
 * `synonyms` maps the names that other libraries use to ours.
 */
export function unknownOptionCheck<T extends object>(
  names: readonly (keyof T & string)[],
  synonyms: Readonly<Record<string, string>> = {},
): (given: T) => void {
  const known = new Set<string>(names);
  const meanings = new Map(Object.entries(synonyms));
  return (given) => {
    if (typeof given !== 'object') return;
    for (const name in given) {
      if (known.has(name) || given[name] === undefined || known.size > WARNINGS_MAX) continue;
      known.add(name);
      warnOfUnknownOption(name, names, meanings.get(name));
    }
  };
}

function warnOfUnknownOption(name: string, known: readonly string[], meaning?: string): void {
  const hint = meaning === undefined ? didYouMean(name, known) : ` (did you mean "${meaning}"?)`;
  warnOnce(`there is no option ${formatValue(name)}${hint}; it has no effect`);
}

export function warnOnce(text: string): void {
  if (emittedWarnings.has(text)) return;
  emittedWarnings.add(text);
  process.emitWarning(text, { type: 'HeliosWarning', code: 'HELIOS_OPTION' });
}

function formatValue(value: unknown): string {
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
