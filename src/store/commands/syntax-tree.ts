// Reads a syntax (syntaxes.ts) into the arguments that COMMAND DOCS describes.

import { assert } from '../../base/assert.js';

/** `oneof` is a choice between `parts`, and `block` a sequence. The rest are single arguments. */
export type SyntaxType =
  | 'oneof'
  | 'block'
  | 'pure-token'
  | 'key'
  | 'pattern'
  | 'integer'
  | 'double'
  | 'unix-time'
  | 'string';

export interface SyntaxNode {
  readonly name: string;
  readonly type: SyntaxType;
  readonly parts: readonly SyntaxNode[];
  /** The literal keyword that forms or precedes the argument; empty if there is none. */
  readonly token: string;
  readonly optional: boolean;
  readonly multiple: boolean;
  /** The token is repeated too. */
  readonly multiple_token: boolean;
}

const LEXEME = /\[|\]|<|>|\||\.\.\.|[^\s[\]<>|]+/g;
const CLOSING: Readonly<Record<string, string>> = { '[': ']', '<': '>' };

/** Infers an argument's type from its name. The default is `string`. */
const TYPES: ReadonlyArray<readonly [type: SyntaxType, name: RegExp]> = [
  ['key', /^(?:(?:dest|source|new)?key[12]?|source|destination|src|dst)$/],
  ['pattern', /pattern$/],
  ['unix-time', /^unix-time/],
  ['double', /^(?:radius|longitude|latitude|width|height|score|timeout|increment)$/],
  ['integer', /^(?:num.*|.*seconds|ms|count|db|cursor|offset|index[12]?|port|bits?|slot|weight)$/],
];

const PLAIN = { parts: [], token: '', optional: false, multiple: false, multiple_token: false };

function wordNode(word: string): SyntaxNode {
  if (!/[a-z]/.test(word)) {
    return { ...PLAIN, name: word.toLowerCase(), type: 'pure-token', token: word };
  }
  const type = TYPES.find(([, name]) => name.test(word))?.[0] ?? 'string';
  return { ...PLAIN, name: word, type };
}

/** Wraps several nodes in a group. A single node is returned unwrapped. */
function group(type: 'oneof' | 'block', parts: readonly SyntaxNode[]): SyntaxNode {
  if (parts.length === 1) return parts[0]!;
  return { ...PLAIN, name: parts.map(({ name }) => name).join('-'), type, parts };
}

class SyntaxReader {
  readonly #words: readonly string[];
  #at = 0;

  constructor(text: string) {
    this.#words = text.match(LEXEME) ?? [];
  }

  get atEnd(): boolean {
    return this.#at === this.#words.length;
  }

  /** Parses `a b | c d`. Returns a plain sequence if there is no `|`, or else one `oneof` node. */
  alternatives(): readonly SyntaxNode[] {
    const first = this.#sequence();
    if (this.#words[this.#at] !== '|') return first;
    const choices = [group('block', first)];
    while (this.#take('|')) choices.push(group('block', this.#sequence()));
    return [group('oneof', choices)];
  }

  #sequence(): readonly SyntaxNode[] {
    const nodes: SyntaxNode[] = [];
    while (!this.atEnd && !['|', ']', '>'].includes(this.#words[this.#at]!)) {
      let node = this.#node();
      if (this.#take('...')) {
        node = { ...node, multiple: true, multiple_token: node.optional && node.token !== '' };
      }
      nodes.push(node);
    }
    assert(nodes.length > 0, 'a syntax group is not empty');
    return nodes;
  }

  #node(): SyntaxNode {
    const word = this.#words[this.#at++]!;
    const end = CLOSING[word];
    if (end !== undefined) {
      const node = group('block', this.alternatives());
      assert(this.#take(end), `a syntax has ${end} after ${word}`);
      return word === '[' ? { ...node, optional: true } : node;
    }
    const node = wordNode(word);
    return node.type === 'pure-token' && this.#hasValue() ? { ...this.#node(), token: word } : node;
  }

  /** Whether the next token is a value or group, which belongs to the preceding keyword. */
  #hasValue(): boolean {
    const next = this.#words[this.#at] ?? '|';
    return next === '<' || /[a-z]/.test(next);
  }

  #take(word: string): boolean {
    if (this.#words[this.#at] !== word) return false;
    this.#at++;
    return true;
  }
}

/** Throws if the syntax is malformed. */
export function syntaxTree(text: string): readonly SyntaxNode[] {
  if (text === '') return [];
  const reader = new SyntaxReader(text);
  const nodes = reader.alternatives();
  assert(reader.atEnd, 'the brackets of a syntax are balanced');
  return nodes;
}
