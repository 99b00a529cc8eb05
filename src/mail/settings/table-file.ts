// The path of a table's text file, optionally with Postfix's type prefix.

import { kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';

/** Postfix table types that are built from a text file. */
const TEXT_TABLE_PREFIX = /^(?:hash|btree|lmdb|cdb|dbm|texthash):/;
export const tableFile = kind('path', 'the path of a text file', (value) => {
  const path = value.replace(TEXT_TABLE_PREFIX, '');
  const [type] = /^[a-z]+:/.exec(path) ?? [];
  return type === undefined
    ? path
    : new InvalidValue(`${quoted(value)} is a table of the type ${type}`);
});
