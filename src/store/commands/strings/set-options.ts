// The options of SET, GETEX and MSETEX.

import { IFEQ_LEVEL, VALUE_CONDITIONS_LEVEL } from '../../../base/feature-levels.js';
import { argument } from '../arguments.js';
import { EXPIRY_OPTIONS, futureDeadline, type TimeUnit } from '../deadlines.js';
import { SYNTAX } from '../errors.js';
import { isValueCondition, VALUE_CONDITIONS, type ValueCondition } from './value-conditions.js';

interface SetOptions {
  condition: '' | 'nx' | 'xx' | ValueCondition;
  /** The string or digest that a ValueCondition compares with. */
  expected: string;
  get: boolean;
  /** Only one kind of expiry is allowed. If it is repeated, the last value wins. */
  expiry: '' | 'keepttl' | 'persist' | 'ex' | 'px' | 'exat' | 'pxat';
  amount: string;
}

export const MSETEX_OPTIONS: ReadonlySet<string> = new Set([
  ...EXPIRY_OPTIONS.keys(),
  'nx',
  'xx',
  'keepttl',
]);
/** The options that SET accepts below feature level 3. */
const OLD_SET_OPTIONS: ReadonlySet<string> = new Set([...MSETEX_OPTIONS, 'get']);
const LEVEL_3_SET_OPTIONS: ReadonlySet<string> = new Set([...OLD_SET_OPTIONS, 'ifeq']);
const SET_OPTIONS: ReadonlySet<string> = new Set([...OLD_SET_OPTIONS, ...VALUE_CONDITIONS]);

export function setOptions(level: number): ReadonlySet<string> {
  if (level >= VALUE_CONDITIONS_LEVEL) return SET_OPTIONS;
  return level < IFEQ_LEVEL ? OLD_SET_OPTIONS : LEVEL_3_SET_OPTIONS;
}

export const GETEX_OPTIONS: ReadonlySet<string> = new Set([...EXPIRY_OPTIONS.keys(), 'persist']);

/** The unit of EX or PX, the most common options; null for any other word. */
export function relativeExpiryUnit(text: string): TimeUnit | null {
  const word = text.toLowerCase();
  if (word === 'ex') return 1000;
  return word === 'px' ? 1 : null;
}

/** Parses args[from] and what follows. Throws SYNTAX if an option is unknown or excluded. */
export function parseOptions(
  words: ReadonlySet<string>,
  args: readonly string[],
  from: number,
): SetOptions {
  const options: SetOptions = { condition: '', expected: '', get: false, expiry: '', amount: '' };
  for (let i = from; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (!words.has(word)) throw SYNTAX;
    if (word === 'get') {
      options.get = true;
    } else if (word === 'nx' || word === 'xx') {
      if (options.condition !== '' && options.condition !== word) throw SYNTAX;
      options.condition = word;
    } else if (isValueCondition(word)) {
      // Valkey, which introduced IFEQ, refuses a repeated condition. Redis takes the last one.
      const isRepeated = options.condition === word && word !== 'ifeq';
      if (options.condition !== '' && !isRepeated) throw SYNTAX;
      options.condition = word;
      options.expected = argument(args, ++i);
    } else {
      if (options.expiry !== '' && options.expiry !== word) throw SYNTAX;
      options.expiry = word as SetOptions['expiry'];
      if (EXPIRY_OPTIONS.has(word)) options.amount = argument(args, ++i);
    }
  }
  return options;
}

/** The expiry as a Unix time in ms; 0 if there is none. */
export function optionDeadline(command: string, options: SetOptions, now: number): number {
  const time = EXPIRY_OPTIONS.get(options.expiry);
  if (time === undefined) return 0;
  return futureDeadline(command, options.amount, time.unit, time.relative ? now : 0);
}
