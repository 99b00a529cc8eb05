// Reads the libraries' methods, parameters and options from their built type declarations.

import { findDeclaration, splitDeclaration } from './declarations.js';

export interface TypedName {
  readonly name: string;
  readonly type: string;
}

export interface MethodSignature {
  readonly name: string;
  readonly parameters: readonly TypedName[];
  /** The file in which the types of the parameters can be looked up. */
  readonly file: string;
}

/** The methods and the constructor of a class or an interface, or a function itself. */
export function signaturesOf(typeName: string, from: string): MethodSignature[] {
  const found = findDeclaration(typeName, from)!;
  const [head = '', ...members] = splitDeclaration(found);
  const base = /^.* extends (\w+)/.exec(found.text)?.[1] ?? '';
  const inherited = base === '' ? null : findDeclaration(base, found.file);
  return [head.replace(/^function /, ''), ...members].flatMap((text) => {
    const [, name, rest = ''] = /^(\w+)(?:<[^(]*>)?\((.*)$/.exec(text) ?? [];
    if (name === undefined) return [];
    const isOwn = inherited === null || found.text.includes(` ${name}(`);
    const parameters = splitList(rest, ',').map(typedName);
    return [{ name, parameters, file: isOwn ? found.file : inherited.file }];
  });
}

/** The properties of an object type, or of the elements of an array type. Empty for other types. */
export function fieldsOf(type: string, file: string): TypedName[] {
  const plain = type.replace(/^(?:readonly |Partial<)+/, '');
  if (plain.startsWith('{')) return splitList(plain.slice(1), ';').map(typedName);
  const [, name = '', rest = ''] = /^(\w+)<?(.*)$/.exec(plain) ?? [];
  if (name === 'Pick' || name === 'Omit') {
    const [whole = '', names = ''] = splitList(rest, ',');
    const isPicked = (field: TypedName): boolean => names.includes(`'${field.name}'`);
    return fieldsOf(whole, file).filter((field) => isPicked(field) === (name === 'Pick'));
  }
  const found = name === '' ? null : findDeclaration(name, file);
  if (found === null) return [];
  const [head = '', ...members] = splitDeclaration(found);
  const alias = /^type \w+(?:<[^>]*>)? = (.*)$/.exec(head)?.[1];
  return alias === undefined ? members.map(typedName) : fieldsOf(alias, found.file);
}

function typedName(text: string): TypedName {
  const [, name = '', type = ''] = /^(?:readonly )?(\w+)\??:? ?(.*?);?$/.exec(text) ?? [];
  return { name, type };
}

/** Splits at the separators outside brackets, up to the first unmatched closing bracket. */
function splitList(text: string, separator: string): string[] {
  const items = [''];
  let depth = 0;
  for (const token of text.match(/=>|./g) ?? []) {
    if (/^[<({[]$/.test(token)) depth += 1;
    if (/^[>)}\]]$/.test(token) && --depth < 0) break;
    if (token === separator && depth === 0) items.push('');
    else items[items.length - 1] += token;
  }
  return items.map((item) => item.trim()).filter((item) => item !== '');
}
