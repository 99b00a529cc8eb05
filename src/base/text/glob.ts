// Glob patterns of KEYS, SCAN MATCH, PSUBSCRIBE and ACL: * ? [a-z] [^a], and \ to escape.
//
// The results are those of Redis 7.2 on x86-64, including those of invalid patterns: an empty text
// matches only an empty pattern, ranges compare signed bytes, and a pattern with more than 1000
// stars matches nothing. After a mismatch only the last star is extended, since extending earlier
// ones cannot help. So matching takes O(pattern * text) time and no recursion.

import { type ByteSpan, latin1 } from './latin1.js';

const STAR = 42;
const QUESTION = 63;
const OPEN_BRACKET = 91;
const CLOSE_BRACKET = 93;
const CARET = 94;
const DASH = 45;
const BACKSLASH = 92;

const STARS_MAX = 1000;

/** The pattern that matches exactly `text`. */
export function escapeGlob(text: string): string {
  return text.replace(/[\\*?[\]]/g, '\\$&');
}

/** Whether all of `text` matches. `ignoreCase` applies to ASCII letters only. */
export function globMatches(pattern: string, text: string, ignoreCase = false): boolean {
  if (text.length === 0) return pattern.length === 0;
  let p = 0;
  let t = 0;
  let stars = 0;
  let afterStar = -1;
  let starText = 0;
  for (;;) {
    if (pattern.charCodeAt(p) === STAR) {
      p = skipStars(pattern, p);
      if (p === pattern.length) return true;
      if (++stars > STARS_MAX) return false;
      afterStar = p;
      starText = t;
    }
    if (t === text.length) return p === pattern.length;
    const next = p < pattern.length ? matchElement(pattern, p, text.charCodeAt(t), ignoreCase) : -1;
    if (next >= 0) {
      p = next;
      t++;
    } else {
      if (afterStar < 0) return false;
      p = afterStar;
      t = ++starText;
    }
  }
}

/** A pattern for many texts. Those that consist of literals and stars need no interpreter. */
export class GlobPattern {
  readonly source: string;
  /** The literal start of every match. */
  readonly #prefix: string;
  /** The literals between the stars; null if `globMatches` has to decide. */
  readonly #infixes: readonly string[] | null = null;
  readonly #suffix: string = '';

  constructor(source: string) {
    this.source = source;
    const special = source.search(/[*?[\\]/);
    this.#prefix = special < 0 ? source : source.slice(0, special);
    if (special < 0 || source.length > STARS_MAX || /[?[\\]/.test(source)) return;
    const literals = source.split('*');
    this.#infixes = literals.slice(1, -1);
    this.#suffix = literals.at(-1)!;
  }

  matches(text: string | ByteSpan): boolean {
    const length = typeof text === 'string' ? text.length : text.end - text.start;
    if (length === 0) return this.source === '';
    let at = this.#prefix.length;
    const end = length - this.#suffix.length;
    if (at > end || !hasLiteral(text, end, this.#suffix) || !hasLiteral(text, 0, this.#prefix))
      return false;
    if (this.#infixes === null) {
      const whole = typeof text === 'string' ? text : latin1(text.bytes, text.start, text.end);
      return globMatches(this.source, whole);
    }
    for (const infix of this.#infixes) {
      while (at + infix.length <= end && !hasLiteral(text, at, infix)) at++;
      at += infix.length;
    }
    return at <= end;
  }
}

/** The literal must fit into the text at that offset. */
function hasLiteral(text: string | ByteSpan, at: number, literal: string): boolean {
  for (let i = 0; i < literal.length; i++) {
    const byte =
      typeof text === 'string' ? text.charCodeAt(at + i) : text.bytes[text.start + at + i];
    if (byte !== literal.charCodeAt(i)) return false;
  }
  return true;
}

function skipStars(pattern: string, at: number): number {
  let p = at;
  while (pattern.charCodeAt(p) === STAR) p++;
  return p;
}

/** The position after the pattern element at `p` if it matches `byte`, otherwise -1. */
function matchElement(pattern: string, p: number, byte: number, ignoreCase: boolean): number {
  const element = pattern.charCodeAt(p);
  if (element === QUESTION) return p + 1;
  if (element === OPEN_BRACKET) return matchClass(pattern, p + 1, byte, ignoreCase);
  const quoted = element === BACKSLASH && p + 1 < pattern.length;
  const literal = quoted ? pattern.charCodeAt(p + 1) : element;
  return bytesEqual(literal, byte, ignoreCase) ? p + (quoted ? 2 : 1) : -1;
}

/** Matches a `[...]` class from offset `at`. An unclosed class extends to the pattern's end. */
function matchClass(pattern: string, at: number, byte: number, ignoreCase: boolean): number {
  const negated = pattern.charCodeAt(at) === CARET;
  const end = pattern.length;
  let p = negated ? at + 1 : at;
  let found = false;
  while (p < end && pattern.charCodeAt(p) !== CLOSE_BRACKET) {
    const first = pattern.charCodeAt(p);
    if (first === BACKSLASH && p + 1 < end) {
      // Redis ignores `ignoreCase` for escaped characters in brackets.
      if (pattern.charCodeAt(p + 1) === byte) found = true;
      p += 2;
    } else if (p + 2 < end && pattern.charCodeAt(p + 1) === DASH) {
      if (inRange(first, pattern.charCodeAt(p + 2), byte, ignoreCase)) found = true;
      p += 3;
    } else {
      if (bytesEqual(first, byte, ignoreCase)) found = true;
      p++;
    }
  }
  if (found === negated) return -1;
  return p < end ? p + 1 : end;
}

function inRange(first: number, last: number, byte: number, ignoreCase: boolean): boolean {
  const a = toSigned(first);
  const b = toSigned(last);
  const low = Math.min(a, b);
  const high = Math.max(a, b);
  if (!ignoreCase) return toSigned(byte) >= low && toSigned(byte) <= high;
  return toLower(toSigned(byte)) >= toLower(low) && toLower(toSigned(byte)) <= toLower(high);
}

function toSigned(byte: number): number {
  return (byte << 24) >> 24;
}

function bytesEqual(a: number, b: number, ignoreCase: boolean): boolean {
  return a === b || (ignoreCase && toLower(a) === toLower(b));
}

function toLower(byte: number): number {
  return byte >= 65 && byte <= 90 ? byte + 32 : byte;
}
