// What servers that follow this one are told of a change: not what a client has asked for, but what
// came of it. Rows name these functions where the request itself would depend on time or chance.

import type { Database } from '../keyspace/database.js';
import { HashValue } from '../keyspace/hash.js';
import type { Value } from '../keyspace/value.js';
import { ErrorReply, ItemsReply, type Reply } from '../resp/reply.js';
import { dumpValue } from '../storage/rdb/dump.js';
import { versionNumber } from './catalogue.js';
import { tellHash } from './hashes/field-effects.js';
import type { ChangedKey, Command, Effects, Tell } from './spec.js';
import { textOf } from './typed-lookup.js';

/** Followers have at least this version of Redis, or a Valkey that descends from it. */
const OLDEST = versionNumber('7.0.0');

/** The request as it was. */
export const asRequest: Effects = ({ args }, tell) => tell(args);

/** The new value of each key. */
export const asValues: Effects = ({ keys, context }, tell) => tellValues(keys, context.now, tell);

export function tellValues(keys: readonly ChangedKey[], now: number, tell: Tell): void {
  eachOnce(keys, (db, key) => {
    const value = db.peek(key, now);
    if (!(value instanceof HashValue) || value.volatileSize === 0) {
      tell(commandFor(db, key, value), db);
      return;
    }
    tell(['DEL', key], db);
    tellHash(key, value, (args) => tell(args, db));
    const at = db.expireAt(key);
    if (at > 0) tell(['PEXPIREAT', key, String(at)], db);
  });
}

/** The new expiry of each key. */
export const asExpiry: Effects = ({ keys, context }, tell) => {
  eachOnce(keys, (db, key) => {
    const at = db.expireAt(key);
    if (!db.has(key, context.now)) tell(['DEL', key], db);
    else tell(at === 0 ? ['PERSIST', key] : ['PEXPIREAT', key, String(at)], db);
  });
};

/** The first `kept` arguments and what the reply says, which was chosen at random or calculated. */
export function withReply(command: string, kept: number): Effects {
  return ({ args, reply }, tell) => tell([command, ...args.slice(1, 1 + kept), ...textsIn(reply)]);
}

/** The pop that a command for one of several keys has done; its reply begins with the key. */
export function asPop(command: string): Effects {
  return ({ reply }, tell) => tell([command, (reply as readonly string[])[0]!]);
}

/**
 * The pops of LMPOP and similar commands from the key that they have chosen. `at`: the place of the
 * number of keys; the name of an end follows them.
 */
export function asPopFrom(at: number, byEnd: Readonly<Record<string, string>>): Effects {
  return ({ args, reply }, tell) => {
    const [key, popped] = reply as readonly [string, readonly Reply[]];
    const end = args[at + Number(args[at]) + 1]!.toLowerCase();
    tell([byEnd[end]!, key, String(popped.length)]);
  };
}

export const LIST_POPS = { left: 'LPOP', right: 'RPOP' } as const;
export const SCORE_POPS = { min: 'ZPOPMIN', max: 'ZPOPMAX' } as const;

/** Another command with the arguments from `begin` to `end`: one that never waits. */
export function asOther(command: string, begin: number, end?: number): Effects {
  return ({ args }, tell) => tell([command, ...args.slice(begin, end)]);
}

/** What is told of a change by a command whose row does not say it. */
export function usualEffects({ since }: Command): Effects {
  return versionNumber(since) <= OLDEST ? asRequest : asValues;
}

function eachOnce(keys: readonly ChangedKey[], visit: (db: Database, key: string) => void): void {
  const seen = new Set<string>();
  for (const { db, key } of keys) {
    const name = `${db.index} ${key}`;
    if (!seen.has(name)) visit(db, key);
    seen.add(name);
  }
}

function commandFor(db: Database, key: string, value: Value | undefined): readonly string[] {
  if (value === undefined) return ['DEL', key];
  const at = String(db.expireAt(key));
  if (typeof value !== 'object' || value.type === 'string') {
    return ['SET', key, textOf(value), ...(at === '0' ? [] : ['PXAT', at])];
  }
  const dump = dumpValue(value);
  if (dump === null) throw new ErrorReply('ERR the value is too long for a command');
  return ['RESTORE', key, at, dump, 'REPLACE', 'ABSTTL'];
}

/** The texts of a reply: one, or those of a list. */
function textsIn(reply: Reply): readonly string[] {
  if (typeof reply === 'string') return [reply];
  const items = reply instanceof ItemsReply ? reply.items : (reply as readonly Reply[]);
  return items.map(String);
}
