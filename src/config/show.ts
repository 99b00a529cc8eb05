// What people read about the settings of a program: --help, the values in effect (--check-config)
// and the tables of the manual.

import { packageVersion } from '../platform/process.js';
import { REDACTED } from './kinds.js';
import { flagOf, namesOf, type Program, type Rows, type Setting, variableOf } from './setting.js';
import type { Loaded, ParsedInvocation } from './sources.js';

/** What a program prints when it was not asked to run. */
export function answerText<R extends Rows>(
  program: Program<R>,
  command: ParsedInvocation<Pick<Loaded<R>, 'origins'>>,
): string {
  if (command.do === 'help') return helpText(program);
  if (command.do === 'version') return `${program.name} ${packageVersion()}\n`;
  return effectiveConfig(program.rows, command.config.origins);
}

function helpText<R extends Rows>({ name, summary, rows, ...program }: Program<R>): string {
  const settings = Object.values<Setting>(rows).map((row) => {
    const usual = row.fallback === '' ? '' : ` (default ${row.fallback})`;
    const variable = variableOf(program.prefix, row);
    const inFile = row.secret === true ? ` [${variable}_FILE: a file with it]` : '';
    return `  -${flagOf(row)} <${row.kind.name}>\n      ${row.help}${usual} [${variable}]${inFile}`;
  });
  return `Usage: ${name} [-name=value | --name value]...

${summary}

Options:
  -config <file>
      YAML file with settings [${program.fileVariable}]
  -check-config
      print the settings in effect and where each came from, and exit
  -help
      print this and exit
  -version
      print the version and exit
${settings.join('\n')}

Flags win over variables, variables over the file, the file over defaults.
${program.redisRows.length === 0 ? '' : REDIS_HELP}`;
}

const REDIS_HELP = `Options of redis-server, such as --port and --appendfsync, are accepted too.
So is a redis.conf or valkey.conf as the first argument.
Where one has no effect, a line says so.
`;

/**
 * A valid configuration file, secrets aside, with the origin of each value behind it. The rows of a
 * section stand together in `rows`.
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
    const value = row.secret === true && given !== row.fallback ? REDACTED : given;
    const from = isDefault ? source : label;
    text += `${'  '.repeat(sections.length)}${name}: ${JSON.stringify(value)} # ${from}\n`;
  }
  return text;
}

/** The settings of a program in the manual. CONFIG is there if that command knows some of them. */
export function settingsTable<R extends Rows>(program: Program<R>): string {
  const rows = Object.values<Setting>(program.rows);
  const config = rows.some((row) => row.set !== undefined);
  return table(
    ['YAML', 'flag', ...(config ? ['CONFIG'] : []), 'value', 'default', 'meaning'],
    rows.map((row) => [
      code(row.path),
      code(`-${flagOf(row)}`),
      ...(config ? [configNames(row)] : []),
      row.kind.name.replaceAll('|', ' \\| '),
      code(row.fallback),
      row.scope === undefined ? row.help : `${row.help} (${row.scope})`,
    ]),
  );
}

function configNames(row: Setting): string {
  return row.set === undefined ? '' : namesOf(row).map(code).join(' ') + SET_NOTES[row.set];
}

const SET_NOTES = { live: '', start: ' (read only)', protected: ' (read only)' };

/** Parameters without a flag, by what they do here. */
export function redisTable({ redisRows }: Program<Rows>): string {
  const reasons = new Map<string, string[]>();
  for (const row of redisRows) {
    const reason = reasonOf(row);
    reasons.set(reason, [...(reasons.get(reason) ?? []), code(namesOf(row)[0]!)]);
  }
  return table(
    ['parameter', 'here'],
    [...reasons].map(([reason, names]) => [names.join(', '), reason]),
  );
}

function reasonOf({ fixed, noEffect, help }: Setting): string {
  if (fixed !== undefined) return `fixed: ${fixed}`;
  return noEffect === undefined ? help : `no effect: ${noEffect}`;
}

function code(text: string): string {
  return text === '' ? '' : `\`${text}\``;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}
