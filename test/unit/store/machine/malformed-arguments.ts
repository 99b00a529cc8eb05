// Generates almost valid calls: from a command's syntax, or by damaging a valid call.

import type { Rng } from '../../../../src/store/base/rng.js';
import type { Command } from '../../../../src/store/commands/spec.js';
import { type SyntaxNode, syntaxTree } from '../../../../src/store/commands/syntax-tree.js';
import { syntaxOf } from '../../../../src/store/commands/syntaxes.js';

/** One key per type, named after the group of its commands. */
export const KEYS = ['string', 'list', 'hash', 'set', 'sorted-set', 'stream', 'hyperloglog', 'geo'];

const EDGE_CASE_WORDS =
  `0 -0 -1 2 16 16384 65536 1.5 1e3 1e400 -1e400 0x10 +1 01 inf -inf nan NaN Infinity
  4294967296 9007199254740993 9223372036854775807 -9223372036854775808 18446744073709551616
  * $ > + - ( [ (1 [a ~ = # 0-0 1-* 5-1 18446744073709551615-18446744073709551615 0-16383 1,,2 u64
  * i0
  {} [] null true "" [null] [[]] { __proto__ constructor toString helios:audit #!lua`.split(/\s+/);
const EDGE_CASE_TEXTS = [...EDGE_CASE_WORDS, '', ' ', '\0', '\r\n', '\xff\xfe', 'x'.repeat(300)];
const EDGE_CASE_JSON = [null, undefined, true, -1, 0, 0.5, 1e99, '', 'x', [], [null], [[]], {}];

export function pick<T>(rng: Rng, items: readonly T[]): T {
  return items[rng.below(items.length)]!;
}

/** A call that follows the syntax, with values that mostly get past the first checks. */
export function plausibleCall(rng: Rng, command: Command): string[] {
  const wordsOf = (node: SyntaxNode): string[] => {
    if (node.optional && rng.below(2) === 0) return [];
    const token = node.token === '' ? [] : [node.token];
    const again = node.multiple && rng.below(4) === 0 ? valuesOf(node) : [];
    return [...token, ...valuesOf(node), ...again];
  };
  const valuesOf = ({ type, parts, name }: SyntaxNode): string[] => {
    if (type === 'pure-token') return [];
    if (type === 'block') return parts.flatMap(wordsOf);
    if (type === 'oneof') return wordsOf(pick(rng, parts));
    if (type !== 'key') return [name === 'encoding' ? 'u8' : '1'];
    return [KEYS.includes(command.group) && rng.below(8) > 0 ? command.group : pick(rng, KEYS)];
  };
  return [...command.name.split('|'), ...syntaxTree(syntaxOf(command)).flatMap(wordsOf)];
}

/** Damages up to two arguments. The first `kept` stay as they are. */
export function corruptArguments(rng: Rng, call: readonly string[], kept: number): string[] {
  const args = [...call];
  for (let left = pick(rng, [0, 1, 1, 1, 2]); left > 0; left--) {
    const at = kept + rng.below(Math.max(1, args.length - kept));
    const how = rng.below(10);
    if (how === 0) args.splice(at);
    else if (how === 1) args.splice(at, 1);
    else if (how === 2) args.splice(at, 0, pick(rng, EDGE_CASE_TEXTS));
    else args[at] = damagedText(rng, args[at] ?? '');
  }
  return args;
}

export function damagedText(rng: Rng, text: string): string {
  if (text.length < 12 || rng.below(6) === 0) return pick(rng, EDGE_CASE_TEXTS);
  try {
    return JSON.stringify(damagedJson(rng, JSON.parse(text))) ?? '';
  } catch {
    const at = rng.below(text.length);
    return text.slice(0, at) + String.fromCharCode(rng.below(256)) + text.slice(at + 1);
  }
}

function damagedJson(rng: Rng, value: unknown): unknown {
  const fields = typeof value === 'object' && value !== null ? Object.keys(value) : [];
  if (fields.length === 0 || rng.below(8) === 0) return pick(rng, EDGE_CASE_JSON);
  const field = pick(rng, fields);
  const parent = value as Record<string, unknown>;
  parent[field] = damagedJson(rng, parent[field]);
  return parent;
}
