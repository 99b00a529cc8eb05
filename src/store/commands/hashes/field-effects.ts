// What followers are told of hashes with fields that expire. Redis and Valkey dump them in
// different ways, so they get commands that both have.

import { HashValue } from '../../keyspace/hash.js';
import type { CommandContext, Effects, Tell } from '../spec.js';

/** The fields behind FIELDS as they are now. `step`: 2 if their values are among the arguments. */
export function asFields(step: 1 | 2): Effects {
  return ({ context, args }, tell) => {
    const at = args.findIndex((word, place) => place > 1 && word.toUpperCase() === 'FIELDS');
    const all = args.slice(at + 2, at + 2 + step * Number(args[at + 1]));
    tellFields(
      context,
      args[1]!,
      all.filter((_, place) => place % step === 0),
      step === 2,
      tell,
    );
  };
}

/** The field that a command has calculated. */
export const asField: Effects = ({ context, args }, tell) => {
  tellFields(context, args[1]!, [args[2]!], true, tell);
};

function tellFields(
  { db, now }: CommandContext,
  key: string,
  fields: readonly string[],
  areSet: boolean,
  tell: Tell,
): void {
  const value = db.peek(key, now);
  const hash = value instanceof HashValue ? value : null;
  const gone = fields.filter((field) => hash === null || !hash.has(field));
  if (gone.length > 0) tell(['HDEL', key, ...gone]);
  for (const field of fields) {
    if (gone.includes(field)) continue;
    if (areSet) tell(['HSET', key, field, hash!.get(field)!]);
    const at = hash!.expireAt(field);
    if (at > 0) tell(['HPEXPIREAT', key, String(at), 'FIELDS', '1', field]);
    else if (!areSet) tell(['HPERSIST', key, 'FIELDS', '1', field]);
  }
}

/** A whole hash, whose key does not exist any more. */
export function tellHash(key: string, hash: HashValue, tell: Tell): void {
  const items = hash.toArray();
  for (let at = 0; at < items.length; at += 2) {
    const field = items[at]!;
    const value = items[at + 1]!;
    tell(['HSET', key, field, value]);
    const expireAt = hash.expireAt(field);
    if (expireAt > 0) tell(['HPEXPIREAT', key, String(expireAt), 'FIELDS', '1', field]);
  }
}
