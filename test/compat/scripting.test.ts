// Compares the replies of scripts with those of a real redis-server: conversions, error texts,
// libraries.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { dataCommands } from '../../src/store/commands/registry.js';
import { Machine } from '../../src/store/machine/machine.js';
import type { Reply } from '../../src/store/resp/reply.js';
import { allCommands } from '../../src/store/server/commands/registry.js';
import { IS_REDIS_7 } from '../harness/redis-server.js';
import { interpreter } from '../unit/store/lua/interpreter.js';
import { Oracle } from './oracle.js';
import { type Protocol, render, treeOfReply } from './resp-tree.js';
import { SCRIPTS } from './scripting-corpus.js';

/** Scripts whose replies differ on purpose, or only in the name of a function. */
const KNOWN_DIFFERENCES: ReadonlySet<string> = new Set([
  // Redis reports '?' instead of the function's name when it is called through pcall.
  'return {pcall(load,1)}',
  'return {pcall(loadstring,nil)}',
  // Patch releases of Redis removed these functions. Helios keeps them for existing scripts.
  'return type(newproxy)',
  'return getfenv(1) == _G',
  'local f=function() return zzz end setfenv(f,{zzz=5}) return f()',
  // Excluded from the comparison: SUBSCRIBE inside a script.
  "return redis.call('subscribe','a')",
  // The same missing argument is reported as 'got nil' or 'got no value'.
  "return struct.pack('i')",
]);

/** Scripts for which Redis 7.0 and 7.2 differ. */
const SINCE_7_2: ReadonlySet<string> = new Set([
  'redis.set_repl()',
  "return redis.call('set','n',-0) and redis.call('get','n')",
  "return redis.call('set','n',123456789012345678) and redis.call('get','n')",
]);

const OPERANDS = ['1', 'k\x00\xff', 'a1', '2'];

describe.skipIf(!IS_REDIS_7)('scripts against redis-server', () => {
  let oracle: Oracle;
  let machine: Machine;
  beforeAll(async () => {
    oracle = await Oracle.start();
  });
  afterAll(() => oracle.stop());

  const runOnHelios = (args: readonly string[]): Reply =>
    machine.read(dataCommands.find(args)!, args, 0, Date.now());

  /** `calls`: each has the text of a script and its operands. */
  async function compare(protocol: Protocol, calls: readonly (readonly string[])[]) {
    machine = new Machine({ node: 'self', incarnation: 1 }, interpreter, allCommands);
    await oracle.send([['flushall']]);
    await oracle.speak(protocol);
    const commands = calls.map((call) => ['eval', ...call]);
    const theirs = await oracle.send(commands);
    for (const [i, args] of commands.entries()) {
      const tree = treeOfReply(runOnHelios(args), protocol);
      expect(render(tree, 'exact'), args[1]).toBe(render(theirs[i]!, 'exact'));
    }
  }

  const corpus = (): string[][] =>
    SCRIPTS.filter((script) => !KNOWN_DIFFERENCES.has(script))
      .filter((script) => oracle.isCurrent || !SINCE_7_2.has(script))
      .map((script) => [script, ...OPERANDS]);

  it('gives the same replies in RESP2', () => compare(2, corpus()));
  it('gives the same replies in RESP3', () => compare(3, corpus()));

  it('encodes the tables of random JSON in the same order', async () => {
    const texts = await fc.sample(fc.json({ maxDepth: 4 }), { numRuns: 200, seed: 5 });
    const plain = texts.filter((text) => /^[\x20-\x7e]*$/.test(text));
    const script = 'return cjson.encode(cjson.decode(ARGV[1]))';
    const calls = plain.map((text) => [script, '0', text]);
    await compare(2, calls);
    expect(plain.length).toBeGreaterThan(50);
  });

  it('packs the tables of random JSON into the same bytes', async () => {
    const texts = await fc.sample(fc.json({ maxDepth: 4 }), { numRuns: 200, seed: 6 });
    const script = 'return cmsgpack.pack(cjson.decode(ARGV[1]))';
    const plain = texts.filter((text) => /^[\x20-\x7e]*$/.test(text));
    const calls = plain.map((text) => [script, '0', text]);
    await compare(2, calls);
  });
});
