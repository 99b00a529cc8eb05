// The state of the machine besides the keys, in named parts. A snapshot carries all of them, and
// the digest of the state covers them.
//
// A new part has a feature level. Below that level, snapshots and digests omit the part, so that
// members of the previous version can stay in the cluster.

import { BASE_LEVEL } from '../../base/feature-levels.js';
/** A part of the state. Its dump is equal on members that have applied the same entries. */
export interface StatePart {
  readonly name: string;
  /** The feature level that introduced the part; 1 by default. */
  readonly since?: number;
  /** Returns a JSON value. `index` is the last applied index. */
  dump(index: number): unknown;
  /** Restores a result of `dump`. Undefined resets the part. */
  load(dump: unknown): void;
}

/** A node rejects a snapshot that has an unknown field with this prefix. */
const BASE_PREFIX = 'helios-part-';
/** Unknown fields with this prefix are skipped: the feature level check gives a clearer error. */
const LEVEL_PREFIX = 'helios-level-';

/** The name of the snapshot field that stores the part. */
export function fieldOf({ name, since = BASE_LEVEL }: StatePart): string {
  return since === BASE_LEVEL ? BASE_PREFIX + name : `${LEVEL_PREFIX}${since}-${name}`;
}

export function isPartField(field: string): boolean {
  return field.startsWith(BASE_PREFIX) || field.startsWith(LEVEL_PREFIX);
}

/** Whether a program that does not know the field must refuse the snapshot. */
export function mustBeKnown(field: string): boolean {
  return field.startsWith(BASE_PREFIX);
}
