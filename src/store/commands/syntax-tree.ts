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

const TOKEN_PATTERN = /\[|\]|<|>|\||\.\.\.|[^\s[\]<>|]+/g;
const CLOSING_BRACKETS: Readonly<Record<string, string>> = { '[': ']', '<': '>' };

/** Infers an argument's type from its name. The default is `string`. */
const TYPES_BY_NAME: ReadonlyArray<readonly [type: SyntaxType, name: RegExp]> = [
  ['key', /^(?:(?:dest|source|new)?key[12]?|source|destination|src|dst)$/],
  ['pattern', /pattern$/],
  ['unix-time', /^unix-time/],
  ['double', /^(?:radius|longitude|latitude|width|height|score|timeout|increment)$/],
  ['integer', /^(?:num.*|.*seconds|ms|count|db|cursor|offset|index[12]?|port|bits?|slot|weight)$/],
];

const NODE_DEFAULTS = {
  parts: [],
  token: '',
  optional: false,
  multiple: false,
  multiple_token: false,
};

function wordNode(word: string): SyntaxNode {
  if (!/[a-z]/.test(word)) {
    return { ...NODE_DEFAULTS, name: word.toLowerCase(), type: 'pure-token', token: word };
  }
  const type = TYPES_BY_NAME.find(([, name]) => name.test(word))?.[0] ?? 'string';
  return { ...NODE_DEFAULTS, name: word, type };
}

/** Wraps several nodes in a group. A single node is returned unwrapped. */
function groupNode(type: 'oneof' | 'block', parts: readonly SyntaxNode[]): SyntaxNode {
  if (parts.length === 1) return parts[0]!;
  return { ...NODE_DEFAULTS, name: parts.map(({ name }) => name).join('-'), type, parts };
}

class SyntaxReader {
  readonly #tokens: readonly string[];
  #position = 0;

  constructor(text: string) {
    this.#tokens = text.match(TOKEN_PATTERN) ?? [];
  }

  get atEnd(): boolean {
    return this.#position === this.#tokens.length;
  }

  /** Parses `a b | c d`. Returns a plain sequence if there is no `|`, or else one `oneof` node. */
  alternatives(): readonly SyntaxNode[] {
    const first = this.#parseSequence();
    if (this.#tokens[this.#position] !== '|') return first;
    const choices = [groupNode('block', first)];
    while (this.#consume('|')) choices.push(groupNode('block', this.#parseSequence()));
    return [groupNode('oneof', choices)];
  }

  #parseSequence(): readonly SyntaxNode[] {
    const nodes: SyntaxNode[] = [];
    while (!this.atEnd && !['|', ']', '>'].includes(this.#tokens[this.#position]!)) {
      let node = this.#parseNode();
      if (this.#consume('...')) {
        node = { ...node, multiple: true, multiple_token: node.optional && node.token !== '' };
      }
      nodes.push(node);
    }
    assert(nodes.length > 0, 'a syntax group is not empty');
    return nodes;
  }

  #parseNode(): SyntaxNode {
    const word = this.#tokens[this.#position++]!;
    const end = CLOSING_BRACKETS[word];
    if (end !== undefined) {
      const node = groupNode('block', this.alternatives());
      assert(this.#consume(end), `a syntax has ${end} after ${word}`);
      return word === '[' ? { ...node, optional: true } : node;
    }
    const node = wordNode(word);
    return node.type === 'pure-token' && this.#isValueNext()
      ? { ...this.#parseNode(), token: word }
      : node;
  }

  /** Whether the next token is a value or group, which belongs to the preceding keyword. */
  #isValueNext(): boolean {
    const next = this.#tokens[this.#position] ?? '|';
    return next === '<' || /[a-z]/.test(next);
  }

  #consume(word: string): boolean {
    if (this.#tokens[this.#position] !== word) return false;
    this.#position++;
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
