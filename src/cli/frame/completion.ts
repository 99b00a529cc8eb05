// `completion`: a script that makes a shell complete the subcommands and options of helios-cli.

import type { Option } from 'commander';
import { CliError } from './errors.js';
import type { Subcommand } from './subcommand.js';

const SHELLS = ['bash', 'zsh', 'fish'] as const;

/** `options` lists the global options, which every subcommand accepts. */
export function completionSubcommand(
  subcommands: readonly Subcommand[],
  options: readonly Option[],
): Subcommand {
  return {
    name: 'completion',
    args: '<shell>',
    help: 'print a completion script for bash, zsh or fish',
    run: async ({ args: [shell] }) => {
      const known = SHELLS.find((name) => name === shell);
      if (known === undefined) throw new CliError(`${shell}: expected ${SHELLS.join(', ')}`);
      const script = { bash: bashScript, zsh: zshScript, fish: fishScript }[known](
        subcommands,
        options,
      );
      return { lines: script.split('\n'), data: script };
    },
  };
}

/** Maps a shell pattern for the words typed so far to the possible next words. */
function nextWords(
  subcommands: readonly Subcommand[],
  options: readonly Option[],
): Map<string, Set<string>> {
  const words = new Map([["''", new Set(options.map(({ long }) => long ?? ''))]]);
  const add = (after: string, word: string): void => {
    words.getOrInsertComputed(after, () => new Set()).add(word);
  };
  for (const { name, options: declared = [] } of subcommands) {
    const [parent = '', word, third] = name.split(' ');
    add("''", parent);
    if (word !== undefined) add(parent, word);
    if (third !== undefined) add(`'${parent} ${word}'`, third);
    for (const { flags } of declared) add(`'${name}'*`, /--[a-z-]+/.exec(flags)?.[0] ?? '');
  }
  add("''", 'completion');
  for (const shell of SHELLS) add('completion', shell);
  return words;
}

function bashScript(subcommands: readonly Subcommand[], options: readonly Option[]): string {
  const cases = [...nextWords(subcommands, options)].map(
    ([after, words]) => `    ${after}) words='${[...words].join(' ')}' ;;`,
  );
  const withValue = options.filter(({ required }) => required);
  const flags = withValue.flatMap(({ short, long }) => [short, long]).filter(Boolean);
  return `# eval "$(helios-cli completion bash)"
_helios_cli() {
  local typed='' words='' word before=''
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$before" in
      ${flags.join('|')}) ;;
      *) [[ $word == [a-z]* ]] && typed="\${typed:+$typed }$word" ;;
    esac
    before=$word
  done
  case "$typed" in
${cases.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _helios_cli helios-cli`;
}

function zshScript(subcommands: readonly Subcommand[], options: readonly Option[]): string {
  return `# eval "$(helios-cli completion zsh)"
autoload -U +X compinit && compinit
autoload -U +X bashcompinit && bashcompinit
${bashScript(subcommands, options).replace(/^.*\n/, '')}`;
}

function fishScript(subcommands: readonly Subcommand[]): string {
  const parents = new Set<string>();
  const lines = subcommands.map(({ name, help }) => {
    const [parent = '', word, third] = name.split(' ');
    const text = help.replaceAll("'", "\\'");
    if (word === undefined) return `${FISH_TOP_LEVEL_PREFIX} ${parent} -d '${text}'`;
    parents.add(`${FISH_TOP_LEVEL_PREFIX} ${parent}`);
    if (third === undefined) return `${fishPrefixAfter(parent)} ${word} -d '${text}'`;
    parents.add(`${fishPrefixAfter(parent)} ${word}`);
    return `${fishPrefixAfter(word)} ${third} -d '${text}'`;
  });
  return ['# helios-cli completion fish | source', ...parents, ...lines].join('\n');
}

function fishPrefixAfter(word: string): string {
  return `complete -c helios-cli -n '__fish_seen_subcommand_from ${word}' -f -a`;
}

const FISH_TOP_LEVEL_PREFIX = 'complete -c helios-cli -n __fish_use_subcommand -f -a';
