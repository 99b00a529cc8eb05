// The settings of the programs, from their own tables: names, accepted values and defaults.

import type { Kind } from '../../../src/config/kinds.js';
import type { Program, Rows, Setting } from '../../../src/config/setting.js';
import { type ApiEntry, apiEntry } from './api-entry.js';

/** `program` is the name of the program in the list. */
export function settingEntries(program: string, table: Program<Rows>): ApiEntry[] {
  const { byOption, byVariable, byPath } = table;
  const rows = new Set([...byPath.values(), ...byOption.values()]);
  const file = apiEntry(`${program} setting -config`, { variable: table.fileVariable });
  const settings = [...rows].filter(isSupported).map((row) => {
    const namesIn = (map: ReadonlyMap<string, Setting>): string[] =>
      [...map].filter(([, each]) => each === row).map(([name]) => name);
    const flags = namesIn(byOption).map((name) => `-${name}`);
    const paths = namesIn(byPath);
    const name = paths.includes(row.path) ? row.path : (paths[0] ?? flags[0]!);
    return apiEntry(`${program} setting ${name}`, {
      file: paths.filter((path) => path !== name),
      flag: flags,
      variable: namesIn(byVariable),
      takes: FLAG_VALUES[flags[0] ?? ''] ?? valuesOf(row),
      default: defaultOf(row),
    });
  });
  return [file, ...settings];
}

/** False for settings that are recognized only to be rejected with an explanation. */
function isSupported({ fixed, fallback }: Setting): boolean {
  return fixed === undefined || fallback !== '';
}

/** Listed explicitly, because these flags accept more values than CONFIG SET does. */
const FLAG_VALUES: Readonly<Record<string, readonly string[]>> = {
  '-port': ['0..65535'],
  '-bind': ['address'],
  '-appendonly': ['no', 'yes'],
};

/** Some defaults depend on other settings, such as `<3s; at once with bootstrap>`. */
function defaultOf({ fallback }: Setting): string {
  return fallback.startsWith('<') ? (/^<(\w+);/.exec(fallback)?.[1] ?? '') : fallback;
}

function valuesOf({ fixed, kind, fallback }: Setting): readonly string[] {
  return fixed === undefined ? acceptedValues(kind) : [fallback];
}

/** The values and ranges that a kind accepts, parsed from its error text, or else its name. */
export function acceptedValues({
  name,
  expected,
}: Pick<Kind<unknown>, 'name' | 'expected'>): string[] {
  if (name.endsWith('...')) return [name];
  const [, words] = /^one of ([^()]+)/.exec(expected) ?? [];
  const [, more = ''] = /\(also ([^()]+)\)/.exec(expected) ?? [];
  if (words !== undefined) return `${words}, ${more}`.split(', ').map((word) => word.trim());
  if (name === 'true|false') return ['true', 'false', 'yes', 'no'];
  const [, least, most = ''] =
    /(?:from|of|number) (-?\d\w*) (?:to (\d\w*)|or more)/.exec(expected) ?? [];
  if (least === undefined) return name.split('|');
  return [...(expected.includes(' or 0 (') ? ['0'] : []), `${least}..${most}`];
}
