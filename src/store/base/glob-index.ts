// A map keyed by glob patterns. Patterns are indexed by their literal prefix, so a lookup tests
// only the patterns whose prefix matches.

import { globMatches } from '../../base/text/glob.js';

export class GlobIndex<T> {
  /** Nested by prefix length, literal prefix and full pattern. */
  readonly #byPrefixLength = new Map<number, Map<string, Map<string, T>>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(pattern: string): T | undefined {
    return this.#patternsWithSamePrefix(pattern)?.get(pattern);
  }

  set(pattern: string, value: T): void {
    const head = literalPrefix(pattern);
    const heads = this.#byPrefixLength.getOrInsertComputed(head.length, () => new Map());
    const siblings = heads.getOrInsertComputed(head, () => new Map());
    if (!siblings.has(pattern)) this.#size++;
    siblings.set(pattern, value);
  }

  delete(pattern: string): boolean {
    const siblings = this.#patternsWithSamePrefix(pattern);
    if (siblings?.delete(pattern) !== true) return false;
    this.#size--;
    if (siblings.size > 0) return true;
    const head = literalPrefix(pattern);
    const heads = this.#byPrefixLength.get(head.length)!;
    heads.delete(head);
    if (heads.size === 0) this.#byPrefixLength.delete(head.length);
    return true;
  }

  *entries(): IterableIterator<[pattern: string, value: T]> {
    for (const heads of this.#byPrefixLength.values()) {
      for (const siblings of heads.values()) yield* siblings;
    }
  }

  /** Calls `visit` for each pattern that matches all of `text`. */
  forEachMatch(text: string, visit: (value: T, pattern: string) => void): void {
    for (const [length, heads] of this.#byPrefixLength) {
      if (length > text.length) continue;
      const siblings = heads.get(text.slice(0, length));
      if (siblings === undefined) continue;
      for (const [pattern, value] of siblings) {
        if (globMatches(pattern, text)) visit(value, pattern);
      }
    }
  }

  #patternsWithSamePrefix(pattern: string): Map<string, T> | undefined {
    const head = literalPrefix(pattern);
    return this.#byPrefixLength.get(head.length)?.get(head);
  }
}

/** The part of a pattern before its first special character. */
function literalPrefix(pattern: string): string {
  const special = pattern.search(/[*?[\\]/);
  return special < 0 ? pattern : pattern.slice(0, special);
}
