// A part of the keys, as an import or an export moves it: one database, or some prefixes in it.

import { hasAnyPrefix } from './database.js';

export interface KeyPart {
  readonly db: number;
  /** Byte strings. Empty for the whole database. */
  readonly prefixes: readonly string[];
}

/** A whole database has the empty prefix. */
export function prefixesOf({ prefixes }: KeyPart): readonly string[] {
  return prefixes.length === 0 ? [''] : prefixes;
}

export function partHas(part: KeyPart, db: number, key: string): boolean {
  return db === part.db && hasAnyPrefix(key, prefixesOf(part));
}

export function covers(outer: KeyPart, inner: KeyPart): boolean {
  return prefixesOf(inner).every((prefix) => partHas(outer, inner.db, prefix));
}

export function isSamePart(a: KeyPart, b: KeyPart): boolean {
  return covers(a, b) && covers(b, a);
}

export function overlaps(a: KeyPart, b: KeyPart): boolean {
  const reaches = (from: KeyPart, into: KeyPart): boolean =>
    prefixesOf(from).some((prefix) => partHas(into, from.db, prefix));
  return reaches(a, b) || reaches(b, a);
}
