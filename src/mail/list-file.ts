// Reads line-based configuration files: strips comments, accepts any line ending, and formats
// warnings with line numbers.

import { linesOf } from '../base/text/text-encoding.js';

export interface ListLine {
  /** The 1-based line number. */
  readonly number: number;
  /** Trimmed, without its comment, and never empty. */
  readonly text: string;
  readonly isIndented: boolean;
}

export interface LineWarning {
  readonly line: number;
  readonly what: string;
}

const WARNINGS_SHOWN = 20;

/** By default a comment begins with `#` at the start of a line or after white space. */
export function* listLines(contents: string, comment = /(?<!\S)#/): Generator<ListLine> {
  let number = 0;
  for (const line of linesOf(contents)) {
    number += 1;
    const end = line.includes('#') ? line.search(comment) : -1;
    const text = (end === -1 ? line : line.slice(0, end)).trim();
    if (text !== '') yield { number, text, isIndented: line[0] !== text[0] };
  }
}

/** The entries of a Postfix table, in which an indented line continues an entry. */
export function tableEntries(contents: string): ListLine[] {
  const entries: ListLine[] = [];
  for (const line of listLines(contents)) {
    const last = line.isIndented ? entries.pop() : undefined;
    entries.push(last === undefined ? line : { ...last, text: `${last.text} ${line.text}` });
  }
  return entries;
}

/** The first warnings as `path:line: what`, and the number of the others. */
export function formatWarnings(path: string, warnings: readonly LineWarning[]): string[] {
  const shown = warnings
    .slice(0, WARNINGS_SHOWN)
    .map(({ line, what }) => `${path}:${line}: ${what}`);
  const rest = warnings.length - shown.length;
  return rest === 0 ? shown : [...shown, `${path}: further warnings: ${rest}`];
}
