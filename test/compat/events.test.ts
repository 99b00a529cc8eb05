// Keyspace events compared with the notifications of a real redis-server: the same commands cause
// the same events, for the same keys and databases, in the same order.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EVENTS } from '../../src/store/keyspace/events.js';
import { dumpValue } from '../../src/store/storage/rdb/dump.js';
import { IS_REDIS_7 } from '../harness/redis-server.js';
import { sampled } from '../harness/scale.js';
import { type Command, Comparison } from './comparison.js';
import { command, key, someOf, writesOfEveryType } from './generators.js';

/** Database, event and key, as in the channel and message of a key event notification. */
type KeyEvent = readonly [db: number, event: string, key: string];

const END_MARKER_CHANNEL = '__keyevent@0__:last';
/** Redis sends no events for `none`, and `new` only on request. */
const NOT_SENT: readonly string[] = [...EVENTS.none, ...EVENTS.n];

const PAYLOAD = dumpValue('1')!;

/** Commands that cause every event but `expired` and `evicted`. */
const EVERY_EVENT: readonly Command[] = `
  set n 1 ex 100
  persist n
  incr n
  incrbyfloat n 1.5
  append n x
  setrange n 0 y
  setbit n 0 1
  rename n m
  copy m c
  move m 1
  restore r 0 PAYLOAD
  del r
  rpush l b a
  lpush l c
  linsert l before a x
  lset l 0 y
  lrem l 0 x
  ltrim l 0 2
  sort l alpha store sorted
  lpop l
  rpop l
  sadd s 1 2 3
  srem s 1
  sinterstore t s s
  sunionstore t s t
  sdiffstore t s none
  spop s
  hset h f 1 g 2
  hincrby h f 1
  hincrbyfloat h f 1.5
  hdel h g
  zadd z 0 a 0 b 0 c 0 d 0 e 0 f 0 g
  zincrby z 1 g
  zrangestore y z 0 -1
  zinterstore y 1 z
  zunionstore y 1 z
  zdiffstore y 1 z
  zrem z a
  zremrangebylex z [b [b
  zremrangebyrank z 0 0
  zremrangebyscore z 1 1
  zpopmin z
  zpopmax z
  xadd x 1-1 f v
  xadd x 2-1 f v
  xadd x maxlen 1 3-1 f v
  xgroup create x g 0
  xgroup createconsumer x g a
  xgroup setid x g 0
  xgroup delconsumer x g a
  xgroup destroy x g
  xdel x 3-1
  xsetid x 9-1
  pfadd hll a
  geoadd places 13.361389 38.115556 palermo
  geosearchstore near places fromlonlat 15 37 byradius 200 km
  georadius places 15 37 200 km store near
`
  .trim()
  .split('\n')
  .map((line) => line.trim().split(' '))
  .map((args) => args.map((arg) => (arg === 'PAYLOAD' ? PAYLOAD : arg)));

describe.skipIf(!IS_REDIS_7)('keyspace events', () => {
  let comparison: Comparison;
  let notifications: KeyEvent[] = [];
  let onEndMarker = (): void => {};

  beforeAll(async () => {
    comparison = await Comparison.start();
    const subscriber = comparison.oracle.server!.client;
    await subscriber.psubscribe('__keyevent@*__:*');
    subscriber.on('pmessageBuffer', (_pattern: string, channel: Buffer, message: Buffer) => {
      const name = channel.toString('latin1');
      const [, db, event] = /^__keyevent@(\d+)__:(.*)$/.exec(name)!;
      if (name === END_MARKER_CHANNEL) onEndMarker();
      else notifications.push([Number(db), event!, message.toString('latin1')]);
    });
  });
  afterAll(() => comparison.stop());

  /** The events that Redis sends for the commands when some classes of events are selected. */
  async function expectedEvents(
    classes: string,
    commands: readonly Command[],
  ): Promise<KeyEvent[]> {
    await comparison.reset();
    notifications = [];
    const complete = new Promise<void>((resolve) => {
      onEndMarker = resolve;
    });
    const selection = ['config', 'set', 'notify-keyspace-events', `E${classes}`];
    await comparison.oracle.send([selection, ...commands, ['publish', END_MARKER_CHANNEL, '']]);
    await complete;
    return notifications;
  }

  function heliosEvents(commands: readonly Command[]): KeyEvent[] {
    const events: KeyEvent[] = [];
    comparison.subject.keyspace.addListener({
      keyChanged: (db, name, event) => events.push([db, event, name]),
      databaseChanged: () => {},
    });
    comparison.subject.now = Date.now();
    for (const args of commands) comparison.subject.execute(args);
    return events;
  }

  const field = fc.constantFrom('f', 'g', 'h');
  const score = fc.constantFrom('0', '1', '2.5');
  const end = fc.constantFrom('left', 'right');
  const index = fc.constantFrom('0', '1', '2', '-1', '-2');
  const ttl = fc.constantFrom('100000', '-1');
  const commands = [
    ...writesOfEveryType,
    command('set', key, field, someOf(1, command('ex', '100'), 'keepttl', 'nx', 'xx', 'get')),
    command('setex', key, '100', field),
    command('setnx', key, field),
    command('getset', key, field),
    command('getdel', key),
    command('getex', key, someOf(1, 'persist', command('ex', '100'), command('exat', '1'))),
    command('mset', key, field, key, field),
    command('msetnx', key, field, key, field),
    command('append', key, fc.constantFrom('', 'x')),
    command('setrange', key, '1', fc.constantFrom('', 'x')),
    command('incr', key),
    command('decrby', key, '2'),
    command('incrbyfloat', key, '1.5'),
    command('setbit', key, '3', fc.constantFrom('0', '1')),
    command('bitfield', key, 'set', 'u4', '0', fc.constantFrom('0', '9')),
    command('bitop', 'or', key, key, key),
    command('lpush', key, field, field),
    command('rpushx', key, field),
    command('lpop', key, someOf(1, fc.constantFrom('0', '2'))),
    command('rpop', key),
    command('lmpop', '2', key, key, end),
    command('lmove', key, key, end, end),
    command('rpoplpush', key, key),
    command('linsert', key, 'before', field, field),
    command('lset', key, index, field),
    command('lrem', key, '0', field),
    command('ltrim', key, index, index),
    command('sort', key, 'alpha', 'store', key),
    command('sadd', key, field),
    command('srem', key, field, field),
    command('spop', key, fc.constantFrom('0', '9')),
    command('smove', key, key, field),
    command('sinterstore', key, key, key),
    command('sunionstore', key, key, key),
    command('sdiffstore', key, key, key),
    command('hset', key, field, field),
    command('hsetnx', key, field, '1'),
    command('hmset', key, field, '1'),
    command('hincrby', key, field, '1'),
    command('hincrbyfloat', key, field, '1'),
    command('hdel', key, field, field),
    command('zadd', key, someOf(1, 'nx', 'xx', 'gt', 'lt', 'incr'), score, field),
    command('zincrby', key, score, field),
    command('zrem', key, field, field),
    command('zremrangebyrank', key, index, index),
    command('zremrangebyscore', key, score, score),
    command('zremrangebylex', key, '[f', '[g'),
    command('zpopmin', key),
    command('zpopmax', key, fc.constantFrom('0', '2')),
    command('zmpop', '2', key, key, fc.constantFrom('min', 'max')),
    command('zrangestore', key, key, index, index),
    command('zinterstore', key, '2', key, key),
    command('zunionstore', key, '2', key, key),
    command('zdiffstore', key, '2', key, key),
    command('xadd', key, someOf(1, command('maxlen', index)), '1-*', 'f', field),
    command('xdel', key, '1-0', '1-1'),
    command('xtrim', key, 'maxlen', index),
    command('xgroup', 'create', key, 'g', '0', someOf(1, 'mkstream')),
    command('xgroup', fc.constantFrom('createconsumer', 'delconsumer'), key, 'g', field),
    command('xgroup', 'destroy', key, 'g'),
    command('xgroup', 'setid', key, 'g', '0'),
    command('xsetid', key, '1-9'),
    command('del', key, key),
    command('unlink', key),
    command('rename', key, key),
    command('renamenx', key, key),
    command('move', key, '1'),
    command('copy', key, key, someOf(2, 'replace', command('db', '1'))),
    command('restore', key, fc.constantFrom('0', '1'), PAYLOAD, 'absttl', someOf(1, 'replace')),
    command('expire', key, ttl, someOf(1, 'nx', 'xx', 'gt', 'lt')),
    command('persist', key),
    command('select', fc.constantFrom('0', '1')),
    command('swapdb', '0', '1'),
    command('flushdb'),
  ];

  it('match those of Redis for random commands', async () => {
    const sequence = fc.array(fc.oneof(...commands), { minLength: 1, maxLength: 40, size: 'max' });
    const property = fc.property(sequence, async (sample) => {
      const expected = await expectedEvents('A', sample);
      const own = heliosEvents(sample).filter(([, event]) => !NOT_SENT.includes(event));
      expect(own).toEqual(expected);
    });
    await fc.assert(property, { numRuns: sampled(300), seed: 41 });
  });

  it.each(['g', '$', 'l', 's', 'h', 'z', 't', 'n'] as const)(
    'match those of Redis for event class %s',
    async (letter) => {
      const events: readonly string[] = EVENTS[letter];
      const expected = await expectedEvents(letter, EVERY_EVENT);
      const own = heliosEvents(EVERY_EVENT).filter(([, event]) => events.includes(event));
      expect(own).toEqual(expected);
      // Redis 7.0 has no hash field expiry.
      const known = events.filter((event) => !/^h(?:expired?|persist)$/.test(event));
      expect(new Set(own.map(([, event]) => event))).toEqual(new Set(known));
    },
  );

  it('include expired keys', async () => {
    const setting = ['set', 'a', '1', 'px', '1'];
    const expected = await expectedEvents('x', [
      setting,
      ['debug', 'sleep', '0.01'],
      ['exists', 'a'],
    ]);
    const own = heliosEvents([setting]);
    comparison.subject.keyspace.deleteExpired(comparison.subject.now + 1, 1);
    expect(own.slice(-1)).toEqual(expected);
  });
});
