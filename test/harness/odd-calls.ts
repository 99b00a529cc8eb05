// Draws calls that could make two parsers of one command disagree: options are repeated and
// reordered, and keys and other operands are spelled like options.

import type { Rng } from '../../src/store/base/rng.js';
import { dataRows } from '../../src/store/commands/registry.js';
import type { Command } from '../../src/store/commands/spec.js';
import { type SyntaxNode, syntaxTree } from '../../src/store/commands/syntax-tree.js';
import { syntaxOf } from '../../src/store/commands/syntaxes.js';
import { randomCall, randomWords } from './every-write.js';

/** The commands whose keys, databases or kind of access depend on a count or on options. */
export const VARIABLE_KEY_COMMANDS: readonly Command[] = dataRows.filter(
  ({ flags, group, keys, databases }) =>
    group !== 'scripting' &&
    keys.length > 0 &&
    (flags.includes('movablekeys') ||
      databases !== null ||
      keys.some(({ use }) => use.includes('variable_flags'))),
);

const ODD_NUMBERS = ['0', '1', '2', '3', '-1', '01', '+1', '1.0', '1e0', '1x', ' 1', '0x1'];

function optionsIn(node: SyntaxNode): SyntaxNode[] {
  const own = node.token === '' ? [] : [{ ...node, optional: false }];
  return [...own, ...node.parts.flatMap(optionsIn)];
}

/** Adds up to four options to a call of `randomCall`, and damages a third of the results. */
export function oddCall(command: Command, tag: string, rng: Rng): string[] {
  const pick = <T>(from: readonly T[]): T => from[rng.below(from.length)]!;
  const options = syntaxTree(syntaxOf(command)).flatMap(optionsIn);
  const optionWord = (): string => {
    const word = options.length === 0 ? 'X' : pick(options).token;
    return rng.below(2) === 0 ? word : word.toLowerCase();
  };
  const args = randomCall(command, tag, rng);
  const withOperands = options.filter(({ type }) => type !== 'pure-token');
  const favorite = withOperands.find(({ type }) => type === 'key') ?? withOperands[0];
  for (let added = options.length === 0 ? 0 : rng.below(5); added > 0; added--) {
    const option = favorite !== undefined && rng.below(2) === 0 ? favorite : pick(options);
    const words = randomWords(command, [option], tag, rng).map((word, at) => {
      if (at === 0 || rng.below(2) === 0) return word;
      return /^\d/.test(word) ? String(rng.below(4)) : optionWord();
    });
    args.splice(rng.below(4) === 0 ? 1 + rng.below(args.length) : args.length, 0, ...words);
  }
  if (rng.below(3) === 0) {
    const oddWords = pick([[], [optionWord()], [pick(ODD_NUMBERS)], [pick(args)]]);
    args.splice(1 + rng.below(args.length), rng.below(2), ...oddWords);
  }
  return args;
}
