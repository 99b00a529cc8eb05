// Renders --help and --help-all from a program's settings.

import { envNameOf, flagOf, type Program, type Rows, type Setting } from './setting.js';

const INDENT = ' '.repeat(6);
const PRECEDENCE = 'Precedence: flags, then environment variables, then the file, then defaults.';
const REDIS_HELP =
  'Options of redis-server, such as --port and --maxmemory, are accepted too. So is a ' +
  'redis.conf or valkey.conf as the first argument. Ignored options are reported.';

/** Lists the program's common settings, or with `showsAll` every setting, in lines of `columns`. */
export function helpText<R extends Rows>(
  program: Program<R>,
  showsAll: boolean,
  columns: number,
): string {
  const { name, summary, rows, common, prefix } = program;
  const all = Object.values<Setting>(rows);
  const shown = showsAll || common === undefined ? all : common.map((key) => rows[key]!);
  const isPartial = shown.length < all.length;
  const paragraph = (text: string): string[] => wrap(text, columns, '', '');
  const option = (usage: string, help: string): string[] => [
    ...wrap(usage, columns, '  ', '    '),
    ...wrap(help, columns, INDENT, INDENT),
  ];
  const lines = [
    ...paragraph(`Usage: ${name} [-name=value | --name value]...`),
    '',
    ...summary.split('\n').flatMap(paragraph),
    '',
    'Options:',
    ...option('-config <file>', `YAML file with settings [${program.fileVariable}]`),
    ...option('-check-config', 'print the settings in effect and where each came from, and exit'),
    ...option('-help', 'print the help and exit'),
    ...(common === undefined ? [] : option('-help-all', 'print the help with all settings')),
    ...option('-version', 'print the version and exit'),
    '',
    isPartial ? 'Common settings:' : 'Settings:',
    ...shown.flatMap((row) => option(`-${flagOf(row)} <${row.kind.name}>`, describe(row, prefix))),
    '',
    ...paragraph(PRECEDENCE),
    ...(program.redisRows.length === 0 ? [] : paragraph(REDIS_HELP)),
    ...(isPartial
      ? ['', ...paragraph(`"${name} --help-all" lists all ${all.length} settings.`)]
      : []),
  ];
  return `${lines.join('\n')}\n`;
}

function describe(row: Setting, prefix: string): string {
  const defaultNote = row.fallback === '' ? '' : ` (default ${row.fallback})`;
  const variable = envNameOf(prefix, row);
  const inFile = row.secret === true ? ` [${variable}_FILE: read from a file]` : '';
  return `${row.help}${defaultNote} [${variable}]${inFile}`;
}

/** Breaks at spaces. A word that is longer than a line also breaks after `|` and `,`. */
function wrap(text: string, columns: number, firstIndent: string, indent: string): string[] {
  const lines: string[] = [];
  let line = firstIndent;
  for (const word of text.split(/(?<= )/)) {
    const isTooLong = indent.length + word.trimEnd().length > columns;
    for (const part of isTooLong ? word.split(/(?<=[|,])(?! )/) : [word]) {
      if (line.trim() !== '' && (line + part).trimEnd().length > columns) {
        lines.push(line.trimEnd());
        line = indent;
      }
      line += part;
    }
  }
  return [...lines, line];
}
