// Fields of hashes that expire: HEXPIRE, HTTL and the like, HSETEX, HGETEX and HGETDEL. Replies,
// errors and events are those of Redis 8; HSETEX also takes NX and XX as in Valkey 9.

import { FIELD_EXPIRY_LEVEL } from '../../../base/feature-levels.js';
import { HashValue } from '../../keyspace/hash.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { int64 } from '../arguments.js';
import { type ClientTimes, timeAt } from '../client-times.js';
import { updateOrDelete } from '../collection-arguments.js';
import { deadline, EXPIRY_OPTIONS, type TimeUnit } from '../deadlines.js';
import { readEach } from '../element-replies.js';
import { invalidExpire } from '../errors.js';
import { key } from '../key-specifications.js';
import {
  type Condition,
  conditionsHold,
  expiryTimestamp,
  isCondition,
  type ReportedTime,
  remainingMs,
} from '../keys/expiry.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editHash, forFieldLookups, readStoredHash } from '../typed-lookup.js';
import { countsWorkingMemory } from '../working-memory.js';
import { fieldsAmongOptions, parseFieldsClause, timesAmongOptions } from './field-arguments.js';
import { asFields } from './field-effects.js';

const NEGATIVE_TIME = new ErrorReply('ERR invalid expire time, must be >= 0');
const NO_NUMFIELDS = new ErrorReply('ERR Parameter `numFields` should be greater than 0');
const BAD_COUNT = new ErrorReply('ERR invalid number of fields');
const MANY_CONDITIONS = new ErrorReply('ERR Multiple condition flags specified');
const FNX_AND_FXX = new ErrorReply('ERR Only one of FXX or FNX arguments can be specified');

/** The latest field expiry that Redis's RDB format can store. */
const EXPIRY_MS_MAX = 2 ** 46 - 1;

/** Parses a field expiry argument as Unix time in ms. */
function fieldDeadline(name: string, text: string, unit: TimeUnit, base: number): number {
  if (int64(text) < 0) throw NEGATIVE_TIME;
  const at = deadline(name, text, unit, base);
  if (at > EXPIRY_MS_MAX) throw invalidExpire(name);
  return at;
}

function expireCommand(name: string, unit: TimeUnit, relative: boolean) {
  return (context: CommandContext, args: Args): Reply => {
    const { db, now } = context;
    const hash = editHash(context, args[1]!);
    const conditions = new Set<Condition>();
    const at = fieldDeadline(name, args[2]!, unit, relative ? now : 0);
    const option = (word: string): number => {
      const condition = word.toLowerCase();
      if (!isCondition(condition)) return -1;
      conditions.add(condition);
      return 0;
    };
    const fields = fieldsAmongOptions(args, 3, { step: 1, badCount: NO_NUMFIELDS, option });
    if (conditions.size > 1) throw MANY_CONDITIONS;
    if (hash === undefined) return fields.map(() => -2);
    const replies = fields.map((field) => {
      const current = hash.expireAt(field);
      if (current < 0) return -2;
      if (!conditionsHold(conditions, at, current)) return 0;
      setExpiry(hash, field, at, now);
      return at <= now ? 2 : 1;
    });
    if (replies.includes(1)) db.update(args[1]!, hash, 'hexpire');
    else if (replies.includes(2)) updateOrDelete(context, args[1]!, hash, 'hdel');
    return replies;
  };
}

/** Deletes the field if the expiry is in the past. */
function setExpiry(hash: HashValue, field: string, at: number, now: number): void {
  if (at <= now) hash.delete(field);
  else hash.setExpireAt(field, at);
}

/** Replies with a number for each field: -2 if it does not exist, -1 if it does not expire. */
function ttlCommand(unit: TimeUnit, reportedTime: ReportedTime) {
  return (context: CommandContext, args: Args): Reply => {
    const stored = readStoredHash(context, args[1]!);
    const hash = stored && forFieldLookups(context, args[1]!, stored);
    return parseFieldsClause(args).map((field) => {
      const at = hash?.expireAt(field) ?? -1;
      if (at <= 0) return at - 1;
      if (at <= context.now) return -2;
      return Math.ceil(Math.max(0, reportedTime(at, context)) / unit);
    });
  };
}

function hpersist(context: CommandContext, args: Args): Reply {
  const hash = editHash(context, args[1]!);
  const replies = parseFieldsClause(args).map((field) => {
    const at = hash?.expireAt(field) ?? -1;
    if (at > 0) hash!.setExpireAt(field, 0);
    return at > 0 ? 1 : at - 1;
  });
  if (replies.includes(1)) context.db.update(args[1]!, hash!, 'hpersist');
  return replies;
}

interface FieldOptions {
  /** The expiry option that was given: EX, PX, EXAT, PXAT, KEEPTTL, PERSIST, or '' for none. */
  expiry: string;
  at: number;
  condition: string;
  keyCondition: string;
  /** In HSETEX, each field is followed by its value. */
  fields: readonly string[];
}

function parseOptions(name: 'hsetex' | 'hgetex', args: Args, now: number): FieldOptions {
  const isSet = name === 'hsetex';
  const untimedOption = isSet ? 'KEEPTTL' : 'PERSIST';
  const options: FieldOptions = { expiry: '', at: 0, condition: '', keyCondition: '', fields: [] };
  const option = (word: string, at: number): number => {
    const time = EXPIRY_OPTIONS.get(word.toLowerCase());
    if (time !== undefined || word === untimedOption) {
      if (options.expiry !== '') {
        throw new ErrorReply(
          `ERR Only one of EX, PX, EXAT, PXAT or ${untimedOption} arguments can be specified`,
        );
      }
      options.expiry = word;
      if (time === undefined) return 0;
      const text = args[at + 1];
      if (text === undefined) throw new ErrorReply('ERR missing expire time');
      options.at = fieldDeadline(name, text, time.unit, time.relative ? now : 0);
      return 1;
    }
    if (!isSet) return -1;
    if (word === 'FNX' || word === 'FXX') {
      if (options.condition !== '') throw FNX_AND_FXX;
      options.condition = word;
      return 0;
    }
    if (word !== 'NX' && word !== 'XX') return -1;
    options.keyCondition = word;
    return 0;
  };
  const step = isSet ? 2 : 1;
  options.fields = fieldsAmongOptions(args, 2, { step, badCount: BAD_COUNT, option });
  return options;
}

/** Evaluates an NX, XX, FNX or FXX condition. */
function allows(condition: string, exists: boolean): boolean {
  return condition === '' || condition.endsWith('XX') === exists;
}

function hsetex(context: CommandContext, args: Args): Reply {
  const { db, keyspace, now } = context;
  const options = parseOptions('hsetex', args, now);
  const pairs = options.fields;
  const found = editHash(context, args[1]!);
  if (!allows(options.keyCondition, found !== undefined)) return 0;
  for (let i = 0; i < pairs.length; i += 2) {
    if (!allows(options.condition, found?.has(pairs[i]!) === true)) return 0;
  }
  const hash = found ?? new HashValue(keyspace.limits);
  const expires = options.expiry !== '' && options.expiry !== 'KEEPTTL';
  for (let i = 0; i < pairs.length; i += 2) {
    hash.set(pairs[i]!, pairs[i + 1]!);
    if (options.expiry !== 'KEEPTTL') hash.setExpireAt(pairs[i]!, options.at);
  }
  db.update(args[1]!, hash, 'hset');
  if (!expires) return 1;
  if (options.at > now) {
    db.notify(args[1]!, 'hexpire');
    return 1;
  }
  for (let i = 0; i < pairs.length; i += 2) hash.delete(pairs[i]!);
  updateOrDelete(context, args[1]!, hash, 'hdel');
  return 1;
}

/** A repeated field gives the same result again, unless the command deletes it. */
function readAndChangeFields(
  context: CommandContext,
  hash: HashValue,
  fields: readonly string[],
  readAndChange: (field: string) => string | null,
  deletes: boolean,
): (string | null)[] {
  // The earlier levels refuse nothing here, and count the work of a single pass.
  if (!countsWorkingMemory(context)) {
    return deletes ? fields.map(readAndChange) : readEach(context, hash, fields, readAndChange);
  }
  const values = readEach(context, hash, fields, (field) => hash.get(field) ?? null);
  return fields.map((field, i) => (readAndChange(field) === null ? null : values[i]!));
}

function hgetex(context: CommandContext, args: Args): Reply {
  const { db, now } = context;
  const hash = editHash(context, args[1]!);
  const options = parseOptions('hgetex', args, now);
  const { fields } = options;
  if (hash === undefined) return fields.map(() => null);
  let changed = false;
  const readAndChange = (field: string): string | null => {
    const value = hash.get(field) ?? null;
    if (value === null || options.expiry === '') return value;
    if (options.expiry === 'PERSIST') {
      changed ||= hash.expireAt(field) > 0;
      hash.setExpireAt(field, 0);
    } else {
      changed = true;
      setExpiry(hash, field, options.at, now);
    }
    return value;
  };
  const deletes = EXPIRY_OPTIONS.has(options.expiry.toLowerCase()) && options.at <= now;
  const values = readAndChangeFields(context, hash, fields, readAndChange, deletes);
  if (!changed) return values;
  if (options.expiry === 'PERSIST') db.update(args[1]!, hash, 'hpersist');
  else if (options.at > now) db.update(args[1]!, hash, 'hexpire');
  else updateOrDelete(context, args[1]!, hash, 'hdel');
  return values;
}

function hgetdel(context: CommandContext, args: Args): Reply {
  const hash = editHash(context, args[1]!);
  const fields = parseFieldsClause(args);
  if (hash === undefined) return fields.map(() => null);
  const values = fields.map((field) => {
    const value = hash.get(field) ?? null;
    if (value !== null) hash.delete(field);
    return value;
  });
  if (values.some((value) => value !== null)) updateOrDelete(context, args[1]!, hash, 'hdel');
  return values;
}

const row = rowsOf('hash');

function expireRow(
  name: string,
  unit: TimeUnit,
  times: ClientTimes | null,
  summary: string,
): Command {
  return row(name, -6, ['write', 'fast'], expireCommand(name, unit, times === null), {
    keys: [key(1, 'RW update')],
    level: FIELD_EXPIRY_LEVEL,
    times,
    effects: asFields(1),
    docs: ['7.4.0', 'O(N) for N fields', summary],
  });
}

function ttlRow(name: string, unit: TimeUnit, time: ReportedTime, summary: string): Command {
  return row(name, -5, ['readonly', 'fast'], ttlCommand(unit, time), {
    keys: [key(1, 'RO access')],
    level: FIELD_EXPIRY_LEVEL,
    tips: time === remainingMs ? ['nondeterministic_output'] : [],
    docs: ['7.4.0', 'O(N) for N fields', summary],
  });
}

export const fieldExpiryCommands: readonly Command[] = [
  expireRow('hexpire', 1000, null, 'Makes fields expire after some seconds.'),
  expireRow('hpexpire', 1, null, 'Makes fields expire after some milliseconds.'),
  expireRow('hexpireat', 1000, timeAt(2, 1000), 'Makes fields expire at a Unix time in seconds.'),
  expireRow('hpexpireat', 1, timeAt(2, 1), 'Makes fields expire at a Unix time in milliseconds.'),
  ttlRow('httl', 1000, remainingMs, 'Returns the seconds until fields expire.'),
  ttlRow('hpttl', 1, remainingMs, 'Returns the milliseconds until fields expire.'),
  ttlRow('hexpiretime', 1000, expiryTimestamp, 'Returns when fields expire, in seconds.'),
  ttlRow('hpexpiretime', 1, expiryTimestamp, 'Returns when fields expire, in milliseconds.'),
  row('hpersist', -5, ['write', 'fast'], hpersist, {
    keys: [key(1, 'RW update')],
    level: FIELD_EXPIRY_LEVEL,
    effects: asFields(1),
    docs: ['7.4.0', 'O(N) for N fields', 'Removes the expiry of fields.'],
  }),
  row('hsetex', -6, ['write', 'denyoom', 'fast'], hsetex, {
    keys: [key(1, 'RW update')],
    level: FIELD_EXPIRY_LEVEL,
    times: timesAmongOptions(2, 2),
    effects: asFields(2),
    docs: ['8.0.0', 'O(N) for N fields', 'Sets fields that expire, optionally with a condition.'],
  }),
  row('hgetex', -5, ['write', 'fast'], hgetex, {
    keys: [key(1, 'RW access update')],
    level: FIELD_EXPIRY_LEVEL,
    times: timesAmongOptions(2, 1),
    effects: asFields(1),
    docs: ['8.0.0', 'O(N) for N fields', 'Returns fields and sets or removes their expiry.'],
  }),
  row('hgetdel', -5, ['write', 'fast'], hgetdel, {
    keys: [key(1, 'RW access delete')],
    level: FIELD_EXPIRY_LEVEL,
    effects: asFields(1),
    docs: ['8.0.0', 'O(N) for N fields', 'Returns fields and deletes them.'],
  }),
];
