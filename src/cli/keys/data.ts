// Subcommands that read and write keys.

import type { Answer, CliCall, Subcommand } from '../frame/subcommand.js';

export const DATA_SUBCOMMANDS: readonly Subcommand[] = [
  { name: 'get', args: '<key>', help: 'print the value of a key', run: printValue },
  keySubcommand(
    'set',
    '<key> <value> [seconds]',
    'set a key, optionally with a time to live',
    buildSetCommand,
  ),
  keySubcommand('del', '<key...>', 'delete keys', (args) => ['DEL', ...args]),
  keySubcommand('expire', '<key> <seconds>', 'set the time to live of a key', (args) => [
    'EXPIRE',
    ...args,
  ]),
  keySubcommand(
    'ttl',
    '<key>',
    'print the time to live of a key; -1: unlimited, -2: no such key',
    (args) => ['TTL', ...args],
  ),
  {
    name: 'call',
    args: '<command...>',
    help: 'send any command; put -- first if an argument starts with a dash',
    // It shows the named node's own reply, even a redirect.
    run: printReply,
  },
];

function keySubcommand(
  name: string,
  syntax: string,
  help: string,
  words: (args: readonly string[]) => readonly string[],
): Subcommand {
  return {
    name,
    args: syntax,
    help,
    run: async ({ session, args }) =>
      formatReply(await session.atKeyOwner((shard) => shard.ask(words(args)))),
  };
}

/** Prints raw bytes, because a value may be binary or span several lines. */
async function printValue({ session, args: [key = ''] }: CliCall): Promise<Answer | undefined> {
  const value = await session.atKeyOwner((shard) => shard.askBytes(['GET', key]));
  if (value === null || session.isJson)
    return formatReply(value === null ? null : value.toString());
  session.terminal.write(value);
  session.terminal.write(Buffer.from('\n'));
  return undefined;
}

/** Like printValue(), for the reply to any command. */
async function printReply({ session, args: words }: CliCall): Promise<Answer | undefined> {
  const answer = formatReply(await session.ask(words));
  if (session.isJson) return answer;
  for (const line of answer.lines) session.terminal.write(Buffer.from(`${line}\n`));
  return undefined;
}

function buildSetCommand([key, value, seconds]: readonly string[]): readonly string[] {
  return ['SET', key!, value!, ...(seconds === undefined ? [] : ['EX', seconds])];
}

/** Formats a reply like `redis-cli --raw`, except that null becomes `(nil)`. */
export function formatReply(reply: unknown): Answer {
  if (reply === null) return { lines: ['(nil)'], data: null };
  return { lines: Array.isArray(reply) ? reply.map(String) : [String(reply)], data: reply };
}
