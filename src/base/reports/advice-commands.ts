// Finds the shell commands in the text of a finding, so that they can be shown ready to copy.

/** Words that continue the sentence after a command. */
const PROSE = 'adds|and|at|for|has|if|in|lists|on|or|shows|there|to|with';
/** Punctuation belongs to an argument only inside it, as in an address. */
const ARGUMENT = String.raw`(?!(?:${PROSE})(?![\w-]))[^\s"]*[^\s".,:;)]`;
/** The rest of the text comes from a foreign server, which must not suggest commands. */
export const QUOTED_REPLY = 'last reply: ';
const COMMAND = new RegExp(
  `((?:helios-cli|redis-cli|journalctl)(?<!${QUOTED_REPLY}.*)(?: ${ARGUMENT})+)`,
);

export interface AdvicePart {
  readonly text: string;
  readonly isCommand: boolean;
}

export function splitAdvice(advice: string): AdvicePart[] {
  return advice.split(COMMAND).map((text, at) => ({ text, isCommand: at % 2 === 1 }));
}
