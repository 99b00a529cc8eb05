// Finds tables keyed by names of commands: an array, object, Map or Set in a constant of a module
// in which at least three words, and at least half of them, are such names. What is known about a
// command belongs in its row. A table with a key type of its own (`Record<Route, ...>`) does not
// count.

import { closing, codeOnly, lineOf } from './source.js';

export interface CommandTable {
  readonly line: number;
  readonly names: readonly string[];
}

const CONSTANT = /^(?:export )?const [\w$]+(?:: (?:[^=]|=>)*)? = /gm;
const OWN_KEYS = /(?:Record|Map|Set)<(?!string\b)/;

export function commandTablesOf(
  source: string,
  commands: ReadonlySet<string>,
  code = codeOnly(source),
): CommandTable[] {
  const found: CommandTable[] = [];
  for (const match of code.matchAll(CONSTANT)) {
    if (OWN_KEYS.test(match[0])) continue;
    const from = match.index + match[0].length;
    for (let at = from; at < code.length && code[at] !== ';'; at++) {
      if (code[at] !== '{' && code[at] !== '[') continue;
      const words = entriesAt(source, code, at).flatMap(wordsOf);
      const names = words.filter((word) => commands.has(word));
      if (names.length < 3 || names.length * 2 < words.length) continue;
      found.push({ line: lineOf(code, at), names });
    }
  }
  return found;
}

/** The entries of the array or object that opens at `open`. */
function entriesAt(source: string, code: string, open: number): string[] {
  const entries: string[] = [];
  const end = closing(code, open);
  let start = open + 1;
  for (let at = start; at <= end; at++) {
    if (at < end && '([{'.includes(code[at]!)) at = closing(code, at);
    if (at < end && code[at] !== ',') continue;
    entries.push(source.slice(start, at).trim());
    start = at + 1;
  }
  return entries.filter((entry) => entry !== '');
}

/** The words of a string with several words, otherwise the key or the first string of an entry. */
function wordsOf(entry: string): string[] {
  const list = /'([a-z_|]+(?: [a-z_|]+)+)'$/.exec(entry)?.[1];
  const key = /^(?:\[?'([^']*)'|([\w$]+)\s*(?:\(|:|$))/.exec(entry);
  return (list ?? key?.[1] ?? key?.[2] ?? '?').toLowerCase().split(' ');
}
