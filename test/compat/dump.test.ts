// DUMP and RESTORE against a real redis-server: each side restores what the other dumped.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { dataCommands } from '../../src/store/commands/registry.js';
import { FEATURE_LEVEL } from '../../src/store/commands/spec.js';
import { ExecutionContext, execute } from '../../src/store/machine/executor.js';
import { Machine } from '../../src/store/machine/machine.js';
import type { ErrorReply, Reply } from '../../src/store/resp/reply.js';
import { HAS_REDIS } from '../harness/redis-server.js';
import { Oracle } from './oracle.js';

const CREATE_COMMANDS: readonly string[][] = [
  ['SET', 'k', 'hello'],
  ['SET', 'k', '12345'],
  ['RPUSH', 'k', 'a', 'b', '17'],
  ['SADD', 'k', '3', '1', '2'],
  ['SADD', 'k', 'x', 'y'],
  ['HSET', 'k', 'f', 'v', 'g', '9'],
  ['ZADD', 'k', '1.5', 'a', '-2', 'b'],
  ['XADD', 'k', '1-1', 'a', 'b', 'c', '9'],
];

class LocalStore {
  readonly machine = new Machine({ node: 'n', incarnation: 1 });
  readonly context = new ExecutionContext(this.machine.keyspace);

  constructor(level = FEATURE_LEVEL) {
    this.context.level = level;
  }

  run(...args: string[]): Reply {
    this.context.begin(1_000_000, 1_000_000, 1, 0);
    return execute(dataCommands.find(args)!, this.context, args, (_, error) => {
      throw error;
    });
  }
}

/** Per server: the DUMP of a plain hash, and of a hash whose field `a` expires in 2100. */
const NEWER_SERVER_DUMPS = [
  [
    'Redis 7.4',
    'EBERAAAABACBYQIBAYFiAgIB/wwA9TZXrHV36NM=',
    'GQDYwyy7AwAAHR0AAAAGAIFhAgEB9ADYwyy7AwAACYFiAgIBAAH/DABFpHlck5qcBA==',
  ],
  [
    'Redis 8.8',
    'EBERAAAABACBYQIBAYFiAgIB/w4ATBu7E9xuYus=',
    'GQDYwyy7AwAAHR0AAAAGAIFhAgEB9ADYwyy7AwAACYFiAgIBAAH/DgD8iZXjOoMWPA==',
  ],
  [
    'Valkey 9',
    'EBERAAAABACBYQIBAYFiAgIB/1AA8Wqq/REPEW4=',
    'FgIBYcABANjDLLsDAAABYsAC//////////9QAF9fK8Cn47jT',
  ],
] as const;

describe('DUMP and RESTORE', () => {
  const local = new LocalStore();

  it('refuse an invalid payload with the errors of Redis', () => {
    local.run('SET', 'there', '1');
    const payload = local.run('DUMP', 'there') as string;
    const text = (reply: Reply): string => (reply as ErrorReply).text;
    expect(text(local.run('RESTORE', 'there', '0', payload))).toMatch(/^BUSYKEY/);
    expect(text(local.run('RESTORE', 'x', '-1', payload))).toMatch(/Invalid TTL/);
    expect(text(local.run('RESTORE', 'x', '0', `${payload.slice(0, -1)}!`))).toMatch(
      /checksum are wrong/,
    );
    expect(text(local.run('RESTORE', 'x', '0', ''))).toMatch(/checksum are wrong/);
    expect(local.run('DUMP', 'missing')).toBeNull();
  });

  it.each(NEWER_SERVER_DUMPS)(
    'restore hashes dumped by %s, including field TTLs',
    (_, hash, expiring) => {
      const restore = (by: LocalStore, payload: string) =>
        by.run('RESTORE', 'h', '0', Buffer.from(payload, 'base64').latin1Slice(), 'REPLACE');
      expect(restore(local, hash)).toMatchObject({ text: 'OK' });
      expect(local.run('HMGET', 'h', 'a', 'b')).toEqual(['1', '2']);
      expect(restore(local, expiring)).toMatchObject({ text: 'OK' });
      expect(local.run('HEXPIRETIME', 'h', 'FIELDS', '2', 'a', 'b')).toEqual([4102444800, -1]);
      // Members of an older version would refuse it.
      expect(restore(new LocalStore(2), hash)).toMatchObject({
        text: expect.stringMatching(/checksum/),
      });
    },
  );

  it('keep a time to live, relative or absolute', () => {
    local.run('SET', 'src', '1');
    const payload = local.run('DUMP', 'src') as string;
    local.run('RESTORE', 'rel', '500', payload);
    local.run('RESTORE', 'abs', '1000700', payload, 'ABSTTL');
    local.run('RESTORE', 'gone', '5', payload, 'ABSTTL');
    expect([
      local.run('PTTL', 'rel'),
      local.run('PTTL', 'abs'),
      local.run('EXISTS', 'gone'),
    ]).toEqual([500, 700, 0]);
  });

  describe.skipIf(!HAS_REDIS)('with a real server', () => {
    let oracle: Oracle;
    beforeAll(async () => {
      oracle = await Oracle.start();
    });
    afterAll(() => oracle.stop());

    it.each(CREATE_COMMANDS.map((command) => [command.join(' '), command] as const))(
      '%s is restored in both directions',
      async (_, command) => {
        local.run('DEL', 'k');
        local.run(...command);
        const [, , theirs] = await oracle.send([['DEL', 'k', 'back'], command, ['DUMP', 'k']]);
        const restored = local.run('RESTORE', 'k', '0', theirs!.text, 'REPLACE');
        expect(restored).toMatchObject({ text: 'OK' });
        const ours = local.run('DUMP', 'k') as string;
        const [answer, again] = await oracle.send([
          ['RESTORE', 'back', '0', ours],
          ['DUMP', 'back'],
        ]);
        expect(answer).toMatchObject({ kind: '+', text: 'OK' });
        local.run('DEL', 'k');
        expect(local.run('RESTORE', 'k', '0', again!.text)).toMatchObject({ text: 'OK' });
      },
    );
  });
});
