// Compares FUNCTION and FCALL with a real redis-server: error texts, what a library and a function
// may do, and random sequences of changes to the libraries.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { arityMatches } from '../../src/store/commands/catalogue.js';
import { wrongArity } from '../../src/store/commands/errors.js';
import { dataCommands } from '../../src/store/commands/registry.js';
import type { Reply } from '../../src/store/resp/reply.js';
import { LoneMachine } from '../harness/lone-machine.js';
import { IS_REDIS_7 } from '../harness/redis-server.js';
import { tries } from '../harness/scale.js';
import type { Command } from './comparison.js';
import { command } from './generators.js';
import { Oracle } from './oracle.js';
import { type Protocol, type ReplyTree, render, treeOfReply } from './resp-tree.js';

const load = (code: string, name = 'lib'): Command => [
  'function',
  'load',
  `#!lua name=${name}\n${code}`,
];

/** Libraries that cannot be loaded, or whose registration is unusual. */
const LIBRARY_SOURCES: readonly string[] = [
  'return math.random()',
  "return redis.call('ping')",
  'return redis.setresp(3)',
  'return pcall(error)',
  'x = 1',
  'bad script',
  '\n\nlocal x = nil + 1',
  'redis.log(redis.LOG_NOTICE)',
  'redis.log(redis.LOG_WARNING + 1, 1)',
  'redis.x = 1',
  "redis.register_function('a')",
  'redis.register_function()',
  "redis.register_function('a', 1)",
  "redis.register_function('a', function() end, 1)",
  'redis.register_function(function() end, function() end)',
  "redis.register_function('a b', function() end)",
  "redis.register_function('', function() end)",
  "redis.register_function('a', function() end) redis.register_function('a', function() end)",
  "redis.register_function('a', function() end) x = 1",
  "redis.register_function{function_name='a', callback=function() end, flags={'x'}}",
  "redis.register_function{function_name='a', callback=function() end, flags={{}}}",
  "redis.register_function{function_name='a', callback=function() end, flags=1}",
  "redis.register_function{function_name='a', callback=function() end, description={}}",
  "redis.register_function{function_name='a', callback=1}",
  "redis.register_function{function_name='a'}",
  'redis.register_function{callback=function() end}',
  'redis.register_function{function_name={}, callback=function() end}',
  'redis.register_function{other=1}',
  'redis.register_function{[{}]=1}',
  "redis.register_function{FUNCTION_NAME='a', callback=function() end, flags={'ALLOW-oom','no-writes'}}",
  'redis.register_function{function_name=1, callback=function() end, description=2, flags={}}',
  '',
];

/** Bodies of `function(keys, args)`. */
const FUNCTION_BODIES: readonly string[] = [
  'return {keys, args, #keys, #args}',
  "return redis.call('set', keys[1], args[1])",
  "return redis.call('get', keys[1])",
  "return redis.pcall('incr')",
  "return redis.call('nope')",
  "return redis.call('fcall', 'f', 0)",
  "return redis.call('function', 'list')",
  "error('boom')",
  "error({err='MY error'})",
  "return redis.error_reply('MY error')",
  "return {ok='fine'}",
  'return KEYS',
  'return nothing',
  'x = 1',
  'redis.x = 1',
  'return type(redis.register_function)',
  'return {type(redis.breakpoint), type(redis.replicate_commands), type(_G), type(string)}',
  'redis.setresp(3) return {double=1.5}',
  "return redis.sha1hex('a')",
  'local t = nil return t.x',
];

const HEADERS: readonly string[] = [
  '',
  'x',
  '#!lua',
  '#!lua\n',
  '#!lua name=a',
  '#!lua name=a b=c\n',
  '#!lua name=a name=b\n',
  '#!lua name=a-b\n',
  '#!js name=a\n',
  '#! name=a\n',
  '#!lua name="a\n',
];

const CALLS: readonly Command[] = [
  ['fcall', 'nope', '0'],
  ['fcall', 'nope', 'x'],
  ['fcall', 'F', '0'],
  ['fcall', 'f', 'x'],
  ['fcall', 'f', '01'],
  ['fcall', 'f', '1.0'],
  ['fcall', 'f', '2', 'a'],
  ['fcall', 'f', '-1'],
  ['fcall', 'f'],
  ['fcall_ro', 'f', '0'],
  ['fcall_ro', 'r', '0'],
  ['fcall_ro', 'w', '1', 'a'],
  ['fcall', 'w', '1', 'a'],
  ['function', 'load', 'x', 'y'],
  ['function', 'load', 'replace'],
  ['function', 'list', 'x'],
  ['function', 'list', 'libraryname'],
  ['function', 'list', 'withcode', 'withcode'],
  ['function', 'list', 'libraryname', 'L*', 'withcode'],
  ['function', 'delete', 'nope'],
  ['function', 'flush', 'x'],
  ['function', 'flush', 'sync', 'x'],
  ['function', 'restore', 'x'],
  ['function', 'restore', 'x', 'y'],
  ['function', 'restore', 'x', 'flush', 'y'],
  ['function', 'stats'],
  ['function', 'kill'],
];

/**
 * Ignores hash table order, which in Redis decides how libraries, functions and flags are listed,
 * and which duplicate function an error names.
 */
function comparable(tree: ReplyTree): string {
  return render(tree, 'deep').replace(/Function \w already exists/, 'Function exists');
}

describe.skipIf(!IS_REDIS_7)('functions against redis-server', () => {
  let oracle: Oracle;
  const member = new LoneMachine();
  const other = new LoneMachine();
  beforeAll(async () => {
    oracle = await Oracle.start();
    member.raise(3);
    other.raise(3);
  });
  afterAll(() => oracle.stop());

  function runOnHelios(args: Command): Reply {
    const row = dataCommands.find(args)!;
    if (!arityMatches(row, args.length)) return wrongArity(row.name);
    return row.logged || row.flags.includes('write') ? member.write(...args) : member.read(...args);
  }

  async function compare(commands: readonly Command[], protocol: Protocol = 3): Promise<void> {
    member.write('flushall');
    member.write('function', 'flush');
    await oracle.speak(protocol);
    await oracle.send([['flushall'], ['function', 'flush']]);
    const theirs = await oracle.send(commands);
    for (const [i, args] of commands.entries()) {
      const tree = treeOfReply(runOnHelios(args), protocol);
      const shown = commands
        .slice(0, i + 1)
        .map((each) => each.join(' '))
        .join('\n');
      expect(comparable(tree), shown).toBe(comparable(theirs[i]!));
    }
  }

  it.each([2, 3] as const)('return the same replies in RESP%i', async (protocol) => {
    const listed = LIBRARY_SOURCES.flatMap((code) => [
      load(code),
      ['function', 'list'],
      ['function', 'flush'],
    ]);
    await compare(listed, protocol);
    await compare(
      HEADERS.map((code) => ['function', 'load', code]),
      protocol,
    );
    const called = FUNCTION_BODIES.flatMap((body) => [
      [
        'function',
        'load',
        'REPLACE',
        load(`redis.register_function('f', function(keys, args) ${body} end)`)[2]!,
      ],
      ['fcall', 'f', '1', 'a', 'b', 'c'],
    ]);
    await compare(called, protocol);
    const flagged = (name: string, body: string): string =>
      `redis.register_function{function_name='${name}', callback=function(k) ${body} end, flags={'no-writes'}}`;
    const code = [
      "redis.register_function('f', function() return 1 end)",
      flagged('r', "return redis.call('dbsize')"),
      flagged('w', "return redis.call('set', k[1], 1)"),
    ];
    await compare([load(code.join(' ')), ...CALLS], protocol);
  });

  it('return the same replies to random library changes', async () => {
    const name = fc.constantFrom('a', 'b', 'c');
    const library = fc
      .tuple(name, fc.uniqueArray(fc.constantFrom('f', 'g', 'h'), { maxLength: 2 }))
      .map(([lib, functions]) => {
        const code = functions.map(
          (each) => `redis.register_function('${each}', function() return '${lib}.${each}' end)`,
        );
        return load(code.join(' '), lib)[2]!;
      });
    const dump = fc.constantFrom('dump:0', 'dump:1');
    const policy = fc.constantFrom('flush', 'append', 'replace');
    const anyCommand = fc.oneof(
      { weight: 3, arbitrary: command('function', 'load', library) },
      { weight: 3, arbitrary: command('function', 'load', 'replace', library) },
      command('function', 'delete', name),
      command('function', 'flush'),
      command('function', 'restore', dump, policy),
      { weight: 2, arbitrary: command('fcall', fc.constantFrom('f', 'G', 'h'), '0') },
      command('function', 'list', 'withcode'),
      command('function', 'stats'),
    );
    const property = fc.property(
      fc.array(anyCommand, { minLength: 9, maxLength: 25 }),
      async (all) => {
        const dumps = [all[0]!, all[1]!].map((args) => payloadOf(args));
        const filled = all.map((args) =>
          args.map((word) => (word.startsWith('dump:') ? dumps[Number(word.slice(5))]! : word)),
        );
        await compare(filled);
      },
    );
    await fc.assert(property, { numRuns: tries(25), seed: 30 });
  });

  /** FUNCTION DUMP of a server with the library that a command loads, if any. */
  function payloadOf(args: Command): string {
    other.write('function', 'flush');
    if (args[1] === 'load') other.write('function', 'load', args.at(-1)!);
    return other.read('function', 'dump') as string;
  }
});
