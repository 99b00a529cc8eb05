// The replies of COMMAND INFO (an array of ten) and COMMAND DOCS (a map).

import { categoriesOf } from '../../commands/catalogue.js';
import {
  type KeySearch,
  type KeySpecification,
  keyRange,
} from '../../commands/key-specifications.js';
import { COMMAND_FLAGS, type Command, type CommandLookup } from '../../commands/spec.js';
import { type SyntaxNode, syntaxTree } from '../../commands/syntax-tree.js';
import { syntaxOf } from '../../commands/syntaxes.js';
import { MapReply, mapReply, type Reply, SetReply, SimpleString } from '../../resp/reply.js';

export function words(list: readonly string[]): SetReply {
  return new SetReply(list.map((word) => new SimpleString(word)));
}

/** One element of COMMAND INFO. */
export function infoReply(command: Command, commands: CommandLookup): Reply {
  const { first, last, step } = keyRange(command.keys);
  const children = commands.childrenOf(command).map((child) => infoReply(child, commands));
  return [
    command.name,
    command.arity,
    words(COMMAND_FLAGS.filter((flag) => command.flags.includes(flag))),
    first,
    last,
    step,
    words(categoriesOf(command).map((category) => `@${category}`)),
    new SetReply(command.tips),
    new SetReply(command.keys.map(specificationReply)),
    children.length === 0 ? new SetReply([]) : children,
  ];
}

function specificationReply({ use, place }: KeySpecification): Reply {
  return mapReply({
    flags: words(use.split(' ')),
    begin_search: beginSearchReply(place),
    find_keys: mapReply({
      type: place.type === 'keyword' ? 'range' : place.type,
      spec: mapReply(findKeysSpec(place)),
    }),
  });
}

function beginSearchReply(place: KeySearch): Reply {
  if (place.type === 'unknown') return mapReply({ type: 'unknown', spec: mapReply({}) });
  if (place.type !== 'keyword') {
    return mapReply({ type: 'index', spec: mapReply({ index: place.begin }) });
  }
  const spec = mapReply({ keyword: place.word, startfrom: place.begin });
  return mapReply({ type: 'keyword', spec });
}

function findKeysSpec(place: KeySearch): Record<string, number> {
  if (place.type === 'unknown') return {};
  if (place.type === 'keynum') return { keynumidx: 0, firstkey: 1, keystep: place.step };
  if (place.type === 'keyword') {
    const { which } = place;
    return { lastkey: which === 'next' ? 0 : -1, keystep: 1, limit: which === 'half' ? 2 : 0 };
  }
  return { lastkey: place.lastKey, keystep: place.step, limit: 0 };
}

const ARGUMENT_FLAGS = ['optional', 'multiple', 'multiple_token'] as const;

/** The parts of a command's documentation that can change between versions. */
export interface CommandTexts {
  readonly summary: string;
  readonly complexity: string;
  readonly syntax: string;
}

export function currentTexts(command: Command): CommandTexts {
  return { summary: command.summary, complexity: command.complexity, syntax: syntaxOf(command) };
}

/** Name and documentation of a command: two items of the map that COMMAND DOCS replies. */
export function docsItems(
  command: Command,
  commands: CommandLookup,
  textsOf: (command: Command) => CommandTexts,
): readonly Reply[] {
  const { name, since, group } = command;
  const { summary, complexity, syntax } = textsOf(command);
  const children = commands
    .childrenOf(command)
    .flatMap((child) => docsItems(child, commands, textsOf));
  const nodes = syntaxTree(syntax);
  const fields = mapReply({
    summary,
    since,
    group,
    complexity,
    ...(nodes.length === 0 ? {} : { arguments: argumentReplies(nodes, command.keys.length) }),
    ...(children.length === 0 ? {} : { subcommands: new MapReply(children) }),
  });
  return [name, fields];
}

/** Key arguments are matched in order to the command's `keyCount` key specifications. */
function argumentReplies(nodes: readonly SyntaxNode[], keyCount: number): readonly Reply[] {
  let keysBefore = 0;
  const describe = (node: SyntaxNode): Reply => {
    const { name, type, parts, token } = node;
    const isKey = type === 'key' && keyCount > 0;
    const items: Reply[] = ['name', name, 'type', type === 'key' && !isKey ? 'string' : type];
    if (parts.length === 0) items.push('display_text', name);
    if (isKey) items.push('key_spec_index', Math.min(keysBefore++, keyCount - 1));
    if (token !== '') items.push('token', token);
    const flags = ARGUMENT_FLAGS.filter((flag) => node[flag]);
    if (flags.length > 0) items.push('flags', words(flags));
    if (parts.length > 0) items.push('arguments', parts.map(describe));
    return new MapReply(items);
  };
  return nodes.map(describe);
}
