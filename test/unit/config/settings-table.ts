// Renders the settings tables of the reference manual.

import {
  flagOf,
  namesOf,
  type Program,
  type Rows,
  type Setting,
} from '../../../src/config/setting.js';

/** A Markdown table of settings, with a CONFIG column if the program supports that command. */
export function settingsTable<R extends Rows>(program: Program<R>): string {
  const rows = Object.values<Setting>(program.rows);
  const config = rows.some((row) => row.set !== undefined);
  return markdownTable(
    ['YAML', 'flag', ...(config ? ['CONFIG'] : []), 'value', 'default', 'meaning'],
    rows.map((row) => [
      inlineCode(row.path),
      inlineCode(`-${flagOf(row)}`),
      ...(config ? [configNames(row)] : []),
      row.kind.name.replaceAll('|', ' \\| '),
      inlineCode(row.fallback),
      meaningOf(row),
    ]),
  );
}

function meaningOf({ help, scope, needsRestart }: Setting): string {
  const note = needsRestart === true ? 'restart' : scope;
  return note === undefined ? help : `${help} (${note})`;
}

function configNames(row: Setting): string {
  return row.set === undefined ? '' : namesOf(row).map(inlineCode).join(' ') + SET_NOTES[row.set];
}

const SET_NOTES = { live: '', start: ' (read only)', protected: ' (read only)' };

/** A Markdown table of Redis-only parameters, grouped by their effect in Helios. */
export function redisTable({ redisRows }: Program<Rows>): string {
  const reasons = new Map<string, string[]>();
  for (const row of redisRows) {
    const reason = describeEffect(row);
    reasons.set(reason, [...(reasons.get(reason) ?? []), inlineCode(namesOf(row)[0]!)]);
  }
  return markdownTable(
    ['parameter', 'here'],
    [...reasons].map(([reason, names]) => [names.join(', '), reason]),
  );
}

/** A reason may begin with the error text of Redis, which clients of CONFIG SET expect. */
const REDIS_ERROR = /^[A-Z][^:]*: /;

function describeEffect({ fixed, noEffect, help }: Setting): string {
  if (fixed !== undefined) return `fixed: ${fixed.replace(REDIS_ERROR, '')}`;
  return noEffect === undefined ? help : `no effect: ${noEffect}`;
}

function inlineCode(text: string): string {
  return text === '' ? '' : `\`${text}\``;
}

function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}
