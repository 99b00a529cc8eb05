// COMMAND and its subcommands: the rows of all commands, for clients and proxies.

import { STABLE_DOCS_LEVEL } from '../../../base/feature-levels.js';
import { globMatches } from '../../../base/text/glob.js';
import { arityMatches } from '../../commands/catalogue.js';
import { SYNTAX } from '../../commands/errors.js';
import { keysOf } from '../../commands/key-specifications.js';
import {
  CATEGORIES,
  type Command,
  type CommandContext,
  type CommandFacts,
  type CommandFlag,
  type CommandLookup,
  FEATURE_LEVEL,
  type Run,
} from '../../commands/spec.js';
import { footprintAt } from '../../machine/replay/footprints.js';
import { RELEASED_DOCS } from '../../machine/replay/released-docs.js';
import { MapReply, type Reply } from '../../resp/reply.js';
import type { ServerCommand } from '../command.js';
import { type CommandTexts, currentTexts, docsItems, infoReply, words } from './command-reply.js';
import { ALWAYS, inScripts, refusal, rowsOf } from './row.js';

function describeAll(_args: readonly string[], commands: CommandLookup): Reply {
  return commands.firstWords.map((command) => infoReply(command, commands));
}

function commandInfo(args: readonly string[], commands: CommandLookup): Reply {
  if (args.length === 2) return describeAll(args, commands);
  return args.slice(2).map((name) => {
    const command = commands.get(name);
    return command === undefined ? null : infoReply(command, commands);
  });
}

function commandDocs(
  args: readonly string[],
  commands: CommandLookup,
  textsOf = currentTexts,
): Reply {
  const asked = args.slice(2).map((name) => commands.get(name));
  const found = args.length === 2 ? commands.firstWords : asked.filter((one) => one !== undefined);
  return new MapReply(found.flatMap((command) => docsItems(command, commands, textsOf)));
}

const NO_TEXTS: CommandTexts = { summary: '', complexity: '', syntax: '' };

/** A script may store the reply, so members of all versions must produce the same one. */
function docsInScript({ scripting, level }: CommandContext, args: readonly string[]): Reply {
  const textsOf = level < STABLE_DOCS_LEVEL ? releasedTexts : () => NO_TEXTS;
  return commandDocs(args, scripting!.commands.upTo(level), textsOf);
}

function releasedTexts(command: Command): CommandTexts {
  const current = currentTexts(command);
  const textOf = (field: keyof CommandTexts): string => {
    const rest = RELEASED_DOCS.split(`\n${command.name} ${field}:\n`)[1];
    return rest?.slice(0, rest.indexOf('\n')) ?? current[field];
  };
  return { summary: textOf('summary'), complexity: textOf('complexity'), syntax: textOf('syntax') };
}

type Predicate = (command: Command) => boolean;

/** COMMAND LIST FILTERBY; there are no modules. */
const FILTERS: Readonly<Record<string, (value: string, commands: CommandLookup) => Predicate>> = {
  module: () => () => false,
  aclcat(value, commands) {
    const category = CATEGORIES.find((name) => name === value.toLowerCase());
    const members = new Set(category === undefined ? [] : commands.inCategory(category));
    return (command) => members.has(command);
  },
  pattern: (value) => (command) => globMatches(value, command.name, true),
};

function commandList(args: readonly string[], commands: CommandLookup): Reply {
  if (args.length === 2) return commands.rows.map((command) => command.name);
  const kind = args[3]?.toLowerCase() ?? '';
  if (args.length !== 5 || args[2]!.toLowerCase() !== 'filterby' || !Object.hasOwn(FILTERS, kind)) {
    return SYNTAX;
  }
  return commands.rows.filter(FILTERS[kind]!(args[4]!, commands)).map((command) => command.name);
}

const INVALID_COMMAND = refusal('Invalid command specified');
const INVALID_COUNT = refusal('Invalid number of arguments specified for command');
const INVALID_ARGUMENTS = refusal('Invalid arguments specified for command');
const KEYLESS = refusal('The command has no key arguments');

/** Implements GETKEYS and GETKEYSANDFLAGS. `describe` formats one key. */
function keysReply(
  args: readonly string[],
  commands: CommandLookup,
  level: number,
  describe: (key: string, use: string) => Reply,
): Reply {
  const full = args.slice(2);
  const command = commands.find(full);
  if (command === null) return INVALID_COMMAND;
  if (command.keys.length === 0) return KEYLESS;
  if (!arityMatches(command, full.length)) return INVALID_COUNT;
  const keys = keysOf(footprintAt(command, level).keys, full);
  if (keys.length === 0 && !command.flags.includes('no_mandatory_keys')) return INVALID_ARGUMENTS;
  return keys.map(({ at, use }) => describe(full[at]!, use));
}

function getKeys(args: readonly string[], commands: CommandLookup, level: number): Reply {
  return keysReply(args, commands, level, (key) => key);
}

function getKeysAndFlags(args: readonly string[], commands: CommandLookup, level: number): Reply {
  return keysReply(args, commands, level, (key, use) => [key, words(use.split(' '))]);
}

type CatalogueQuery = (args: readonly string[], commands: CommandLookup, level: number) => Reply;

/** Scripts see the commands that all members know. */
function row(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  reply: CatalogueQuery,
  facts: CommandFacts & { readonly run?: Run },
): ServerCommand {
  return rowsOf('server', 'node')(
    name,
    arity,
    flags,
    (_client, args, server) => reply(args, server.commands, FEATURE_LEVEL),
    {
      run: inScripts(({ scripting, level }, args) =>
        reply(args, scripting!.commands.upTo(level), level),
      ),
      ...facts,
    },
  );
}

export const commandCommands: readonly ServerCommand[] = [
  row('command', -1, ALWAYS, describeAll, {
    categories: ['+connection'],
    tips: ['nondeterministic_output_order'],
    docs: ['2.8.13', 'O(N) for N commands', 'Describes all commands.'],
  }),
  row('command|count', 2, ALWAYS, (_args, commands) => commands.firstWords.length, {
    categories: ['+connection'],
    docs: ['2.8.13', 'O(1)', 'Counts the commands.'],
  }),
  row('command|info', -2, ALWAYS, commandInfo, {
    categories: ['+connection'],
    tips: ['nondeterministic_output_order'],
    docs: ['2.8.13', 'O(N) for N commands', 'Describes commands.'],
  }),
  row('command|docs', -2, ALWAYS, (args, commands) => commandDocs(args, commands), {
    run: inScripts(docsInScript),
    differs: 'In a script, it omits descriptions and arguments, which change between versions.',
    categories: ['+connection'],
    tips: ['nondeterministic_output_order'],
    docs: ['7.0.0', 'O(N) for N commands', 'Returns the documentation of commands.'],
  }),
  row('command|list', -2, ALWAYS, commandList, {
    categories: ['+connection'],
    tips: ['nondeterministic_output_order'],
    docs: ['7.0.0', 'O(N) for N commands', 'Lists the names of commands.'],
  }),
  row('command|getkeys', -3, ALWAYS, getKeys, {
    hides: (at) => at > 2,
    categories: ['+connection'],
    docs: ['2.8.13', 'O(N) for N arguments', 'Returns the keys of a full command.'],
  }),
  row('command|getkeysandflags', -3, ALWAYS, getKeysAndFlags, {
    hides: (at) => at > 2,
    categories: ['+connection'],
    docs: [
      '7.0.0',
      'O(N) for N arguments',
      'Returns the keys of a full command and what it does to them.',
    ],
  }),
];
