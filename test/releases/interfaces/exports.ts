// Lists the library exports from their type declarations: one entry per export and per member,
// including inherited members.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type ApiEntry, offer } from './offer.js';

interface Declaration {
  readonly text: string;
  readonly file: string;
}

/** `entry` is the name of the library, and `file` its declarations. */
export function exportEntries(entry: string, file: string): ApiEntry[] {
  const names = [...statementsOf(file)].flatMap((text) => {
    const [, list = ''] = /^export (?:type )?\{([^}]*)\} from/.exec(text) ?? [];
    return namesIn(list);
  });
  return names.flatMap((name) => {
    const found = find(name, file);
    if (found === null) throw new Error(`${file} does not declare ${name}`);
    const [head, ...members] = partsOf(found);
    const own = offer(`${entry} ${name}`, { is: head! });
    return [own, ...members.map((text) => memberOffer(`${entry} ${name}`, text))];
  });
}

function memberOffer(owner: string, text: string): ApiEntry {
  const [, name = '', rest = ''] = /^((?:readonly |get |static )*[\w$]+\??|[([])(.*)$/.exec(text)!;
  const plain = name.replace(/^(?:readonly |get )+/, '');
  return offer(`${owner}.${plain.replace('?', '')}`, {
    is: `${plain.endsWith('?') ? '?' : ''}${rest.replace(/;$/, '')}`,
  });
}

/** Splits a declaration into its header and its members, including inherited ones. */
function partsOf({ text, file }: Declaration): string[] {
  const [first = '', ...lines] = text.trimEnd().split('\n');
  const kind = first.replace(/^(?:export |declare )+/, '');
  if (!/^(?:class|interface|abstract) /.test(kind)) {
    return [
      [kind, ...lines]
        .map((line) => line.trim())
        .join(' ')
        .replace(/;$/, ''),
    ];
  }
  const members = lines
    .join('\n')
    .split(/^ {4}(?=[^\s}])/m)
    .map((each) => each.replace(/\s+/g, ' ').replace(/ }$/, '').trim())
    .filter((each) => each !== '' && each !== '}' && !/^(?:#private|private|protected)/.test(each));
  const inherited = [...(/ extends (.*) \{$/.exec(first)?.[1] ?? '').matchAll(ABOVE)].flatMap(
    ([, required, name]) => {
      const found = find(name!, file);
      const parts = found === null ? [] : partsOf(found).slice(1);
      return required === undefined ? parts : parts.map((each) => each.replace('?:', ':'));
    },
  );
  const own = members.map((each) => nameOf(each));
  const all = [...members, ...inherited.filter((each) => !own.includes(nameOf(each)))];
  return [/interface|class/.exec(kind)![0], ...all];
}

const ABOVE = /(Required<)?(\w+)/g;

function nameOf(member: string): string {
  return /^(?:readonly |get )*([\w$]+|[([])/.exec(member)?.[1] ?? member;
}

/** Follows imports and exports to the declaration of `name`. Returns null for built-ins. */
function find(name: string, file: string): Declaration | null {
  const own = new RegExp(
    `^(?:export |declare |abstract )*(?:class|interface|type|const|function) ${name}\\b`,
  );
  for (const text of statementsOf(file)) {
    if (own.test(text)) return { text, file };
    const [, list = '', from = ''] =
      /^(?:import|export) (?:type )?\{([^}]*)\} from '(.*)'/.exec(text) ?? [];
    if (from.startsWith('.') && namesIn(list).includes(name)) {
      return find(name, join(dirname(file), from.replace(/\.js$/, '.d.ts')));
    }
  }
  return null;
}

function namesIn(list: string): string[] {
  const names = list.split(',').map((each) => each.trim().replace(/^type /, ''));
  return names.filter((name) => name !== '');
}

/** The compiler indents everything but the first and the last line of a statement. */
function statementsOf(file: string): string[] {
  const code = readFileSync(file, 'utf8').replace(/^ *\/\*[\s\S]*?\*\/\n/gm, '');
  return code.split(/^(?=[a-z])/m);
}
