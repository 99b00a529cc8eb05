// EXPIRE, TTL and related commands. Only log time decides whether a key has expired. Between log
// entries, TTL replies count down by this node's estimate of that time.

import type { Reply } from '../../resp/reply.js';
import { ErrorReply } from '../../resp/reply.js';
import { timeAt } from '../client-times.js';
import { deadline, type TimeUnit } from '../deadlines.js';
import { asExpiry } from '../effects.js';
import { printable } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';

export type Condition = 'nx' | 'xx' | 'gt' | 'lt';

const NX_WITH_OTHERS = new ErrorReply(
  'ERR NX and XX, GT or LT options at the same time are not compatible',
);
const GT_WITH_LT = new ErrorReply('ERR GT and LT options at the same time are not compatible');
const CONDITIONS: ReadonlySet<string> = new Set(['nx', 'xx', 'gt', 'lt']);

export function isCondition(word: string): word is Condition {
  return CONDITIONS.has(word);
}

function parseConditions(args: Args): ReadonlySet<Condition> {
  const conditions = new Set<Condition>();
  for (let i = 3; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (!isCondition(word)) throw new ErrorReply(`ERR Unsupported option ${printable(args[i]!)}`);
    conditions.add(word);
  }
  if (conditions.has('nx') && conditions.size > 1) throw NX_WITH_OTHERS;
  if (conditions.has('gt') && conditions.has('lt')) throw GT_WITH_LT;
  return conditions;
}

/** `current` is 0 for a key or field that never expires. */
export function conditionsHold(
  conditions: ReadonlySet<Condition>,
  at: number,
  current: number,
): boolean {
  if (conditions.has('nx') && current !== 0) return false;
  if (conditions.has('xx') && current === 0) return false;
  if (conditions.has('gt') && (current === 0 || at <= current)) return false;
  return !(conditions.has('lt') && current !== 0 && at >= current);
}

function expireAt(
  context: CommandContext,
  args: Args,
  name: string,
  unit: TimeUnit,
  relative: boolean,
): Reply {
  const { db, now } = context;
  const key = args[1]!;
  const conditions = args.length > 3 ? parseConditions(args) : null;
  const at = deadline(name, args[2]!, unit, relative ? now : 0);
  if (!db.hasForWrite(key, now)) return 0;
  if (conditions !== null && !conditionsHold(conditions, at, db.expireAt(key))) return 0;
  if (at <= now) db.delete(key);
  else db.setExpireAt(key, at);
  return 1;
}

function persist(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  return context.db.has(key, context.now) && context.db.persist(key) ? 1 : 0;
}

/** Milliseconds; -1 for a key that does not expire, -2 for no key. */
function ttlMs(context: CommandContext, key: string): number {
  if (!context.db.exists(key, context.now)) return -2;
  const at = context.db.expireAt(key);
  return at === 0 ? -1 : Math.max(0, at - context.clock);
}

function expiryTimestamp(context: CommandContext, key: string): number {
  if (!context.db.exists(key, context.now)) return -2;
  const at = context.db.expireAt(key);
  return at === 0 ? -1 : at + context.clocksAhead;
}

/** Rounds to seconds, preserving the special values -1 and -2. */
function toSeconds(milliseconds: number): number {
  return milliseconds < 0 ? milliseconds : Math.floor((milliseconds + 500) / 1000);
}

const row = rowsOf('generic');

export const expiryCommands: readonly Command[] = [
  row(
    'expire',
    -3,
    ['write', 'fast'],
    (context, args) => expireAt(context, args, 'expire', 1000, true),
    {
      keys: [key(1, 'RW update')],
      effects: asExpiry,
      docs: ['1.0.0', 'O(log(N))', 'Makes a key expire after some seconds.'],
    },
  ),
  row(
    'pexpire',
    -3,
    ['write', 'fast'],
    (context, args) => expireAt(context, args, 'pexpire', 1, true),
    {
      keys: [key(1, 'RW update')],
      effects: asExpiry,
      docs: ['2.6.0', 'O(log(N))', 'Makes a key expire after some milliseconds.'],
    },
  ),
  row(
    'expireat',
    -3,
    ['write', 'fast'],
    (context, args) => expireAt(context, args, 'expireat', 1000, false),
    {
      keys: [key(1, 'RW update')],
      times: timeAt(2, 1000),
      effects: asExpiry,
      docs: ['1.2.0', 'O(log(N))', 'Makes a key expire at a Unix time in seconds.'],
    },
  ),
  row(
    'pexpireat',
    -3,
    ['write', 'fast'],
    (context, args) => expireAt(context, args, 'pexpireat', 1, false),
    {
      keys: [key(1, 'RW update')],
      times: timeAt(2, 1),
      effects: asExpiry,
      docs: ['2.6.0', 'O(log(N))', 'Makes a key expire at a Unix time in milliseconds.'],
    },
  ),
  row('ttl', 2, ['readonly', 'fast'], (context, args) => toSeconds(ttlMs(context, args[1]!)), {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['1.0.0', 'O(1)', 'Returns the seconds until a key expires.'],
  }),
  row('pttl', 2, ['readonly', 'fast'], (context, args) => ttlMs(context, args[1]!), {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['2.6.0', 'O(1)', 'Returns the milliseconds until a key expires.'],
  }),
  row(
    'expiretime',
    2,
    ['readonly', 'fast'],
    (context, args) => toSeconds(expiryTimestamp(context, args[1]!)),
    {
      keys: [key(1, 'RO access')],
      docs: ['7.0.0', 'O(1)', 'Returns the Unix time in seconds at which a key expires.'],
    },
  ),
  row(
    'pexpiretime',
    2,
    ['readonly', 'fast'],
    (context, args) => expiryTimestamp(context, args[1]!),
    {
      keys: [key(1, 'RO access')],
      docs: ['7.0.0', 'O(1)', 'Returns the Unix time in milliseconds at which a key expires.'],
    },
  ),
  row('persist', 2, ['write', 'fast'], persist, {
    keys: [key(1, 'RW update')],
    docs: ['2.2.0', 'O(1)', 'Removes the expiry of a key.'],
  }),
];
