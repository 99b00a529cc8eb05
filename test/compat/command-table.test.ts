// Compares the rows of the data commands with COMMAND INFO of a real redis-server: arity, flags and
// key positions. Clients and ACLs rely on these.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { keyRange, keysOf } from '../../src/store/commands/key-specifications.js';
import { dataCommands, dataRows } from '../../src/store/commands/registry.js';
import type { Command } from '../../src/store/commands/spec.js';
import { IS_REDIS_7, isRedisAtLeast } from '../harness/redis-server.js';
import { Comparison } from './comparison.js';
import type { ReplyTree } from './resp-tree.js';

/** Commands that this redis-server does not list. It treats all of DEBUG as one command. */
const isUnknownToRedis = ({ name, since }: Command) =>
  /^(?:debug\||import\||export\||feed\||cl.throttle$)/.test(name) ||
  !isRedisAtLeast(since.split('.', 2).join('.'));
/** Commands whose properties changed in Redis 7.2. */
const CHANGED_IN_7_2 = [
  'zrank',
  'zrevrank',
  'blpop',
  'brpop',
  'blmove',
  'brpoplpush',
  'bzpopmin',
  'bzpopmax',
];

function parseCommandInfo(tree: ReplyTree) {
  const [, arity, flags, first, last, step] = tree.items;
  return {
    arity: Number(arity!.text),
    flags: flags!.items.map((flag) => flag.text).sort(),
    keys: [first, last, step].map((item) => Number(item!.text)),
  };
}

/** `group since version` from the flat pairs of COMMAND DOCS. */
function groupAndVersion(tree: ReplyTree): string {
  const value = (name: string) =>
    tree.items[tree.items.findIndex((item) => item.text === name) + 1]!.text;
  return `${value('group')} since ${value('since')}`;
}

describe.skipIf(!IS_REDIS_7)('command table against COMMAND INFO', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  it('has the same arity, flags and key positions', async () => {
    const rows = dataRows.filter(
      (row) =>
        !isUnknownToRedis(row) &&
        (comparison.oracle.isCurrent || !CHANGED_IN_7_2.includes(row.name)),
    );
    const [reply] = await comparison.oracle.send([
      ['command', 'info', ...rows.map((row) => row.name)],
    ]);
    const ours: Record<string, unknown> = {};
    const theirs: Record<string, unknown> = {};
    rows.forEach((row, i) => {
      const tree = reply!.items[i]!;
      const { first, last, step } = keyRange(row.keys);
      ours[row.name] = {
        arity: row.arity,
        flags: [...row.flags].sort(),
        keys: [first, last, step],
      };
      theirs[row.name] = tree.items.length === 0 ? 'unknown' : parseCommandInfo(tree);
    });
    expect(rows.length).toBeGreaterThan(60);
    expect(ours).toEqual(theirs);
  });

  it('has the same group and "since" version for each command', async () => {
    const rows = dataRows.filter((row) => !isUnknownToRedis(row));
    const [reply] = await comparison.oracle.send([
      ['command', 'docs', ...rows.map((row) => row.name)],
    ]);
    const theirs = new Map<string, string>();
    for (let i = 0; i < reply!.items.length; i += 2) {
      theirs.set(reply!.items[i]!.text, groupAndVersion(reply!.items[i + 1]!));
    }
    const ours = rows.map((row) => `${row.name}: ${row.group} since ${row.since}`);
    expect(ours).toEqual(rows.map((row) => `${row.name}: ${theirs.get(row.name)}`));
    for (const row of rows) expect(row.summary).toMatch(/^[A-Z].*\.$/);
  });

  it('finds the keys that COMMAND GETKEYS finds', async () => {
    const samples = [
      ['sort', 'a', 'by', 'store', 'get', 'store', 'store', 'dst'],
      ['sort', 'a', 'limit', '0', 'store', 'store', 'b', 'store', 'c'],
      ['sort', 'a', 'alpha'],
      ['sort_ro', 'a', 'by', 'w_*'],
      ['bitop', 'and', 'd', 'a', 'b'],
      ['mset', 'a', '1', 'b', '2'],
      ['lcs', 'a', 'b', 'len'],
      ['copy', 'a', 'b', 'db', '1'],
      ['xread', 'count', '2', 'streams', 'a', 'b', '0', '0'],
      ['xreadgroup', 'group', 'streams', 'c', 'noack', 'streams', 'a', '>'],
      ['object', 'encoding', 'a'],
      ['memory', 'usage', 'a', 'samples', '5'],
    ];
    const replies = await comparison.oracle.send(
      samples.map((args) => ['command', 'getkeys', ...args]),
    );
    samples.forEach((args, i) => {
      const keys = keysOf(dataCommands.find(args)!.keys, args);
      expect(keys.map(({ at }) => args[at])).toEqual(replies[i]!.items.map((item) => item.text));
    });
  });
});
