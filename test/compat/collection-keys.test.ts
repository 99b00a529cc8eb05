// Collection commands whose keys follow a count: compares the keys found with COMMAND GETKEYS of a
// real redis-server. The other properties of the commands are compared in command-table.test.ts.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hashCommands } from '../../src/store/commands/hashes/hashes.js';
import { keysOf } from '../../src/store/commands/key-specifications.js';
import { listCommands } from '../../src/store/commands/lists/lists.js';
import { setCommands } from '../../src/store/commands/sets/sets.js';
import { sortedSetCommands } from '../../src/store/commands/sorted-sets/sorted-sets.js';
import { HAS_REDIS } from '../harness/redis-server.js';
import { Oracle } from './oracle.js';
import type { ReplyTree } from './resp-tree.js';

const rows = [hashCommands, listCommands, setCommands, sortedSetCommands].flat();

function texts(tree: ReplyTree): string[] {
  return tree.items.map((item) => item.text);
}

describe.skipIf(!HAS_REDIS)('keys of collection commands', () => {
  let oracle: Oracle;
  beforeAll(async () => {
    oracle = await Oracle.start();
    await oracle.speak(3);
  });
  afterAll(() => oracle.stop());

  it('are declared for every non-blocking hash, list, set and sorted set command', async () => {
    const groups = ['hash', 'list', 'set', 'sortedset'];
    const lists = await oracle.send(
      groups.map((group) => ['command', 'list', 'filterby', 'aclcat', group]),
    );
    const known = new Set(rows.map((row) => row.name));
    const others = /^(?:b[lrz].*|geo.*|sort|sort_ro)$/;
    const expected = lists.flatMap(texts).filter((name) => !others.test(name));
    // Redis 7.0 has no hash field expiry.
    const isNewer = ({ name }: { readonly name: string }): boolean => !expected.includes(name);
    const newer = rows.filter(isNewer).map(({ name }) => name);
    expect(newer.filter((name) => !/^h.*(?:exp|ttl|ex$|del$|persist)/.test(name))).toEqual([]);
    expect(expected.filter((name) => !known.has(name))).toEqual([]);
  });

  it('match COMMAND GETKEYS for commands with a numkeys argument', async () => {
    const word = fc.constantFrom('a', 'b', 'min', 'left', 'weights', '1');
    const count = fc.constantFrom('0', '1', '2', '3', '9', '-1', 'x');
    for (const row of rows.filter((candidate) => candidate.flags.includes('movablekeys'))) {
      const isStore = row.keys[0]!.place.type === 'range';
      const commands = await fc.sample(
        fc
          .tuple(count, fc.array(word, { minLength: 2, maxLength: 5 }))
          .map(([n, words]) => [row.name, ...(isStore ? ['dst'] : []), n, ...words]),
        { numRuns: 60, seed: 5 },
      );
      const replies = await oracle.send(commands.map((args) => ['command', 'getkeys', ...args]));
      commands.forEach((args, i) => {
        const found = keysOf(row.keys, args).map(({ at }) => args[at]);
        const expected = replies[i]!.kind === '-' ? [] : texts(replies[i]!);
        expect(found, args.join(' ')).toEqual(expected);
      });
    }
  });
});
