// Commands are deterministic. One of two members is rebuilt as if from a snapshot, at a random
// point. Both then run the same commands in script mode, and must agree on replies, data and
// counted work.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { keyspaceDigest } from '../../../../src/store/commands/digest.js';
import { copyOf } from '../../../../src/store/commands/keys/keys.js';
import { MemoryBudget } from '../../../../src/store/commands/memory-budget.js';
import { dataCommands } from '../../../../src/store/commands/registry.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { RawString } from '../../../../src/store/keyspace/raw-string.js';
import type { Value } from '../../../../src/store/keyspace/value.js';
import { work } from '../../../../src/store/keyspace/work.js';
import { SubscriberTable } from '../../../../src/store/machine/subscriber-table.js';
import { ErrorReply, type Reply } from '../../../../src/store/resp/reply.js';
import { command, key, someOf, text } from '../../../compat/generators.js';
import { spanOf } from '../../../harness/span.js';

const smallInteger = fc.integer({ min: -3, max: 5 }).map(String);
const ttl = fc.integer({ min: 1, max: 40 }).map(String);
const generators = [
  command('set', key, text),
  command('set', key, text, 'px', ttl),
  command('append', key, text),
  command('setrange', key, fc.nat(9).map(String), text),
  command('incrbyfloat', key, '0.1'),
  command('incr', key),
  command('setbit', key, '3', '1'),
  command('bitop', 'or', key, key, key),
  command('del', key),
  command('rename', key, key),
  command('copy', key, key, 'replace'),
  command('pexpire', key, ttl),
  command('persist', key),
  command('object', 'encoding', key),
  command('object', 'refcount', key),
  command('memory', 'usage', key),
  command('randomkey'),
  command('keys', '*'),
  command('scan', '0', 'count', '2'),
  command('dbsize'),
  command('rpush', key, text, text),
  command('lset', key, smallInteger, text),
  command('linsert', key, 'before', text, text),
  command('lrem', key, smallInteger, text),
  command('sadd', key, text, text, text),
  command('srem', key, text),
  command('spop', key),
  command('spop', key, '2'),
  command('srandmember', key, smallInteger),
  command('smembers', key),
  command('sunionstore', key, key, key),
  command('hset', key, text, text, text, text),
  command('hdel', key, text),
  command('hgetall', key),
  command('hrandfield', key, smallInteger, 'withvalues'),
  command('zadd', key, smallInteger, text, smallInteger, text),
  command('zrem', key, text),
  command('zpopmin', key),
  command('zrandmember', key, smallInteger),
  command('zrange', key, '0', '-1', 'withscores'),
  command('zunionstore', key, '2', key, key),
  command('sinterstore', key, key, key),
  command('sdiffstore', key, key, key),
  command('zrangestore', key, key, '0', '-1'),
  command('lpos', key, text),
  command('ltrim', key, smallInteger, smallInteger),
  command('bitcount', key),
  command('bitpos', key, '1'),
  command('lcs', key, key),
  command('sort', key, 'alpha', someOf(1, 'desc'), 'store', key),
  command('sort', key, 'by', 'nosort'),
  command('ttl', key),
];

/** A member that applies each command as a separate log entry, 7 ms apart. */
class Member {
  keyspace = new Keyspace();

  run(args: readonly string[], index: number): { reply: Reply; work: number } {
    const before = work.units;
    const reply = this.#reply(args, index);
    return { reply, work: work.units - before };
  }

  #reply(args: readonly string[], index: number): Reply {
    const now = 1_700_000_000_000 + 7 * index;
    this.keyspace.beginEntry(index);
    this.keyspace.deleteExpired(now, 1);
    try {
      return dataCommands.find(args)!.run(
        {
          keyspace: this.keyspace,
          db: this.keyspace.database(0),
          now,
          clock: now,
          clocksAhead: 0,
          rng: new Rng(index),
          inScript: true,
          outOfMemory: false,
          memory: new MemoryBudget(this.keyspace),
          level: 1,
          publish: () => 0,
          subscribers: new SubscriberTable(),
          stop: () => {},
          scripting: null,
          settings: null,
          users: null,
          permissions: null,
        },
        args,
      );
    } catch (error) {
      if (error instanceof ErrorReply) return error;
      throw error;
    }
  }

  reload(): void {
    const next = new Keyspace();
    const old = this.keyspace.database(0);
    for (let slot = 0; slot < old.table.slotCount; slot++) {
      const name = old.table.keyAt(slot);
      if (name === undefined) continue;
      const value = reloaded(old.table.valueAt(slot)!);
      next.database(0).load(spanOf(name), value, old.table.expireAt(slot));
    }
    this.keyspace = next;
  }
}

/** A snapshot stores the bytes of a string, not how the string was built. */
function reloaded(value: Value): Value {
  if (typeof value === 'number') return String(value);
  return value instanceof RawString ? value.toString() : copyOf(value);
}

describe('commands', () => {
  it('have the same effect on a member that was loaded from a snapshot', async () => {
    const sequence = fc.array(fc.oneof(...generators), { maxLength: 60, size: 'max' });
    await fc.assert(
      fc.property(sequence, sequence, (before, after) => {
        const original = new Member();
        const restored = new Member();
        let index = 1;
        for (const args of before) {
          original.run(args, index);
          restored.run(args, index++);
        }
        restored.reload();
        for (const args of after) {
          const expected = original.run(args, index);
          expect({ args, ...restored.run(args, index++) }).toEqual({ args, ...expected });
        }
        expect(keyspaceDigest(restored.keyspace)).toEqual(keyspaceDigest(original.keyspace));
      }),
      { numRuns: 250, seed: 7 },
    );
  });
});
