// Finds declarations and their members in the libraries' built `.d.ts` files.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

interface Declaration {
  readonly text: string;
  readonly file: string;
}

/** Splits a declaration into its header and its members, including inherited ones. */
export function splitDeclaration({ text, file }: Declaration): string[] {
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
  const inherited = [...(/ extends (.*) \{$/.exec(first)?.[1] ?? '').matchAll(BASE_TYPE)].flatMap(
    ([, required, name]) => {
      const found = findDeclaration(name!, file);
      const parts = found === null ? [] : splitDeclaration(found).slice(1);
      return required === undefined ? parts : parts.map((each) => each.replace('?:', ':'));
    },
  );
  const own = members.map((each) => nameOf(each));
  const all = [...members, ...inherited.filter((each) => !own.includes(nameOf(each)))];
  return [/interface|class/.exec(kind)![0], ...all];
}

const BASE_TYPE = /(Required<)?(\w+)/g;

function nameOf(member: string): string {
  return /^(?:readonly |get )*([\w$]+|[([])/.exec(member)?.[1] ?? member;
}

/** Follows imports and exports to the declaration of `name`. Returns null for built-ins. */
export function findDeclaration(name: string, file: string): Declaration | null {
  const own = new RegExp(
    `^(?:export |declare |abstract )*(?:class|interface|type|const|function) ${name}\\b`,
  );
  for (const text of statementsOf(file)) {
    if (own.test(text)) return { text, file };
    const [, list = '', from = ''] =
      /^(?:import|export) (?:type )?\{([^}]*)\} from '(.*)'/.exec(text) ?? [];
    const original = bindingsIn(list).get(name);
    if (from.startsWith('.') && original !== undefined) {
      return findDeclaration(original, join(dirname(file), from.replace(/\.js$/, '.d.ts')));
    }
  }
  return null;
}

/** Maps each name of an import or export list to its original: `a as b` maps b to a. */
function bindingsIn(list: string): Map<string, string> {
  const names = list.split(',').map((each) => each.trim().replace(/^type /, ''));
  const pairs = names.filter((name) => name !== '').map((name) => name.split(' as '));
  return new Map(pairs.map((pair) => [pair.at(-1)!, pair[0]!]));
}

/** The compiler indents everything but the first and the last line of a statement. */
function statementsOf(file: string): string[] {
  const code = readFileSync(file, 'utf8').replace(/^ *\/\*[\s\S]*?\*\/\n/gm, '');
  return code.split(/^(?=[a-z])/m);
}
