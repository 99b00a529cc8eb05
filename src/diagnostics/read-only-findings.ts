// `doctor` checks for keys that an import or an export keeps read-only. The store cannot tell
// whether their `helios-cli` still runs, so the findings are warnings.

import { unescape as decode } from 'node:querystring';
import { listIn, type StoreView } from './cluster-view.js';
import type { Finding } from './findings.js';

const FIELDS = /^kind=(\w+),state=(\w+),peer=([^,]*),db=([\d ]*),prefixes=([^,]*)/;
const IMPORT_ADVICE =
  'If "helios-cli import" no longer runs, repeat it, or delete the copied keys with ' +
  '"helios-cli import --cancel".';

export function readOnlyFindings({ members, leader }: StoreView): Finding[] {
  const reachable = members.filter(({ info }) => info !== null);
  const member = reachable.find(({ id }) => id === leader) ?? reachable[0];
  return listIn(member?.info ?? null, 'readonly_part').map((line) => {
    const [, kind, state, peer = '', db = '', list = ''] = FIELDS.exec(line) ?? [];
    const prefixes = list === '' ? [] : list.split(' ').map((prefix) => decode(prefix));
    const part = describePart(db.replaceAll(' ', ', '), prefixes);
    const [cause, advice] =
      kind === 'import'
        ? [`an import from ${decode(peer)} has not finished`, IMPORT_ADVICE]
        : exportTexts(state, decode(peer), partOptions(db, prefixes));
    return { level: 'warning', member: '', what: `${part} are read-only: ${cause}`, advice };
  });
}

function exportTexts(state: string | undefined, peer: string, options: string): [string, string] {
  const release = `"helios-cli export --release ${options}"`;
  const remove = `"helios-cli export --delete ${options}"`;
  if (state === 'deleting') return ['their deletion has not finished', `Finish it with ${remove}.`];
  if (state === 'copied') {
    return [
      `they were exported to ${peer}`,
      `Delete them with ${remove}, or make them writable with ${release}. No slot migrates ` +
        'until then.',
    ];
  }
  return [
    `an export to ${peer} has not finished`,
    `If "helios-cli export" no longer runs, repeat it, or make the keys writable with ${release}.`,
  ];
}

/** `prefixes` are text, not byte strings. */
export function describePart(db: number | string, prefixes: readonly string[]): string {
  const names = prefixes.map((prefix) => JSON.stringify(prefix)).join(' or ');
  return `the keys ${names && `that begin with ${names} `}in database ${db}`;
}

/** The options of `helios-cli export` that name a part, quoted for a shell. */
export function partOptions(db: number | string, prefixes: readonly string[]): string {
  const quote = (text: string): string =>
    /^[\w:./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
  return [`--from-db ${db}`, ...prefixes.map((prefix) => `--prefix ${quote(prefix)}`)].join(' ');
}
