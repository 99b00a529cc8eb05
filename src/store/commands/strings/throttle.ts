// CL.THROTTLE, the rate limiter of redis-cell and Dragonfly: the generic cell rate algorithm, GCRA.
// The key holds the time up to which past requests have used up the rate. Each request that is let
// through moves it on by `period` / `count`. It may be ahead of the present by `max_burst` + 1 of
// these steps.
//
// The time is stored as those two store it, in nanoseconds since 1970, so that their keys can be
// taken over. `+n/d` follows if a part of a nanosecond remains. The functions below calculate in
// nanoseconds / count. In this unit a step is a whole number, so that nothing is rounded.

import { THROTTLE_SECONDS_LEVEL } from '../../../base/feature-levels.js';
import { narrow } from '../../../base/numbers.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { int64 } from '../arguments.js';
import { asValues } from '../effects.js';
import { wrongArity } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Command, type CommandContext, rowsOf } from '../spec.js';
import { editString, textOf } from '../typed-lookup.js';

const MILLISECOND = 1_000_000n;
const SECOND = 1000n * MILLISECOND;
/** Keeps the key's expiry within the range that deadlines.ts supports. */
const RESET_YEARS_MAX = 100_000n;
const RESET_MAX = RESET_YEARS_MAX * 365n * 86_400n * SECOND;
const INT64_MAX = 2n ** 63n - 1n;

const TOO_SLOW = new ErrorReply(
  `ERR max_burst, count and period make a limit that takes over ${RESET_YEARS_MAX} years to reset`,
);
const NO_STATE = new ErrorReply('ERR the value at this key was not written by CL.THROTTLE');
const STATE = /^([0-9]{1,22})(?:\+([0-9]{1,19})\/([1-9][0-9]{0,18}))?$/;
/** Seconds since 1970, as Lua rate limiters such as KumoMTA's store the same time. */
const STATE_IN_SECONDS = /^([0-9]{10})(?:\.([0-9]{1,9})[0-9]{0,20})?$/;

function number(name: string, text: string, least: bigint, most = INT64_MAX): bigint {
  const error = new ErrorReply(`ERR ${name} must be an integer from ${least} to ${most}`);
  const value = BigInt(int64(text, error));
  if (value < least || value > most) throw error;
  return value;
}

/** The time in a state, in nanoseconds / count since 1970. */
function timeIn(state: string, count: bigint, level: number): bigint {
  const [, seconds, fraction = ''] = STATE_IN_SECONDS.exec(state) ?? [];
  if (seconds !== undefined && level >= THROTTLE_SECONDS_LEVEL) {
    return BigInt(seconds + fraction.padEnd(9, '0')) * count;
  }
  const [, whole, part, parts] = STATE.exec(state) ?? [];
  if (whole === undefined) throw NO_STATE;
  const time = BigInt(whole) * count;
  return part === undefined ? time : time + (BigInt(part) * count) / BigInt(parts!);
}

function store({ db }: CommandContext, name: string, time: bigint, count: bigint): void {
  const part = time % count;
  const state = `${time / count}${part === 0n ? '' : `+${part}/${count}`}`;
  db.set(name, state, 'set', Number(divideUp(time, count * MILLISECOND)));
}

function divideUp(a: bigint, b: bigint): bigint {
  return (a + b - 1n) / b;
}

function throttle(context: CommandContext, args: readonly string[]): Reply {
  if (args.length > 6) throw wrongArity('cl.throttle');
  const limit = number('max_burst', args[2]!, 0n, INT64_MAX - 1n) + 1n;
  const count = number('count', args[3]!, 1n);
  const one = number('period', args[4]!, 1n) * SECOND;
  const quantity = args[5] === undefined ? 1n : number('quantity', args[5], 0n);
  const most = limit * one;
  if (most > RESET_MAX * count) throw TOO_SLOW;

  const now = BigInt(context.now) * MILLISECOND * count;
  const state = editString(context, args[1]!);
  const time = state === undefined ? now : timeIn(textOf(state), count, context.level);
  const used = time > now ? time - now : 0n;
  const wanted = used + quantity * one;
  const limited = wanted > most;
  if (!limited && quantity > 0n) store(context, args[1]!, now + wanted, count);

  const ahead = limited ? used : wanted;
  const remaining = ahead < most ? (most - ahead) / one : 0n;
  const canRetry = limited && quantity <= limit;
  const retryAfter = canRetry ? divideUp(wanted - most, count * SECOND) : -1n;
  const resetAfter = divideUp(ahead, count * SECOND);
  return [limited ? 1 : 0, ...[limit, remaining, retryAfter, resetAfter].map(narrow)];
}

export const throttleCommand: Command = rowsOf('string')(
  'cl.throttle',
  -5,
  ['write', 'denyoom', 'fast'],
  throttle,
  {
    keys: [key(1, 'RW access update')],
    effects: asValues,
    docs: [
      '4.0.0',
      'O(1)',
      'Consumes `quantity` from a rate limit of `count` per `period` seconds.',
    ],
  },
);
