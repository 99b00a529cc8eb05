// Every command with arguments has a syntax that matches its arity.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { type SyntaxNode, syntaxTree } from '../../../../src/store/commands/syntax-tree.js';
import { syntaxOf } from '../../../../src/store/commands/syntaxes.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { plain } from '../../../harness/plain-reply.js';
import { FakeServer } from '../server/fake-server.js';

interface ArgumentCount {
  readonly least: number;
  readonly most: number;
}

function sum(lengths: readonly ArgumentCount[]): ArgumentCount {
  const add = (end: keyof ArgumentCount) => lengths.reduce((total, each) => total + each[end], 0);
  return { least: add('least'), most: add('most') };
}

/** The minimum and maximum number of arguments that a syntax node matches. */
function argumentCountOf(node: SyntaxNode): ArgumentCount {
  const inner = node.parts.map(argumentCountOf);
  const value =
    node.type === 'oneof'
      ? {
          least: Math.min(...inner.map((each) => each.least)),
          most: Math.max(...inner.map((each) => each.most)),
        }
      : sum(node.type === 'block' ? inner : [{ least: 1, most: 1 }]);
  const tokenCount = node.token !== '' && node.type !== 'pure-token' ? 1 : 0;
  return {
    least: node.optional ? 0 : value.least + tokenCount,
    most: node.multiple ? Number.POSITIVE_INFINITY : value.most + tokenCount,
  };
}

/** Commands whose declared arity, copied from Redis, differs from what they accept. */
const ARITY_EXCEPTIONS = [
  'quit',
  'psync',
  'sentinel|config',
  'sentinel|monitor',
  'sentinel|remove',
  'sentinel|set',
];

it('the syntax of each command matches its arity', () => {
  const wrong = allCommands.rows
    .filter(
      (row) => allCommands.childrenOf(row).length === 0 && !ARITY_EXCEPTIONS.includes(row.name),
    )
    .map((row) => {
      const { least, most } = sum(syntaxTree(syntaxOf(row)).map(argumentCountOf));
      const words = row.name.split('|').length;
      const arity = least === most ? least + words : -(least + words);
      return arity === row.arity ? '' : `${row.name} ${syntaxOf(row)}: ${arity}, not ${row.arity}`;
    });
  expect(wrong.filter((text) => text !== '')).toEqual([]);
});

it('each syntax belongs to a command', () => {
  const text = readFileSync('src/store/commands/syntaxes.ts', 'utf8').split('`')[1]!;
  const names = text.match(/^[^ \n]+/gm)!;
  expect(names.filter((name) => allCommands.get(name) === undefined)).toEqual([]);
  expect(new Set(names).size).toBe(names.length);
});

it('parses alternatives, blocks, tokens and repetitions', () => {
  const shapeOf = ({ name, type, parts, ...rest }: SyntaxNode): unknown => {
    const marks = [
      rest.token,
      rest.optional && '?',
      rest.multiple && '+',
      rest.multiple_token && '++',
    ];
    const shape = [name, type, ...marks.filter((mark) => mark !== false && mark !== '')].join(' ');
    return parts.length === 0 ? shape : { [shape]: parts.map(shapeOf) };
  };
  const text = 'key [NX | EX seconds] [GET pattern] ... KEYS <a b> ... [value] ...';
  expect(syntaxTree(text).map(shapeOf)).toEqual([
    'key key',
    { 'nx-seconds oneof ?': ['nx pure-token NX', 'seconds integer EX'] },
    'pattern pattern GET ? + ++',
    { 'a-b block KEYS +': ['a string', 'b string'] },
    'value string ? +',
  ]);
});

it('HELP shows placeholders in angle brackets', () => {
  const server = new FakeServer();
  expect(plain(server.run(server.connect(), 'client', 'help'))).toEqual(
    expect.arrayContaining([
      'CAPA <capability> ...',
      'REPLY (ON|OFF|SKIP)',
      'UNBLOCK <client-id> [TIMEOUT|ERROR]',
      'UNPAUSE',
    ]),
  );
});

it.each(['a [b', 'a b]', '<a | >', '[] a', 'a <b]'])('rejects the malformed syntax %j', (text) => {
  expect(() => syntaxTree(text)).toThrow('syntax');
});
