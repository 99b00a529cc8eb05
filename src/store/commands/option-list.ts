// Splits the options of a command from their operands. A command whose keys or databases follow
// from its options shares this with its row, so that ACLs and slot routing see what it uses.

type Args = readonly string[];

/** The number of operands, by lower-case option. Other words have none. */
export type OperandCounts = ReadonlyMap<string, number>;

export interface CommandOption {
  /** In lower case. */
  readonly word: string;
  /** The index of the first operand, which a malformed call may lack. */
  readonly operandAt: number;
}

/** The options from args[from] on. An operand is never an option, however it is spelled. */
export function* optionsOf(
  args: Args,
  from: number,
  counts: OperandCounts,
): Iterable<CommandOption> {
  for (let at = from; at < args.length;) {
    const word = args[at++]!.toLowerCase();
    yield { word, operandAt: at };
    at += counts.get(word) ?? 0;
  }
}

/** The index of the operand of the last option among `words` that has one, as a list of 0 or 1. */
export function lastOperand(
  args: Args,
  options: Iterable<CommandOption>,
  ...words: readonly string[]
): readonly number[] {
  let last: readonly number[] = [];
  for (const { word, operandAt } of options) {
    if (operandAt < args.length && words.includes(word)) last = [operandAt];
  }
  return last;
}
