// Generates plausible calls of every write command from the command table and its syntaxes, so that
// tests cover a new command as soon as it has a row.

import type { Rng } from '../../src/store/base/rng.js';
import { dataRows } from '../../src/store/commands/registry.js';
import type { Command } from '../../src/store/commands/spec.js';
import { type SyntaxNode, syntaxTree } from '../../src/store/commands/syntax-tree.js';
import { syntaxOf } from '../../src/store/commands/syntaxes.js';
import { dumpValue } from '../../src/store/storage/rdb/dump.js';

/** FUNCTION changes no keys. IMPORT, EXPORT and FEED are refused during a slot migration. */
export const WRITE_COMMANDS: readonly Command[] = dataRows.filter(
  ({ flags, name }) => flags.includes('write') && !/^(?:import|export|function|feed)\|/.test(name),
);

/** By command group, the commands that create a key `K` for that group to work on. */
const FIXTURES: Readonly<Record<string, readonly string[]>> = {
  string: ['SET K 1 EX 9000000'],
  bitmap: ['SET K 1'],
  generic: ['RPUSH K 2 1 0', 'EXPIRE K 9000000'],
  list: ['RPUSH K 0 1 2 1'],
  set: ['SADD K 0 1'],
  hash: ['HSET K 0 1 1 1', 'HEXPIRE K 9000000 FIELDS 1 0'],
  'sorted-set': ['ZADD K 0 0 1 1 2 2'],
  hyperloglog: ['PFADD K 0'],
  geo: ['GEOADD K 0 0 0 1 1 1'],
  stream: [
    'XADD K 1 f v',
    'XADD K 2 f v',
    'XADD K 3 f v',
    'XGROUP CREATE K workers 0',
    'XREADGROUP GROUP workers 0 COUNT 2 STREAMS K >',
  ],
};

/** Values by argument name. The first match wins. Nothing expires while a test runs. */
const VALUES: readonly (readonly [name: RegExp, values: readonly string[]])[] = [
  [/^num/, ['1']],
  [/^unix-time-seconds$/, ['4102444800']],
  [/^unix-time-milliseconds$/, ['4102444800000']],
  [/^(?:seconds|milliseconds|ttl|period)$/, ['800000000']],
  [/^timeout$/, ['0.01']],
  [/^serialized-value$/, [dumpValue('restored')!]],
  [/pattern$/, ['#']],
  [/^encoding$/, ['u8']],
  [/^subcommand$/, ['TODENSE']],
  [/^group$/, ['workers', 'workers', 'auditors']],
  [/^min-idle-time$/, ['0']],
  [/^min$/, ['0', '-']],
  [/^max$/, ['1', '+']],
  [/db$/, ['2']],
  [/^id$/, ['1', '2', '9', '>']],
  [/id$/, ['1', '9']],
  [/./, ['0', '1', '2']],
];

function keyOf(tag: string, group: string, number: number): string {
  return `{${tag}}${group}:${number}`;
}

/** Creates two of the three keys that `randomCall` uses for a command. */
export function fixtureFor({ group }: Command, tag: string): string[][] {
  const lines = FIXTURES[group] ?? FIXTURES.string!;
  return [0, 1].flatMap((number) =>
    lines.map((line) => line.replace(' K ', ` ${keyOf(tag, group, number)} `).split(' ')),
  );
}

/** All keys of the call have the hash tag `tag`. */
export function randomCall(command: Command, tag: string, rng: Rng): string[] {
  const syntax = syntaxTree(syntaxOf(command));
  return [...command.name.split('|'), ...randomWords(command, syntax, tag, rng)];
}

/** The arguments for some parts of a command's syntax. */
export function randomWords(
  command: Command,
  nodes: readonly SyntaxNode[],
  tag: string,
  rng: Rng,
): string[] {
  const pick = <T>(from: readonly T[]): T => from[rng.below(from.length)]!;
  const operandsOf = ({ type, parts, name }: SyntaxNode): string[] => {
    if (type === 'pure-token') return [];
    if (type === 'block') return parts.flatMap(wordsOf);
    if (type === 'oneof') return wordsOf(pick(parts));
    if (type === 'key') return [keyOf(tag, command.group, rng.below(3))];
    return [pick(VALUES.find(([pattern]) => pattern.test(name))![1])];
  };
  const wordsOf = (node: SyntaxNode): string[] => {
    if (node.token === 'BLOCK' || (node.optional && rng.below(3) > 0)) return [];
    return node.token === '' ? operandsOf(node) : [node.token, ...operandsOf(node)];
  };
  return nodes.flatMap(wordsOf);
}
