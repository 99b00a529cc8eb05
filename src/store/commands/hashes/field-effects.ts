// Propagates hashes with expiring fields to Redis replicas. Redis and Valkey use different DUMP
// formats for them, so replicas get commands that both support.

import { HashValue } from '../../keyspace/hash.js';
import type { CommandContext, Effects, Propagate } from '../spec.js';

/** Propagates the current state of the FIELDS list. `step` is 2 if the list includes values. */
export function asFields(step: 1 | 2): Effects {
  return ({ context, args }, propagate) => {
    const at = args.findIndex((word, place) => place > 1 && word.toUpperCase() === 'FIELDS');
    const all = args.slice(at + 2, at + 2 + step * Number(args[at + 1]));
    propagateFields(
      context,
      args[1]!,
      all.filter((_, place) => place % step === 0),
      step === 2,
      propagate,
    );
  };
}

/** Propagates the current state of the field args[2]. */
export const asField: Effects = ({ context, args }, propagate) => {
  propagateFields(context, args[1]!, [args[2]!], true, propagate);
};

function propagateFields(
  { db, now }: CommandContext,
  key: string,
  fields: readonly string[],
  areSet: boolean,
  propagate: Propagate,
): void {
  const value = db.peek(key, now);
  const hash = value instanceof HashValue ? value : null;
  const gone = fields.filter((field) => hash === null || !hash.has(field));
  if (gone.length > 0) propagate(['HDEL', key, ...gone]);
  for (const field of fields) {
    if (gone.includes(field)) continue;
    if (areSet) propagate(['HSET', key, field, hash!.get(field)!]);
    const at = hash!.expireAt(field);
    if (at > 0) propagate(['HPEXPIREAT', key, String(at), 'FIELDS', '1', field]);
    else if (!areSet) propagate(['HPERSIST', key, 'FIELDS', '1', field]);
  }
}

/** Propagates a whole hash. The caller must have propagated a DEL of the key. */
export function propagateHash(key: string, hash: HashValue, propagate: Propagate): void {
  for (const [field, value, expireAt] of hash.withExpiries()) {
    propagate(['HSET', key, field, value]);
    if (expireAt > 0) propagate(['HPEXPIREAT', key, String(expireAt), 'FIELDS', '1', field]);
  }
}
