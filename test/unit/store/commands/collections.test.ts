// Hashes, lists, sets and sorted sets: what comparisons with Redis cannot show, such as limits.

import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { hashCommands } from '../../../../src/store/commands/hashes/hashes.js';
import { listCommands } from '../../../../src/store/commands/lists/lists.js';
import { MemoryBudget } from '../../../../src/store/commands/memory-budget.js';
import { setCommands } from '../../../../src/store/commands/sets/sets.js';
import { sortedSetCommands } from '../../../../src/store/commands/sorted-sets/sorted-sets.js';
import type { CommandContext } from '../../../../src/store/commands/spec.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { RowBlock } from '../../../../src/store/keyspace/row-block.js';
import { SetValue } from '../../../../src/store/keyspace/set.js';
import { work } from '../../../../src/store/keyspace/work.js';
import { SubscriberTable } from '../../../../src/store/machine/subscriber-table.js';
import { ErrorReply, type Reply, SetReply } from '../../../../src/store/resp/reply.js';
import { plain } from '../../../harness/plain-reply.js';
import { spanOf } from '../../../harness/span.js';

const commands = new Map(
  [hashCommands, listCommands, setCommands, sortedSetCommands]
    .flat()
    .map((command) => [command.name, command]),
);

let context: CommandContext;
let events: string[];

function makeContext(seed = 1): CommandContext {
  const keyspace = new Keyspace();
  const db = keyspace.database(0);
  return {
    keyspace,
    db,
    now: 1000,
    clock: 1000,
    clocksAhead: 0,
    rng: new Rng(seed),
    inScript: false,
    outOfMemory: false,
    memory: new MemoryBudget(keyspace),
    level: 1,
    publish: () => 0,
    subscribers: new SubscriberTable(),
    stop: () => {},
    scripting: null,
    settings: null,
    users: null,
    permissions: null,
  };
}

beforeEach(() => {
  context = makeContext();
  events = [];
  context.keyspace.addListener({
    keyChanged: (_db, key, event) => events.push(`${event} ${key}`),
    databaseChanged: () => {},
  });
});

function run(...args: string[]): Reply {
  try {
    return commands.get(args[0]!)!.run(context, args);
  } catch (error) {
    if (error instanceof ErrorReply) return error;
    throw error;
  }
}

function numbered(count: number, text: string): string[] {
  return Array.from({ length: count }, (_, i) => `${text}${i}`);
}

interface Family {
  readonly name: string;
  readonly fill: (members: readonly string[]) => string[];
  readonly add: (member: string) => string[];
  readonly remove: string;
  readonly scan: string;
  /** Number of strings per element in a scan reply. */
  readonly width: number;
}

const FAMILIES: readonly Family[] = [
  {
    name: 'hash',
    fill: (members) => ['hset', 'k', ...members.flatMap((member) => [member, 'v'])],
    add: (member) => ['hset', 'k', member, 'v'],
    remove: 'hdel',
    scan: 'hscan',
    width: 2,
  },
  {
    name: 'set',
    fill: (members) => ['sadd', 'k', ...members],
    add: (member) => ['sadd', 'k', member],
    remove: 'srem',
    scan: 'sscan',
    width: 1,
  },
  {
    name: 'sorted set',
    fill: (members) => ['zadd', 'k', ...members.flatMap((member) => ['1', member])],
    add: (member) => ['zadd', 'k', String(member.length), member],
    remove: 'zrem',
    scan: 'zscan',
    width: 2,
  },
];

describe.each(FAMILIES)('a $name', ({ fill, add, remove, scan, width }) => {
  it('is scanned completely while elements are added and removed', () => {
    const permanent = numbered(1500, 'stay');
    const removable = numbered(1500, 'go');
    const members = permanent.flatMap((member, i) => [member, removable[i]!]);
    run(...fill(members));
    const rng = new Rng(9);
    const seen = new Set<string>();
    let cursor = '0';
    let calls = 0;
    do {
      const [next, items] = plain(run(scan, 'k', cursor, 'count', '7')) as [string, string[]];
      for (let i = 0; i < items.length; i += width) seen.add(items[i]!);
      cursor = next;
      calls++;
      run(remove, 'k', ...numbered(6, '').map(() => removable[rng.below(1500)]!));
      run(...add(`new${rng.below(500)}`));
    } while (cursor !== '0');
    expect(permanent.filter((member) => !seen.has(member))).toEqual([]);
    expect(calls).toBeGreaterThan(50);
    expect(calls).toBeLessThan(3500 / 7 + 50);
  });

  it('is returned by a single filtered scan while small', () => {
    run(...fill(['apple', 'pear', 'avocado']));
    const [cursor, items] = run(scan, 'k', '0', 'match', 'a*', 'count', '1') as [string, string[]];
    expect(cursor).toBe('0');
    expect(items.filter((_, i) => i % width === 0).sort()).toEqual(['apple', 'avocado']);
    expect(run(scan, 'missing', '0', 'nonsense')).toEqual(['0', []]);
    expect(run(scan, 'k', '0', 'nonsense', 'x')).toMatchObject({ text: 'ERR syntax error' });
    expect(run(scan, 'k', 'x')).toMatchObject({ text: 'ERR invalid cursor' });
  });

  it('is deleted and its memory freed when its last element is removed', () => {
    for (const count of [3, 700]) {
      const members = numbered(count, 'member');
      run(...fill(members));
      expect(context.db.size).toBe(1);
      expect(context.db.bytes).toBeGreaterThan(count * 20);
      run(remove, 'k', ...members);
      expect(context.db.size).toBe(0);
      expect(context.db.bytes).toBe(0);
    }
  });

  it('emits keyspace events only for actual changes', () => {
    const [command] = fill(['a']);
    run(...fill(['a']));
    expect(events).toEqual(['new k', `${command} k`]);
    events.length = 0;
    run(remove, 'k', 'absent');
    run(scan, 'k', '0');
    run(remove, 'missing', 'a');
    expect(events).toEqual([]);
    run(remove, 'k', 'a');
    expect(events).toEqual([`${remove} k`, 'del k']);
  });
});

it('removes most of a large sorted set without reading what it removes', () => {
  run('zadd', 'k', ...numbered(1000, '').flatMap((score) => [score, `m${score}`]));
  const text = vi.spyOn(RowBlock.prototype, 'text');
  onTestFinished(() => text.mockRestore());
  expect(run('zremrangebyscore', 'k', '-inf', '(998')).toBe(998);
  expect(text).not.toHaveBeenCalled();
  expect(run('zrange', 'k', '0', '-1')).toEqual(['m998', 'm999']);
  expect(text).toHaveBeenCalled();
});

// Members of different versions must abort a script at the same point.
it.each([
  [100, 300],
  [1000, 250],
])('counts the work of removing a range of %i members as earlier versions do', (size, units) => {
  run('zadd', 'k', ...numbered(size, '').flatMap((score) => [score, `m${score}`]));
  const before = work.units;
  expect(run('zremrangebyrank', 'k', '30', '39')).toBe(10);
  expect(work.units - before).toBe(units);
});

describe('ZSCAN inside a script', () => {
  it('returns all members in order, whatever was scanned before', () => {
    run(...FAMILIES[2]!.fill(numbered(300, 'm')));
    const inScript = { ...context, inScript: true };
    const scan = () => commands.get('zscan')!.run(inScript, ['zscan', 'k', '0', 'count', '5']);
    const before = scan();
    run('zscan', 'k', '0');
    run('zadd', 'k', '0', 'first');
    run('zrem', 'k', 'first');
    expect(scan()).toEqual(before);
    const [cursor, items] = before as [string, string[]];
    expect(cursor).toBe('0');
    expect(items.filter((_, i) => i % 2 === 0)).toEqual(numbered(300, 'm').sort());
  });
});

describe('keys that are moved or stored', () => {
  it('are deleted when their last element is moved', () => {
    run('rpush', 'l', 'x');
    expect(run('lmove', 'l', 'm', 'left', 'right')).toBe('x');
    run('sadd', 's', 'x');
    expect(run('smove', 's', 't', 'x')).toBe(1);
    expect([...context.db.unorderedKeys(1000)].sort()).toEqual(['m', 't']);
    expect(run('rpoplpush', 'm', 'm')).toBe('x');
    expect(context.db.has('m', 1000)).toBe(true);
  });

  it.each([
    ['texts', []],
    ['integers', ['member 0', 'member 1']],
  ])('keep insertion order in a large union that starts with %s', (_, gone) => {
    const membersOf = (key: string): string[] => [...(context.db.peek(key, 1000) as SetValue)];
    for (let i = 0; i < 3000; i++) run('sadd', 'large', `member ${i}`);
    run('sadd', 'large', '1', '2', '3');
    // Each removed member is replaced by the last member.
    for (const member of gone) run('srem', 'large', member);
    run('sadd', 'other', 'x', 'member 7', '3');
    run('sunionstore', 'union', 'large', 'other');
    for (const member of [...membersOf('large'), ...membersOf('other')]) {
      run('sadd', 'one by one', member);
    }
    expect(membersOf('union')).toEqual(membersOf('one by one'));
  });

  it('lose their TTL when a result is stored, and are deleted if the result is empty', () => {
    run('sadd', 'a', '1', '2');
    run('sadd', 'b', '3');
    run('rpush', 'dst', 'old');
    context.db.setExpireAt('dst', 5000);
    expect(run('sunionstore', 'dst', 'a', 'b')).toBe(3);
    expect(context.db.expireAt('dst')).toBe(0);
    expect(run('sinterstore', 'dst', 'a', 'b')).toBe(0);
    expect(context.db.has('dst', 1000)).toBe(false);
  });

  it('keep their expiry when SPOP replaces the value', () => {
    run('sadd', 's', ...numbered(300, 'm'));
    context.db.setExpireAt('s', 5000);
    run('spop', 's', '295');
    expect(run('scard', 's')).toBe(5);
    expect(context.db.expireAt('s')).toBe(5000);
  });
});

describe('random choices', () => {
  it('are the same on a member that was restored from a snapshot', () => {
    run('sadd', 's', ...numbered(900, 'm'));
    run('srem', 's', ...numbered(900, 'm').filter((_, i) => i % 7 === 0));
    const other = makeContext(context.rng.below(1000));
    const original = context.db.peek('s', 1000) as SetValue;
    other.db.load(spanOf('s'), SetValue.restore([...original], original.encoding), 0);
    const seed = 77;
    const first = { ...context, rng: new Rng(seed) };
    const second = { ...other, rng: new Rng(seed) };
    for (const args of [
      ['spop', 's'],
      ['spop', 's', '100'],
      ['srandmember', 's', '-5'],
      ['srandmember', 's', '20'],
      ['spop', 's', '650'],
      ['spop', 's'],
    ]) {
      const command = commands.get(args[0]!)!;
      expect(command.run(second, args)).toEqual(command.run(first, args));
    }
  });

  it('choose every member about equally often', () => {
    run('sadd', 's', ...numbered(10, 'm'));
    const counts = new Map<string, number>();
    for (const count of ['-10000', '1', '3', '7']) {
      counts.clear();
      const rounds = count === '-10000' ? 1 : 4000;
      for (let i = 0; i < rounds; i++) {
        for (const member of run('srandmember', 's', count) as string[]) {
          counts.set(member, (counts.get(member) ?? 0) + 1);
        }
      }
      const total = [...counts.values()].reduce((sum, n) => sum + n, 0);
      for (const n of counts.values()) expect(Math.abs(n / total - 0.1)).toBeLessThan(0.015);
    }
  });

  it('fail if the reply would be too large', () => {
    run('sadd', 's', 'm');
    run('hset', 'h', 'f', 'v');
    run('zadd', 'z', '1', 'm');
    for (const [name, key, element] of [
      ['srandmember', 's', 'm'],
      ['hrandfield', 'h', 'f'],
      ['zrandmember', 'z', 'm'],
    ] as const) {
      expect(run(name, key, '-9223372036854775807')).toMatchObject({
        text: 'ERR value is out of range',
      });
      expect(run(name, key, '9223372036854775807')).toEqual([element]);
    }
  });
});

describe('a command error', () => {
  it.each([
    ['hset', 'k', 'f', 'v', 'g'],
    ['hincrby', 'h', 'f', '1'],
    ['hincrby', 'h', 'n', '9223372036854775807'],
    ['hincrbyfloat', 'h', 'f', '1'],
    ['hincrbyfloat', 'new', 'f', 'inf'],
    ['zadd', 'k', '1', 'a', 'x', 'b'],
    ['zadd', 'k', 'nx', 'gt', '1', 'a'],
    ['zincrby', 'z', '-inf', 'i'],
    ['lset', 'l', '5', 'x'],
    ['lmove', 'l', 'h', 'left', 'right'],
    ['smove', 's', 'h', 'm'],
    ['sunionstore', 'l', 's', 'h'],
    ['zunionstore', 'l', '2', 's', 'h'],
    ['zrangestore', 'l', 'z', '0', '1', 'limit', '0', '1'],
    ['lmpop', '2', 'none', 'h', 'left'],
    ['zmpop', '2', 'none', 'h', 'min'],
    ['spop', 's', '-1'],
    ['lpop', 'l', 'x'],
  ])('leaves the data unchanged: %s %s', (...args) => {
    run('hset', 'h', 'f', 'text', 'n', '1');
    run('zadd', 'z', 'inf', 'i');
    run('rpush', 'l', 'x');
    run('sadd', 's', 'm');
    const before = context.db.bytes;
    events.length = 0;
    expect(run(...args)).toBeInstanceOf(ErrorReply);
    expect(events).toEqual([]);
    expect(context.db.size).toBe(4);
    expect(context.db.bytes).toBe(before);
  });

  it('is returned by every command for a key of the wrong type', () => {
    context.db.set('string', 'text');
    for (const command of commands.values()) {
      const count = Math.max(command.arity < 0 ? -command.arity : command.arity, 2);
      const args = [command.name, ...Array(count - 1).fill('string')];
      if (command.keys.find !== undefined) continue;
      const reply = run(...args);
      if (reply instanceof SetReply) expect.fail(`${command.name} took a string for a set`);
      expect(reply, command.name).toBeInstanceOf(ErrorReply);
    }
  });
});
