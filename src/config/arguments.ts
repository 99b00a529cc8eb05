// Parses command lines in three styles: Go (-name=value, -name value), GNU (--name, --no-flag) and
// redis-server (--save 900 1). Errors are collected instead of thrown.

import { didYouMean } from '../base/text/suggest.js';
import { parseBoolean } from './kinds.js';
import type { Problems } from './problem.js';

/**
 * The arguments of an option: one value, an optional boolean, or all words up to the next option.
 * `repeated` words add to those of the option's earlier occurrences, unless they are empty.
 * Secrets may start with a dash, and never appear in error messages.
 */
export type FlagArgument = 'value' | 'boolean' | 'words' | 'repeated' | 'secret' | 'secrets';

/**
 * Maps option names, without dashes, to their values. By default, the last occurrence wins. Invalid
 * arguments are added to `problems` and skipped.
 */
export function readArguments(
  argv: readonly string[],
  options: ReadonlyMap<string, FlagArgument>,
  problems: Problems,
): Map<string, string> {
  const given = new Map<string, string>();
  for (let at = 0; at < argv.length;) {
    const word = argv[at++] ?? '';
    const match = /^--?([A-Za-z][A-Za-z0-9._-]*)(?:=([\s\S]*))?$/.exec(word);
    if (match === null) {
      problems.add(JSON.stringify(word), 'is not an option; expected -name=value or --name value');
      continue;
    }
    const [, typed = '', attached] = match;
    const found = findOption(typed, options);
    if (found === null) {
      const hint = didYouMean(typed.replaceAll('_', '-'), options.keys(), '-');
      problems.add(`-${typed}`, `unknown option${hint}; see --help`);
      if (attached === undefined && isValue(argv[at])) at++;
      continue;
    }
    const values = attached === undefined ? takeValues(found.takes, argv, at, options) : [attached];
    if (attached === undefined) at += values.length;
    if (found.takes === 'secret') {
      const rest = takeSecretWords(argv, at, options).length;
      at += rest;
      if (rest > 0) {
        const why = 'is followed by a word that is not an option; a value with spaces needs quotes';
        problems.add(`-${found.name}`, why);
        continue;
      }
    }
    const text =
      found.takes === 'boolean' ? booleanText(found, values, problems) : values.join(' ');
    if (values.length === 0 && found.takes !== 'boolean') {
      problems.add(`-${found.name}`, `has no value; expected -${found.name}=value`);
    } else if (found.takes === 'repeated' && text && given.has(found.name)) {
      given.set(found.name, `${given.get(found.name)} ${text}`);
    } else if (text !== null) given.set(found.name, text);
  }
  return given;
}

interface Match {
  readonly name: string;
  readonly takes: FlagArgument;
  /** Written as --no-name. */
  readonly negated: boolean;
}

function findOption(typed: string, options: ReadonlyMap<string, FlagArgument>): Match | null {
  const name = typed.toLowerCase().replaceAll('_', '-');
  const takes = options.get(name);
  if (takes !== undefined) return { name, takes, negated: false };
  const positive = name.replace(/^no-/, '');
  return options.get(positive) === 'boolean'
    ? { name: positive, takes: 'boolean', negated: true }
    : null;
}

function takeValues(
  takes: FlagArgument,
  argv: readonly string[],
  at: number,
  options: ReadonlyMap<string, FlagArgument>,
): string[] {
  const next = argv[at];
  if (takes === 'secrets') return takeSecretWords(argv, at, options);
  if (takes === 'secret') return takeSecretWords(argv, at, options).slice(0, 1);
  if (takes === 'boolean') {
    return next !== undefined && parseBoolean(next) !== undefined ? [next] : [];
  }
  const end = argv.findIndex((word, index) => index >= at && !isValue(word));
  const words = argv.slice(at, end < 0 ? argv.length : end);
  return takes === 'value' ? words.slice(0, 1) : words;
}

/** Reads up to the next known option. Unknown options may be part of the secret. */
function takeSecretWords(
  argv: readonly string[],
  at: number,
  options: ReadonlyMap<string, FlagArgument>,
): string[] {
  const isOption = (word: string): boolean => {
    const name = /^--?([A-Za-z][A-Za-z0-9._-]*)(?:=|$)/.exec(word)?.[1];
    return name !== undefined && findOption(name, options) !== null;
  };
  const rest = argv.slice(at);
  const end = rest.findIndex(isOption);
  return end < 0 ? rest : rest.slice(0, end);
}

/** Not another option: "-1" and "-::1" are values, "-raft" and "--x" are not. */
function isValue(word: string | undefined): boolean {
  return word !== undefined && !/^--?[A-Za-z]/.test(word);
}

function booleanText(found: Match, values: readonly string[], problems: Problems): string | null {
  const value = values[0] ?? 'true';
  const parsed = parseBoolean(value);
  if (parsed !== undefined) return String(parsed !== found.negated);
  const label = `-${found.negated ? 'no-' : ''}${found.name}`;
  problems.add(label, `${JSON.stringify(value)} is not a boolean; expected true or false`);
  return null;
}
