// Renders settings for --check-config and the reference manual.

import { outputColumns, packageVersion } from '../platform/process.js';
import { helpText } from './help.js';
import { REDACTED } from './kinds.js';
import { flagOf, namesOf, type Program, type Rows, type Setting } from './setting.js';
import type { Loaded, ParsedInvocation } from './sources.js';

/** The output of --help, --version or --check-config. */
export function infoText<R extends Rows>(
  program: Program<R>,
  command: ParsedInvocation<Pick<Loaded<R>, 'origins'>>,
): string {
  if (command.do === 'help') return helpText(program, command.showsAll === true, outputColumns());
  if (command.do === 'version') return `${program.name} ${packageVersion()}\n`;
  return effectiveConfig(program.rows, command.config.origins);
}

/**
 * Prints the effective settings as YAML, with secrets redacted and each value's source in a
 * comment. `rows` must be grouped by section.
 */
function effectiveConfig<R extends Rows>(rows: R, origins: Loaded<R>['origins']): string {
  let text = '';
  let open: readonly string[] = [];
  for (const [key, row] of Object.entries<Setting>(rows)) {
    const sections = row.path.split('.');
    const name = sections.pop();
    const isOpen = (depth: number): boolean =>
      sections.slice(0, depth + 1).join() === open.slice(0, depth + 1).join();
    sections.forEach((section, depth) => {
      if (!isOpen(depth)) text += `${'  '.repeat(depth)}${section}:\n`;
    });
    open = sections;
    const { source, label, text: given } = origins[key]!;
    const isDefault = source === 'default';
    const isSecret = row.secret === true || row.mayHoldSecret?.(given) === true;
    const value = isSecret && given !== row.fallback ? REDACTED : given;
    const from = isDefault ? source : label;
    text += `${'  '.repeat(sections.length)}${name}: ${JSON.stringify(value)} # ${from}\n`;
  }
  return text;
}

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
