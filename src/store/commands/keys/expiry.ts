// EXPIRE, TTL and related commands. Only log time decides whether a key has expired. Between log
// entries, TTL replies count down by this node's estimate of that time.

import type { Reply } from '../../resp/reply.js';
import { ErrorReply } from '../../resp/reply.js';
import { timeAt } from '../client-times.js';
import { deadline, type TimeUnit } from '../deadlines.js';
import { asExpiry } from '../effects.js';
import { printable } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';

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

function expireCommand(name: string, unit: TimeUnit, relative: boolean): Run {
  return ({ db, now }, args) => {
    const key = args[1]!;
    const conditions = args.length > 3 ? parseConditions(args) : null;
    const at = deadline(name, args[2]!, unit, relative ? now : 0);
    if (!db.hasForWrite(key, now)) return 0;
    if (conditions !== null && !conditionsHold(conditions, at, db.expireAt(key))) return 0;
    if (at <= now) db.delete(key);
    else db.setExpireAt(key, at);
    return 1;
  };
}

function persist(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  return context.db.has(key, context.now) && context.db.persist(key) ? 1 : 0;
}

/** Converts a stored expiry to the time that a reply shows, in ms. */
export type ReportedTime = (at: number, context: CommandContext) => number;
export const remainingMs: ReportedTime = (at, { clock }) => Math.max(0, at - clock);
export const expiryTimestamp: ReportedTime = (at, { clocksAhead }) => at + clocksAhead;

/** Replies with -2 if the key does not exist, and with -1 if it does not expire. */
function ttlCommand(unit: TimeUnit, reportedTime: ReportedTime): Run {
  return (context, args) => {
    if (!context.db.exists(args[1]!, context.now)) return -2;
    const at = context.db.expireAt(args[1]!);
    const ms = at === 0 ? -1 : reportedTime(at, context);
    return unit === 1 || ms < 0 ? ms : Math.floor((ms + 500) / 1000);
  };
}

const row = rowsOf('generic');

export const expiryCommands: readonly Command[] = [
  row('expire', -3, ['write', 'fast'], expireCommand('expire', 1000, true), {
    keys: [key(1, 'RW update')],
    effects: asExpiry,
    docs: ['1.0.0', 'O(log(N))', 'Makes a key expire after some seconds.'],
  }),
  row('pexpire', -3, ['write', 'fast'], expireCommand('pexpire', 1, true), {
    keys: [key(1, 'RW update')],
    effects: asExpiry,
    docs: ['2.6.0', 'O(log(N))', 'Makes a key expire after some milliseconds.'],
  }),
  row('expireat', -3, ['write', 'fast'], expireCommand('expireat', 1000, false), {
    keys: [key(1, 'RW update')],
    times: timeAt(2, 1000),
    effects: asExpiry,
    docs: ['1.2.0', 'O(log(N))', 'Makes a key expire at a Unix time in seconds.'],
  }),
  row('pexpireat', -3, ['write', 'fast'], expireCommand('pexpireat', 1, false), {
    keys: [key(1, 'RW update')],
    times: timeAt(2, 1),
    effects: asExpiry,
    docs: ['2.6.0', 'O(log(N))', 'Makes a key expire at a Unix time in milliseconds.'],
  }),
  row('ttl', 2, ['readonly', 'fast'], ttlCommand(1000, remainingMs), {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['1.0.0', 'O(1)', 'Returns the seconds until a key expires.'],
  }),
  row('pttl', 2, ['readonly', 'fast'], ttlCommand(1, remainingMs), {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['2.6.0', 'O(1)', 'Returns the milliseconds until a key expires.'],
  }),
  row('expiretime', 2, ['readonly', 'fast'], ttlCommand(1000, expiryTimestamp), {
    keys: [key(1, 'RO access')],
    docs: ['7.0.0', 'O(1)', 'Returns the Unix time in seconds at which a key expires.'],
  }),
  row('pexpiretime', 2, ['readonly', 'fast'], ttlCommand(1, expiryTimestamp), {
    keys: [key(1, 'RO access')],
    docs: ['7.0.0', 'O(1)', 'Returns the Unix time in milliseconds at which a key expires.'],
  }),
  row('persist', 2, ['write', 'fast'], persist, {
    keys: [key(1, 'RW update')],
    docs: ['2.2.0', 'O(1)', 'Removes the expiry of a key.'],
  }),
];
