// Options that other programs give to our libraries. An impossible value is an error. A name that
// nobody knows is probably misspelt: Node.js prints a warning, because a program that worked with
// an earlier version must go on.

import { OperationalError } from './errors.js';
import { didYouMean } from './suggest.js';

export interface OptionKind {
  readonly expected: string;
  readonly fits: (value: unknown) => boolean;
}

/** An option may also be left out, or undefined. */
export type OptionKinds<T> = { readonly [K in keyof Required<T>]: OptionKind };

export function numberFrom(min: number, max: number = Number.MAX_SAFE_INTEGER): OptionKind {
  const isAny = max === Number.MAX_SAFE_INTEGER;
  return {
    expected: isAny ? `a number from ${min} on` : `a number from ${min} to ${max}`,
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
export const aText: OptionKind = {
  expected: 'a string',
  fits: (value) => typeof value === 'string',
};
export const aFlag: OptionKind = {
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

const warned = new Set<string>();

/**
 * What was given, without what is undefined. Throws `code` for the first value that does not fit.
 */
export function checkOptions<T extends object>(
  code: string,
  given: Partial<T>,
  kinds: OptionKinds<T>,
): Partial<T> {
  if (!anObject.fits(given)) {
    throw new OperationalError(code, `the options are ${shown(given)}; expected an object`);
  }
  const entries = Object.entries(given).filter(([, value]) => value !== undefined);
  for (const [name, value] of entries) {
    if (!Object.hasOwn(kinds, name)) warn(name, Object.keys(kinds));
    else if (!kinds[name as keyof T].fits(value)) {
      const { expected } = kinds[name as keyof T];
      throw new OperationalError(code, `${name} is ${shown(value)}; expected ${expected}`);
    }
  }
  return Object.fromEntries(entries) as Partial<T>;
}

function warn(name: string, known: readonly string[]): void {
  const text = `there is no option ${shown(name)}${didYouMean(name, known)}; it has no effect`;
  if (warned.has(text)) return;
  warned.add(text);
  process.emitWarning(text, { type: 'HeliosWarning', code: 'HELIOS_OPTION' });
}

function shown(value: unknown): string {
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
