// Where Valkey 9 replies differently from Redis 7.2 to a data command. Helios follows Redis 7.2,
// and the run against that server compares these replies exactly.

import type { ReplyTree } from './resp-tree.js';

/** Invalid or borderline arguments that only one of the two rejects, or rejects with this error. */
const ERRORS: readonly (readonly [command: RegExp, error: RegExp])[] = [
  // Valkey checks the arguments before it looks at the key.
  [/^bit(?:count|pos)$/, /syntax error|not an integer/],
  [/^getex$/, /invalid expire time|not an integer/],
  // Valkey parses numbers such as '', ' 1' and '0x10' differently.
  [/^[hsz]?scan$/, /invalid cursor|unknown type name/],
  [/^z/, /not a (?:valid )?float/],
  [/^sort(?:_ro)?$/, /can't be converted into double/],
  [/^lrem$/, /out of range, value must/],
  [/^geo/, /member .* does not exist/],
];

/** The data of the two servers may differ after such a command. */
export function isRejectedDifferently(name: string, theirs: ReplyTree, ours: ReplyTree): boolean {
  const errors = [theirs, ours].filter(({ kind }) => kind === '-');
  return ERRORS.some(
    ([command, error]) => command.test(name) && errors.some(({ text }) => error.test(text)),
  );
}

/** Valkey embeds longer strings in their object, and shares no integers. */
export function isStoredDifferently(
  args: readonly string[],
  theirs: ReplyTree,
  ours: ReplyTree,
): boolean {
  if (args[0] !== 'object') return false;
  return args[1] === 'refcount' || (theirs.text === 'embstr' && ours.text === 'raw');
}
