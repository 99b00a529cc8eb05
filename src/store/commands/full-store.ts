// Which `denyoom` commands a full store still admits. Only consumers can make room, so it refuses
// what adds work, and admits what a consumer does: take a job, renew its lock, and keep records.

import { DECLARED_MOVES_LEVEL, FULL_STORE_LEVEL } from '../../base/feature-levels.js';
import { isString, type Value } from '../keyspace/value.js';
import { RESERVE_BYTES } from './memory-budget.js';
import type { Args, Command, CommandContext } from './spec.js';
import { relativeExpiryUnit } from './strings/set-options.js';
import { lengthOf, textOf } from './typed-lookup.js';

/** Bookkeeping may take the data past its limit by this share, up to half of the reserve. */
const BOOKKEEPING_SHARE = 1 / 16;
/** The total length of the arguments of one bookkeeping command. */
const BOOKKEEPING_BYTES_MAX = 1024;

/** Whether a full store refuses the command, unless a script has already been let through. */
export function needsMemory(context: CommandContext, command: Command, args: Args): boolean {
  if (!command.isDenyOom) return false;
  if (context.level < FULL_STORE_LEVEL || context.memory.isOverdrawn) return true;
  return command.consumes?.(context, args) !== true;
}

/**
 * Whether a full store admits a move between lists. Libraries fetch a job with such a move in a
 * script. A handler that writes would then fail every job, and only the operator knows whether it
 * does. Without a rule, the jobs wait as they do on Valkey.
 */
export function admitsMove({ inScript, level, settings }: CommandContext, args: Args): boolean {
  return !inScript || level < DECLARED_MOVES_LEVEL || settings?.isQueueKey(args[1]!) === true;
}

/**
 * Whether a script may run a command that needs memory, such as a worker's report of its progress.
 * A producer creates a key that stays, or stores a payload.
 */
export function isBookkeeping(context: CommandContext, command: Command, args: Args): boolean {
  if (context.level < FULL_STORE_LEVEL || command.onlyKeyAt === 0) return false;
  if (args.reduce((sum, arg) => sum + arg.length, 0) > BOOKKEEPING_BYTES_MAX) return false;
  const value = context.db.peek(args[command.onlyKeyAt]!, context.now);
  const expires = command.name === 'set' && args.slice(3).some(relativeExpiryUnit);
  // The renewal of a lock adds nothing, so it needs no margin.
  if (expires && isText(value, args[2]!)) return true;
  return (expires || value !== undefined) && isWithinMargin(context);
}

function isText(value: Value | undefined, text: string): boolean {
  if (value === undefined || !isString(value)) return false;
  return lengthOf(value) === text.length && textOf(value) === text;
}

function isWithinMargin({ keyspace, memory, settings }: CommandContext): boolean {
  if (memory.limits === null) return false;
  const maxmemory = Number(settings?.text('maxmemory')) || Number.POSITIVE_INFINITY;
  const limit = Math.min(maxmemory, memory.dataBytesMax);
  return keyspace.bytes < limit + Math.min(limit * BOOKKEEPING_SHARE, RESERVE_BYTES / 2);
}
