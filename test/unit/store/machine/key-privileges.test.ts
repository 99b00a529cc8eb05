// Which scripts are exempt from the store's guards, and which keys are hidden: by name below the
// level of key rules, and from then on by declaration, or by the traces of a program of 0.12.0.

import { describe, expect, it } from 'vitest';
import { DECLARED_LIMITS_LEVEL, KEY_RULES_LEVEL } from '../../../../src/base/feature-levels.js';
import type { KeyDeclaration } from '../../../../src/base/protocol/key-declarations.js';
import { markerScript } from '../../../../src/base/protocol/marker-scripts.js';
import { declareCommand } from '../../../../src/store/machine/key-rules.js';
import { ErrorReply, OK } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { eventsOf, runAll } from './feeds/feed-machine.js';

const SECRET = 'ab'.repeat(32);
const DECLARED: readonly KeyDeclaration[] = [
  ['queue', 'new:{a}:'],
  ['queue-key', 'new:queues'],
  ['limits', 'new:limits:{'],
  ['kept', 'kept:'],
  ['reserved', 'new:secret'],
];

function memberAt(level: number): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  runAll(member, 'HSET old:{q}:counts enqueued 1', 'SADD old:queues q');
  if (level < KEY_RULES_LEVEL) return member;
  expect(member.writeOwn(0, ...declareCommand(DECLARED, 2))).toBe(OK);
  return member;
}

function isSuspended(level: number, key: string): boolean {
  const member = memberAt(level);
  member.write('config', 'set', 'busy-reply-threshold', '1');
  member.machine.settings.luaTimeLimitMin = 1;
  const replies = [1, 2, 3].map(() => member.write('EVAL', 'while true do end', '1', key));
  return (replies[2] as ErrorReply).text.includes('suspended');
}

describe('a script', () => {
  const overdrawn = new Map<number, LoneMachine>();
  const overdraw = (level: number): LoneMachine => {
    const member = memberAt(level);
    member.write('SETRANGE', 'large', String(50 * 2 ** 20), 'x');
    member.memoryLimits = { refuseAbove: 1000, hard: 1000 };
    return member;
  };
  const mayGrow = (level: number, key: string): boolean => {
    const member = overdrawn.getOrInsertComputed(level, overdraw);
    const script = "redis.call('DEL', 'none') return redis.call('SET', KEYS[1] .. ':new', 1)";
    return !(member.write('EVAL', script, '1', key) instanceof ErrorReply);
  };
  const exemptionsAt = (level: number, key: string): string =>
    [isSuspended(level, key) ? [] : 'runs', mayGrow(level, key) ? 'grows' : []].flat().join(' ');

  it.each([
    ['helios:jobs:{a}:seq', 'runs grows', 'runs grows'],
    ['new:{a}:history', '', 'runs grows'],
    ['new:queues', 'runs grows', 'runs grows'],
    ['new:limits:{a}:1', '', 'runs'],
    ['old:{q}:seq', 'runs grows', 'runs grows'],
    ['old:queues', 'runs grows', 'runs grows'],
    ['old:removed', 'runs grows', 'runs grows'],
    ['old:{cluster}:lock:a', 'runs grows', 'runs grows'],
    ['old:limits:{a}:_step:1', 'runs', 'runs'],
    ['kept:{a}:seq', 'runs grows', ''],
    ['{user:1}:settings', 'runs grows', ''],
    ['items:removed', 'runs grows', ''],
    ['{order}:lock', 'grows', ''],
  ])('on %s has the exemptions "%s" by its name, and "%s" by the rules', (key, before, after) => {
    expect(exemptionsAt(KEY_RULES_LEVEL - 1, key)).toBe(before);
    expect(exemptionsAt(KEY_RULES_LEVEL, key)).toBe(after);
  });
});

it("a rate limiter's script is exempt from suspension by its rule, and no longer by its name", () => {
  expect(isSuspended(DECLARED_LIMITS_LEVEL, 'old:limits:{a}:_step:1')).toBe(true);
  expect(isSuspended(DECLARED_LIMITS_LEVEL, 'new:limits:{a}:_step:1')).toBe(false);
});

it("a feed reports an application's proxy-key, but no secret and no reserved key", () => {
  const eventsAt = (level: number): string[] => {
    const member = memberAt(level);
    runAll(
      member,
      'FEED CREATE events PREFIX new: VALUES 100',
      `MSET new:secret 1 new:{cluster}:reports:proxy-key ${SECRET} new:proxy-key ${SECRET}`,
      'DEL new:proxy-key',
      'SET new:proxy-key mine',
    );
    return eventsOf(member);
  };
  expect(eventsAt(KEY_RULES_LEVEL - 1)).toEqual(['1 set new:secret string 1']);
  expect(eventsAt(KEY_RULES_LEVEL)).toEqual([
    '1 set new:proxy-key string',
    '2 del new:proxy-key string',
    '3 set new:proxy-key string mine',
  ]);
});

it('an undeclared proxy key is reserved only where mail nodes have run, even after a flush', () => {
  const member = memberAt(KEY_RULES_LEVEL);
  const { isReserved } = member.machine.privileges;
  member.write('MSET', 'tenant:proxy-key', SECRET, 'old:proxy-key', SECRET);
  member.write('SCRIPT', 'LOAD', markerScript(3, 'old:{cluster}:lists:states', 'overrides'));
  expect(['tenant:proxy-key', 'old:proxy-key'].map(isReserved)).toEqual([false, true]);
  runAll(member, 'FLUSHALL', 'SCRIPT FLUSH');
  expect(isReserved('old:proxy-key')).toBe(true);
});
