// One entry of an interface list: a public name and its attributes, separated by two spaces. Each
// attribute is a keyword followed by `|`-separated values:
//
//     atlasd setting atlas.timeout  flag -timeout  takes 0..2147483647  default 0

import { parseSize } from '../../../src/base/size.js';
import { parseDuration } from '../../../src/config/duration.js';

export interface ApiEntry {
  readonly name: string;
  readonly facts: ReadonlyMap<string, readonly string[]>;
}

/** Builds an entry, omitting attributes that have no values. */
export function apiEntry(
  name: string,
  facts: Readonly<Record<string, Iterable<string>>>,
): ApiEntry {
  const sorted = Object.entries(facts).map(([word, values]) => {
    const all = typeof values === 'string' ? [values] : [...new Set(values)].sort();
    return [word, all.filter((value) => value !== '')] as const;
  });
  return { name, facts: new Map(sorted.filter(([, values]) => values.length > 0)) };
}

export function formatEntry({ name, facts }: ApiEntry): string {
  return [name, ...[...facts].map(([word, values]) => `${word} ${values.join('|')}`)].join('  ');
}

/** Parses an interface list. Lines that start with # are comments. */
export function parseEntries(text: string): ApiEntry[] {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return lines.map((line) => {
    const [name = '', ...columns] = line.split(/ {2,}/);
    const facts = columns.map((column): [string, string[]] => {
      const [word = '', values = ''] = splitAttribute(column);
      // Do not split at ` | `, which is part of a union type.
      return [word, values.split(/(?<! )\|(?! )/)];
    });
    return { name, facts: new Map(facts) };
  });
}

function splitAttribute(column: string): string[] {
  const at = column.indexOf(' ');
  return at < 0 ? [column] : [column.slice(0, at), column.slice(at + 1)];
}

/** The breaking changes since `released`, each as `name` or `name  fact: values`. */
export function breakingChanges(
  released: readonly ApiEntry[],
  current: readonly ApiEntry[],
): string[] {
  const byName = new Map(current.map((each) => [each.name, each]));
  return released.flatMap(({ name, facts }) => {
    const now = byName.get(name) ?? current.find((other) => hasAlias(other, name));
    if (now === undefined) return [name];
    // `is` is the text of a declaration. types.test.ts has the compiler compare those.
    const compared = [...facts].filter(([word]) => word !== 'needs' && word !== 'is');
    const differences = compared.map(([word, values]) => {
      const others = now.facts.get(word) ?? [];
      return [
        word,
        values.filter((value) => !others.some((other) => covers(other, value))),
      ] as const;
    });
    // Required fields that used to be optional or did not exist.
    const needs = now.facts.get('needs')?.filter((field) => !facts.get('needs')?.includes(field));
    if (needs !== undefined) differences.push(['needs', needs]);
    return differences
      .filter(([, values]) => values.length > 0)
      .map(([word, values]) => `${name}  ${word}: ${values.join('|')}`);
  });
}

/** Whether a released option or YAML key is now another name of this setting. */
function hasAlias({ name, facts }: ApiEntry, released: string): boolean {
  const [program = '', kind = '', alias = ''] = released.split(' ');
  const isListed = ['flag', 'file'].some((fact) => facts.get(fact)?.includes(alias));
  return name.startsWith(`${program} ${kind} `) && isListed;
}

/** Wildcards. `?` stands for the unknown labels of a metric that has no samples. */
const WILDCARDS = ['any', 'text', 'password', '?'];

/** A range covers the numbers within it. A field that was empty may now have any type. */
function covers(now: string, before: string): boolean {
  if (now === before || before === '?' || WILDCARDS.includes(now)) return true;
  if (refinesEmptyField(now, before) || refinesEmptyField(before, now)) return true;
  const [least, most, from, to] = parseBounds([now, before]);
  return least !== undefined && least <= from! && most! >= to!;
}

/** True if `field` refines an empty field, as `a.b:string` refines `a:null`. */
function refinesEmptyField(field: string, empty: string): boolean {
  const [, path = ''] = /^(.+):null$/.exec(empty) ?? [];
  return path !== '' && field.startsWith(path) && /^[.:[]/.test(field.slice(path.length));
}

/** Parses the bounds of ranges (`10ms..1h`, `0..`) or single numbers. Returns [] for other text. */
function parseBounds(ranges: readonly string[]): number[] {
  const bounds = ranges.flatMap((range) => {
    const [least = '', most = least] = range.split('..');
    return [least, most];
  });
  for (const parse of [parseSize, parseDuration]) {
    const numbers = bounds.map((text) => {
      if (text === '') return Number.POSITIVE_INFINITY;
      return /^-?\d+$/.test(text) ? Number(text) : parse(text);
    });
    if (numbers.every((number) => number !== null)) return numbers;
  }
  return [];
}
