// The state of the machine besides the keys, in named parts. A snapshot carries all of them, and
// the digest of the state covers them.
//
// A part that is new has a feature level. Below it the part is empty, and neither a snapshot nor
// the digest mentions it, so that members of the version before can be in the same cluster.

import { BASE_LEVEL } from '../../base/feature-levels.js';
/** A part of the state. Its dump is equal on members that have applied the same entries. */
export interface Part {
  readonly name: string;
  /** The feature level from which on it exists; 1 by default. */
  readonly since?: number;
  /** A JSON value. `index`: of the last entry applied. */
  dump(index: number): unknown;
  /** Replaces the part by one that `dump` gave; undefined: by an empty one. */
  load(dump: unknown): void;
}

/** Programs refuse a snapshot with a field that begins so and that they do not know. */
const FIRST = 'helios-part-';
/** These they pass over: the feature level, which they read next, says why they cannot load it. */
const LATER = 'helios-level-';

/** The field of a snapshot that has the part. */
export function fieldOf({ name, since = BASE_LEVEL }: Part): string {
  return since === BASE_LEVEL ? FIRST + name : `${LATER}${since}-${name}`;
}

export function isPartField(field: string): boolean {
  return field.startsWith(FIRST) || field.startsWith(LATER);
}

/** Whether a program that does not know the field must refuse the snapshot. */
export function mustBeKnown(field: string): boolean {
  return field.startsWith(FIRST);
}
