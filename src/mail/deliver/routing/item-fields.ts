// Reads the `key=value` fields of an item in a list setting. In YAML such an item is a map.

import { didYouMean } from '../../../base/text/suggest.js';
import type { Kind } from '../../../config/kinds.js';
import { InvalidValue } from '../../../config/problem.js';

type Kinds = Readonly<Record<string, Pick<Kind<unknown>, 'parse' | 'expected'>>>;

export type Fields<K extends Kinds> = {
  readonly [N in keyof K]?: Exclude<ReturnType<K[N]['parse']>, InvalidValue>;
};

/** A value runs up to the next key, so it may contain spaces. Errors never quote the text. */
export function parseFields<K extends Kinds>(text: string, kinds: K): Fields<K> | InvalidValue {
  const fields: Record<string, unknown> = {};
  for (const field of text.split(/\s(?=\w+=)/).filter((part) => part.trim() !== '')) {
    const [, key = '', given = ''] = /^(\w+)=(.*)$/.exec(field.trim()) ?? [];
    const kind = Object.hasOwn(kinds, key) ? kinds[key] : undefined;
    if (kind === undefined) {
      return new InvalidValue(`has an unknown key${didYouMean(key, Object.keys(kinds))}`);
    }
    if (key in fields) return new InvalidValue(`has ${key} twice`);
    const value = kind.parse(given);
    if (value instanceof InvalidValue) return new InvalidValue(`${key} is not ${kind.expected}`);
    fields[key] = value;
  }
  return fields as Fields<K>;
}
