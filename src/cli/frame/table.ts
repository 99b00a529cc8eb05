// Formats tables and paragraphs for the terminal.

import { splitAdvice } from '../../base/reports/advice-commands.js';

/** A heading that starts with a space makes its column right-aligned. */
export function table(heading: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const all = [heading.map((word) => word.trim()), ...rows];
  const widths = heading.map((_, at) => Math.max(...all.map((row) => (row[at] ?? '').length)));
  return all.map((row) =>
    row
      .map((cell, at) => {
        const width = widths[at] ?? 0;
        return heading[at]?.startsWith(' ') === true ? cell.padStart(width) : cell.padEnd(width);
      })
      .join('  ')
      .trimEnd(),
  );
}

const WRAP_COLUMNS = 80;

/** Wraps text at 80 columns, indenting each line by `indent` spaces. A command stays on one line. */
export function wrapText(text: string, indent: number): string[] {
  const lines: string[] = [];
  for (const word of unbreakableWords(text)) {
    const line = lines.at(-1);
    if (line !== undefined && line.length + word.length < WRAP_COLUMNS)
      lines.push(`${lines.pop()} ${word}`);
    else lines.push(' '.repeat(indent) + word);
  }
  return lines;
}

function unbreakableWords(paragraph: string): string[] {
  const words = [''];
  for (const { text, isCommand } of splitAdvice(paragraph)) {
    const [first, ...others] = isCommand ? [text] : text.split(' ');
    words.push(`${words.pop()}${first}`, ...others);
  }
  return words;
}
