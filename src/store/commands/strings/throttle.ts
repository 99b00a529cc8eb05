// CL.THROTTLE, the rate limiter of redis-cell and Dragonfly: the generic cell rate algorithm, GCRA.
// The key holds the theoretical arrival time. Each allowed request advances it by the emission
// interval, `period` / `count`. It may be up to `max_burst` + 1 intervals ahead of the present.
//
// The time is stored in Unix nanoseconds, so keys from redis-cell and Dragonfly can be imported.
// `+n/d` follows if a fraction of a nanosecond remains. Calculations use units of 1/count ns, in
// which the emission interval is an integer and nothing is rounded.

import { THROTTLE_SECONDS_LEVEL } from '../../../base/feature-levels.js';
import { INT64_MAX, toNumberIfSafe } from '../../../base/text/numbers.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { int64 } from '../arguments.js';
import { asValues } from '../effects.js';
import { wrongArity } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Command, type CommandContext, rowsOf } from '../spec.js';
import { editString, textOf } from '../typed-lookup.js';

const NS_PER_MS = 1_000_000n;
const NS_PER_SECOND = 1000n * NS_PER_MS;
/** Keeps the key's expiry within the range that deadlines.ts supports. */
const RESET_YEARS_MAX = 100_000n;
const RESET_NS_MAX = RESET_YEARS_MAX * 365n * 86_400n * NS_PER_SECOND;

const RESET_TOO_LONG = new ErrorReply(
  `ERR max_burst, count and period make a limit that takes over ${RESET_YEARS_MAX} years to reset`,
);
const INVALID_STATE = new ErrorReply('ERR the value at this key was not written by CL.THROTTLE');
const STATE_PATTERN = /^([0-9]{1,22})(?:\+([0-9]{1,19})\/([1-9][0-9]{0,18}))?$/;
/** Seconds since 1970, as Lua rate limiters such as KumoMTA's store the same time. */
const SECONDS_STATE_PATTERN = /^([0-9]{10})(?:\.([0-9]{1,9})[0-9]{0,20})?$/;

function parseInteger(name: string, text: string, least: bigint, most = INT64_MAX): bigint {
  const error = new ErrorReply(`ERR ${name} must be an integer from ${least} to ${most}`);
  const value = BigInt(int64(text, error));
  if (value < least || value > most) throw error;
  return value;
}

/** Returns the stored time as Unix time in units of 1/count ns. */
function parseArrivalTime(state: string, count: bigint, level: number): bigint {
  const [, seconds, fraction = ''] = SECONDS_STATE_PATTERN.exec(state) ?? [];
  if (seconds !== undefined && level >= THROTTLE_SECONDS_LEVEL) {
    return BigInt(seconds + fraction.padEnd(9, '0')) * count;
  }
  const [, whole, part, parts] = STATE_PATTERN.exec(state) ?? [];
  if (whole === undefined) throw INVALID_STATE;
  const time = BigInt(whole) * count;
  return part === undefined ? time : time + (BigInt(part) * count) / BigInt(parts!);
}

function storeArrivalTime({ db }: CommandContext, name: string, time: bigint, count: bigint): void {
  const part = time % count;
  const state = `${time / count}${part === 0n ? '' : `+${part}/${count}`}`;
  db.set(name, state, 'set', Number(divideUp(time, count * NS_PER_MS)));
}

function divideUp(a: bigint, b: bigint): bigint {
  return (a + b - 1n) / b;
}

function throttle(context: CommandContext, args: readonly string[]): Reply {
  if (args.length > 6) throw wrongArity('cl.throttle');
  const limit = parseInteger('max_burst', args[2]!, 0n, INT64_MAX - 1n) + 1n;
  const count = parseInteger('count', args[3]!, 1n);
  const one = parseInteger('period', args[4]!, 1n) * NS_PER_SECOND;
  const quantity = args[5] === undefined ? 1n : parseInteger('quantity', args[5], 0n);
  const most = limit * one;
  if (most > RESET_NS_MAX * count) throw RESET_TOO_LONG;

  const now = BigInt(context.now) * NS_PER_MS * count;
  const state = editString(context, args[1]!);
  const time = state === undefined ? now : parseArrivalTime(textOf(state), count, context.level);
  const used = time > now ? time - now : 0n;
  const wanted = used + quantity * one;
  const limited = wanted > most;
  if (!limited && quantity > 0n) storeArrivalTime(context, args[1]!, now + wanted, count);

  const ahead = limited ? used : wanted;
  const remaining = ahead < most ? (most - ahead) / one : 0n;
  const canRetry = limited && quantity <= limit;
  const retryAfter = canRetry ? divideUp(wanted - most, count * NS_PER_SECOND) : -1n;
  const resetAfter = divideUp(ahead, count * NS_PER_SECOND);
  return [limited ? 1 : 0, ...[limit, remaining, retryAfter, resetAfter].map(toNumberIfSafe)];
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
