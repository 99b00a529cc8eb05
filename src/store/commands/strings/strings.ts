// String commands. Counters are in counters.ts, LCS in lcs.ts. A string stays as it was sent until
// a part of it is changed (APPEND, SETRANGE), which makes it a RawString.

import { IFEQ_LEVEL, MSETEX_LEVEL, VALUE_CONDITIONS_LEVEL } from '../../../base/feature-levels.js';
import { STRING_BYTES_MAX } from '../../../base/text/latin1.js';
import { newSpan } from '../../keyspace/cell.js';
import { RawString } from '../../keyspace/raw-string.js';
import { isString, type StringValue, type Value } from '../../keyspace/value.js';
import { EncodedList, ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { int64, integer, unsigned } from '../arguments.js';
import { type ClientTimes, timesInOptions } from '../client-times.js';
import { futureDeadline, type TimeUnit } from '../deadlines.js';
import { asCommand, asExpiry, asValues } from '../effects.js';
import { UNSHARED_READS_MAX } from '../element-replies.js';
import { STRING_TOO_LONG, SYNTAX, WRONG_TYPE, wrongArity } from '../errors.js';
import { countedKeys, type KeyUse, key, keysFrom } from '../key-specifications.js';
import { noPermission } from '../permissions.js';
import { sizeOfStrings } from '../reply-sizes.js';
import {
  type Args,
  type Command,
  type CommandContext,
  type Effects,
  type Run,
  rowsOf,
} from '../spec.js';
import {
  chargeForRead,
  editRaw,
  editString,
  lengthOf,
  readStoredString,
  readStringValue,
  textOf,
} from '../typed-lookup.js';
import { admitItem } from '../working-memory.js';
import { counterCommands } from './counters.js';
import { lcsCommand } from './lcs.js';
import {
  GETEX_OPTIONS,
  MSETEX_OPTIONS,
  optionDeadline,
  parseOptions,
  relativeExpiryUnit,
  setOptions,
} from './set-options.js';
import {
  admitString,
  rawRangeReply,
  sliceReply,
  stringCell,
  stringReply,
} from './string-replies.js';
import { throttleCommand } from './throttle.js';
import { conditionHolds, isValueCondition, stringDigest } from './value-conditions.js';
import {
  DELEX_CONDITION,
  DELIFEQ_CONDITION,
  MSETEX_CONDITION,
  NEW_KEYS_CONDITION,
  SET_CONDITION,
} from './write-conditions.js';

const OFFSET_OUT_OF_RANGE = new ErrorReply('ERR offset is out of range');
const BAD_NUMKEYS = new ErrorReply('ERR invalid numkeys value or out of range');
const NOT_A_STRING = new ErrorReply('ERR Key should be of string type if conditions are specified');
const BAD_CONDITION = new ErrorReply('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');

const textSpan = newSpan();

function get(context: CommandContext, args: Args): Reply {
  return stringReply(context, readStringValue(context, args[1]!));
}

function set(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  if (args.length === 3) {
    context.db.set(key, args[2]!);
    return OK;
  }
  const unit = args.length === 5 ? relativeExpiryUnit(args[3]!) : null;
  if (unit !== null) {
    setWithExpiry(context, key, args[2]!, futureDeadline('set', args[4]!, unit, context.now));
    return OK;
  }
  const options = parseOptions(setOptions(context.level), args, 3);
  const at = optionDeadline('set', options, context.now);
  const { condition } = options;
  const compares = condition !== '' && isValueCondition(condition);
  const refusal = compares && condition !== 'ifeq' ? compareAclError(context, key) : null;
  if (refusal !== null) return refusal;
  const reads = options.get || compares;
  const current = reads ? readStringValue(context, key) : undefined;
  const old = options.get ? stringReply(context, current) : null;
  const found = reads ? current !== undefined : context.db.has(key, context.now);
  if (condition === (found ? 'nx' : 'xx')) return old;
  if (compares && !conditionHolds(condition, options.expected, current)) return old;
  if (options.expiry === 'keepttl') setKeepingExpiry(context, key, args[2]!);
  else setWithExpiry(context, key, args[2]!, at);
  return options.get ? old : OK;
}

/**
 * Every condition reveals the value, so it needs the same permission as IFEQ. `setKeyUse` cannot
 * require that: it also applies below VALUE_CONDITIONS_LEVEL, where the reply is a syntax error.
 */
function compareAclError({ permissions, db }: CommandContext, key: string): ErrorReply | null {
  if (permissions === null) return null;
  const command = basicStringCommands.find(({ name }) => name === 'set')!;
  const denial = permissions.denial(command, ['set', key, '', 'ifeq', ''], db.index);
  return denial === null ? null : noPermission(permissions, command, denial);
}

/** Stores a value with an expiry; 0 for none. */
function setWithExpiry({ db }: CommandContext, key: string, value: string, at: number): void {
  db.set(key, value, 'set', at);
  if (at !== 0) db.notify(key, 'expire');
}

function setKeepingExpiry({ db, now }: CommandContext, key: string, value: string): void {
  db.lookupWrite(key, now);
  db.update(key, value, 'set');
}

function setnx(context: CommandContext, args: Args): Reply {
  if (context.db.has(args[1]!, context.now)) return 0;
  context.db.set(args[1]!, args[2]!);
  return 1;
}

function setexCommand(name: string, unit: TimeUnit): Run {
  return (context, args) => {
    setWithExpiry(context, args[1]!, args[3]!, futureDeadline(name, args[2]!, unit, context.now));
    return OK;
  };
}

function getset(context: CommandContext, args: Args): Reply {
  const old = stringReply(context, readStringValue(context, args[1]!));
  context.db.set(args[1]!, args[2]!);
  return old;
}

function getdel(context: CommandContext, args: Args): Reply {
  const old = stringReply(context, readStringValue(context, args[1]!));
  if (old === null) return null;
  context.db.delete(args[1]!);
  return old;
}

function delifeq(context: CommandContext, args: Args): Reply {
  if (!conditionHolds('ifeq', args[2]!, readStringValue(context, args[1]!))) return 0;
  context.db.delete(args[1]!);
  return 1;
}

function delex(context: CommandContext, args: Args): Reply {
  if (args.length !== 2 && args.length !== 4) throw wrongArity('delex');
  const value = context.db.lookupWrite(args[1]!, context.now);
  if (value === undefined) return 0;
  if (args.length === 4) {
    if (typeof value === 'object' && value.type !== 'string') throw NOT_A_STRING;
    const condition = args[2]!.toLowerCase();
    if (!isValueCondition(condition)) throw BAD_CONDITION;
    if (!conditionHolds(condition, args[3]!, chargeForRead(context, value))) return 0;
  }
  context.db.delete(args[1]!);
  return 1;
}

function digest(context: CommandContext, args: Args): Reply {
  const value = readStringValue(context, args[1]!);
  if (value === undefined) return null;
  if (typeof value === 'string') context.memory.noteAllocation(value.length);
  return stringDigest(value);
}

function getex(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  const options = parseOptions(GETEX_OPTIONS, args, 2);
  const value = stringReply(context, readStringValue(context, key));
  if (value === null) return null;
  const at = optionDeadline('getex', options, context.now);
  if (options.expiry === 'persist') context.db.persist(key);
  else if (at !== 0 && at <= context.now) context.db.delete(key);
  else if (at !== 0) context.db.setExpireAt(key, at);
  return value;
}

function mget(context: CommandContext, args: Args): Reply {
  context.db.table.prefetch(args);
  if (context.inScript || args.length > UNSHARED_READS_MAX) return mgetStrings(context, args);
  const { db, now } = context;
  const reply = new EncodedList();
  for (let i = 1; i < args.length; i++) {
    const slot = db.slotForRead(args[i]!, now);
    if (slot >= 0 && db.table.readText(slot, textSpan)) {
      admitItem(context, textSpan.end - textSpan.start, 'copied');
      reply.addCell(textSpan);
      continue;
    }
    const value = slot < 0 ? null : stringOrNull(context, db.table.valueAt(slot));
    if (value === null) reply.addNull();
    else reply.addCell(stringCell(context, value));
  }
  return reply;
}

function stringOrNull(context: CommandContext, value: Value | undefined): StringValue | null {
  return value !== undefined && isString(value) ? chargeForRead(context, value) : null;
}

function mgetStrings(context: CommandContext, args: Args): Reply {
  const values: (string | null)[] = [];
  // Each lookup makes a new string, so a million repeats of one key could fill the heap.
  const known = args.length > UNSHARED_READS_MAX ? new Map<string, string | null>() : null;
  for (let i = 1; i < args.length; i++) {
    const value = stringOrNull(context, context.db.lookup(args[i]!, context.now));
    if (value !== null) admitString(context, value);
    const text = value === null ? null : textOf(value);
    if (known?.has(args[i]!) === false) known.set(args[i]!, text);
    values.push(known?.get(args[i]!) ?? text);
  }
  return values;
}

function setPairs(context: CommandContext, args: Args): void {
  context.db.table.prefetch(args, 2);
  for (let i = 1; i < args.length; i += 2) context.db.set(args[i]!, args[i + 1]!);
}

function mset(context: CommandContext, args: Args): Reply {
  if (args.length % 2 === 0) throw wrongArity('mset');
  setPairs(context, args);
  return OK;
}

function msetnx(context: CommandContext, args: Args): Reply {
  if (args.length % 2 === 0) throw wrongArity('msetnx');
  for (let i = 1; i < args.length; i += 2) {
    if (context.db.has(args[i]!, context.now)) return 0;
  }
  setPairs(context, args);
  return 1;
}

function msetex(context: CommandContext, args: Args): Reply {
  const count = int64(args[1]!, BAD_NUMKEYS);
  if (count < 1 || count >= 2 ** 31) throw BAD_NUMKEYS;
  const end = 2 + 2 * Number(count);
  if (end > args.length) throw SYNTAX;
  const options = parseOptions(MSETEX_OPTIONS, args, end);
  const at = optionDeadline('msetex', options, context.now);
  for (let i = 2; i < end && options.condition !== ''; i += 2) {
    if (options.condition === (context.db.has(args[i]!, context.now) ? 'nx' : 'xx')) return 0;
  }
  for (let i = 2; i < end; i += 2) {
    if (options.expiry === 'keepttl') setKeepingExpiry(context, args[i]!, args[i + 1]!);
    else setWithExpiry(context, args[i]!, args[i + 1]!, at);
  }
  return 1;
}

/** The options of MSETEX follow the key-value pairs. */
const timesInMsetex: ClientTimes = (args) =>
  timesInOptions(2 + 2 * (Number.parseInt(args[1] ?? '', 10) || 0))(args);

function append(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  const text = args[2]!;
  const value = editString(context, key);
  if (value === undefined) {
    context.db.set(key, text, 'append');
    return text.length;
  }
  if (lengthOf(value) + text.length > STRING_BYTES_MAX) throw STRING_TOO_LONG;
  const raw = editRaw(context, value);
  raw.append(text);
  context.db.update(key, raw, 'append');
  return raw.length;
}

function strlen({ db, now }: CommandContext, args: Args): Reply {
  const slot = db.slotForRead(args[1]!, now);
  if (slot < 0) return 0;
  if (db.table.readText(slot, textSpan)) return textSpan.end - textSpan.start;
  const value = db.table.valueAt(slot)!;
  if (!isString(value)) throw WRONG_TYPE;
  return lengthOf(value);
}

function getrange(context: CommandContext, args: Args): Reply {
  let start = integer(args[2]!);
  let end = integer(args[3]!);
  const value = readStoredString(context, args[1]!);
  if (value === undefined || (start < 0 && end < 0 && start > end)) return '';
  const length = lengthOf(value);
  if (start < 0) start = Math.max(0, length + start);
  if (end < 0) end = Math.max(0, length + end);
  end = Math.min(end, length - 1);
  if (start > end) return '';
  if (value instanceof RawString) return rawRangeReply(context, value, start, end + 1);
  admitItem(context, end + 1 - start);
  if (Buffer.isBuffer(value)) return value.latin1Slice(start, end + 1);
  return sliceReply(context, textOf(value).slice(start, end + 1));
}

function setrange(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  const text = args[3]!;
  const offset = unsigned(args[2]!, OFFSET_OUT_OF_RANGE);
  const value = editString(context, key);
  if (text.length === 0) return value === undefined ? 0 : lengthOf(value);
  if (offset + text.length > STRING_BYTES_MAX) throw STRING_TOO_LONG;
  context.memory.checkAllocation(offset - lengthOf(value ?? ''));
  const raw = editRaw(context, value);
  raw.write(offset, text);
  context.db.update(key, raw, 'setrange');
  return raw.length;
}

/** With GET and IFEQ the old value is read. */
function setKeyUse(args: Args): KeyUse {
  const gets = args.some((arg, at) => at >= 3 && /^(?:get|ifeq)$/i.test(arg));
  return gets ? 'RW access update' : 'OW update';
}

/** A condition reveals the value, so it needs read permission. */
function delexKeyUse(args: Args): KeyUse {
  return args.length > 2 ? 'RW access delete' : 'RM delete';
}

/** KEEPTTL is propagated, so that replicas keep their TTL too. */
const setEffects: Effects = (change, propagate) => {
  const { args, context } = change;
  const keeps = args.slice(3).some((arg) => arg.toLowerCase() === 'keepttl');
  const isAbsolute = args.length === 5 && args[3]!.toLowerCase() === 'pxat';
  if (isAbsolute && context.db.has(args[1]!, context.now)) {
    propagate(args);
    return;
  }
  if (keeps) propagate(['SET', args[1]!, args[2]!, 'KEEPTTL']);
  else asValues(change, propagate);
};

const row = rowsOf('string');

const basicStringCommands: readonly Command[] = [
  row('get', 2, ['readonly', 'fast'], get, {
    keys: [key(1, 'RO access')],
    replySize: sizeOfStrings,
    docs: ['1.0.0', 'O(1)', 'Returns the string at a key.'],
  }),
  row('set', -3, ['write', 'denyoom'], set, {
    keys: [key(1, 'RW access update variable_flags', setKeyUse)],
    times: timesInOptions(3),
    effects: setEffects,
    condition: SET_CONDITION,
    docs: ['1.0.0', 'O(1)', 'Sets a string, optionally with an expiry or a condition.'],
  }),
  row('setnx', 3, ['write', 'denyoom', 'fast'], setnx, {
    keys: [key(1, 'OW insert')],
    condition: NEW_KEYS_CONDITION,
    docs: ['1.0.0', 'O(1)', 'Sets a string if the key does not exist.'],
  }),
  row('setex', 4, ['write', 'denyoom'], setexCommand('setex', 1000), {
    keys: [key(1, 'OW update')],
    effects: asValues,
    docs: ['2.0.0', 'O(1)', 'Sets a string that expires after some seconds.'],
  }),
  row('psetex', 4, ['write', 'denyoom'], setexCommand('psetex', 1), {
    keys: [key(1, 'OW update')],
    effects: asValues,
    docs: ['2.6.0', 'O(1)', 'Sets a string that expires after some milliseconds.'],
  }),
  row('getset', 3, ['write', 'denyoom', 'fast'], getset, {
    keys: [key(1, 'RW access update')],
    docs: ['1.0.0', 'O(1)', 'Sets a string and returns the previous one.'],
  }),
  row('getdel', 2, ['write', 'fast'], getdel, {
    keys: [key(1, 'RW access delete')],
    effects: asCommand('DEL', 1),
    docs: ['6.2.0', 'O(1)', 'Returns a string and deletes its key.'],
  }),
  row('delifeq', 3, ['write', 'fast'], delifeq, {
    keys: [key(1, 'RM delete')],
    level: IFEQ_LEVEL,
    condition: DELIFEQ_CONDITION,
    docs: ['9.0.0', 'O(1)', 'Deletes a key if its string is the expected one.'],
  }),
  row('delex', -2, ['write', 'fast'], delex, {
    keys: [key(1, 'RW delete variable_flags', delexKeyUse)],
    level: VALUE_CONDITIONS_LEVEL,
    condition: DELEX_CONDITION,
    docs: ['8.4.0', 'O(N) for N bytes', 'Deletes a key if its value or digest meets a condition.'],
  }),
  row('digest', 2, ['readonly', 'fast'], digest, {
    keys: [key(1, 'RO access')],
    level: VALUE_CONDITIONS_LEVEL,
    docs: ['8.4.0', 'O(N) for N bytes', 'Returns the XXH3 hash of a string, for IFDEQ and IFDNE.'],
  }),
  row('getex', -2, ['write', 'fast'], getex, {
    keys: [key(1, 'RW access update')],
    times: timesInOptions(2),
    effects: asExpiry,
    docs: ['6.2.0', 'O(1)', 'Returns a string and sets or removes its expiry.'],
  }),
  row('mget', -2, ['readonly', 'fast'], mget, {
    keys: [keysFrom(1, 'RO access')],
    replySize: sizeOfStrings,
    tips: ['request_policy:multi_shard'],
    docs: ['1.0.0', 'O(N) for N keys', 'Returns several strings.'],
  }),
  row('mset', -3, ['write', 'denyoom'], mset, {
    keys: [keysFrom(1, 'OW update', { step: 2 })],
    tips: ['request_policy:multi_shard', 'response_policy:all_succeeded'],
    docs: ['1.0.1', 'O(N) for N keys', 'Sets several strings.'],
  }),
  row('msetnx', -3, ['write', 'denyoom'], msetnx, {
    keys: [keysFrom(1, 'OW insert', { step: 2 })],
    condition: NEW_KEYS_CONDITION,
    docs: ['1.0.1', 'O(N) for N keys', 'Sets several strings if none of the keys exists.'],
  }),
  row('msetex', -4, ['write', 'denyoom'], msetex, {
    keys: [countedKeys(1, 'OW update', 2)],
    times: timesInMsetex,
    level: MSETEX_LEVEL,
    tips: ['request_policy:multi_shard', 'response_policy:all_succeeded'],
    condition: MSETEX_CONDITION,
    docs: ['8.4.0', 'O(N) for N keys', 'Sets several strings that expire together.'],
  }),
  row('append', 3, ['write', 'denyoom', 'fast'], append, {
    keys: [key(1, 'RW insert')],
    docs: ['2.0.0', 'O(1)', 'Appends to a string.'],
  }),
  row('strlen', 2, ['readonly', 'fast'], strlen, {
    keys: [key(1, 'RO')],
    docs: ['2.2.0', 'O(1)', 'Returns the length of a string in bytes.'],
  }),
  row('getrange', 4, ['readonly'], getrange, {
    keys: [key(1, 'RO access')],
    docs: ['2.4.0', 'O(N) for N bytes', 'Returns a part of a string.'],
  }),
  row('substr', 4, ['readonly'], getrange, {
    keys: [key(1, 'RO access')],
    docs: ['1.0.0', 'O(N) for N bytes', 'Returns a part of a string; the old name of GETRANGE.'],
  }),
  row('setrange', 4, ['write', 'denyoom'], setrange, {
    keys: [key(1, 'RW update')],
    docs: ['2.2.0', 'O(N) for N bytes', 'Overwrites a part of a string.'],
  }),
];

export const stringCommands: readonly Command[] = [
  ...basicStringCommands,
  ...counterCommands,
  lcsCommand,
  throttleCommand,
];
