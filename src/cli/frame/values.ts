// Parsers for command-line option values.

import { InvalidArgumentError } from 'commander';
import { parseDuration } from '../../config/duration.js';
import { InvalidValue } from '../../config/problem.js';

export function wholeNumber(text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw new InvalidArgumentError('expected a positive integer');
}

/** Parses a duration into ms. */
export function parseDurationMs(text: string): number {
  const ms = parseDuration(text);
  if (ms !== null) return ms;
  throw new InvalidArgumentError('expected a time such as 90s, 10m, 6h or 2d');
}

/** Creates a parser for a comma-separated list of known words. */
export function wordListParser<const T extends string>(
  known: readonly T[],
): (text: string) => readonly T[] {
  return (text) => {
    const words = text.split(',').map((word) => word.trim());
    const wrong = words.find((word) => !(known as readonly string[]).includes(word));
    if (wrong === undefined) return words as unknown as readonly T[];
    throw new InvalidArgumentError(`"${wrong}" is not one of ${known.join(', ')}`);
  };
}

/** Creates a parser for one of the known words. */
export function oneOf(known: readonly string[]): (text: string) => string {
  return (text) => {
    if (known.includes(text)) return text;
    throw new InvalidArgumentError(`expected ${known.join(known.length === 2 ? ' or ' : ', ')}`);
  };
}

/** Adapts a parser that returns its errors. */
export function checkedBy<T>(parse: (text: string) => T | InvalidValue): (text: string) => T {
  return (text) => {
    const value = parse(text);
    if (value instanceof InvalidValue) throw new InvalidArgumentError(value.what);
    return value;
  };
}
