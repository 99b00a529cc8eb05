// What a group records of slots that leave or arrive (slots.ts), and how a snapshot has it.

import { formatSlots, parseSlots } from '../../../base/key-slot.js';
import type { ArrivingValue } from '../../storage/rdb/migrated-value.js';
import type { CommonProgress } from './common-state.js';
import type { ShardSecretsDump } from './shard-secrets.js';
import type { Owned, ShardLocation } from './slot-map.js';

interface Move {
  /** Counts the moves of the source. */
  readonly number: number;
  /** The other group. */
  readonly group: string;
  readonly slots: ReadonlySet<number>;
}

export interface Leaving extends Move {
  readonly frozen: boolean;
}

export interface Arriving extends Move {
  /** Number of the next piece. */
  readonly next: number;
  /** A value that is too long for one piece, until its last part is here. */
  readonly begun: ArrivingValue | null;
  /** It has everything, and waits for the decision of the source. */
  readonly complete: boolean;
}

/** A decision that the target may not know yet. */
export interface Handover extends Move {
  readonly epoch: number;
}

export interface SlotsDump {
  readonly self: string;
  readonly former?: string;
  readonly secret: string;
  readonly groups: readonly ShardLocation[];
  readonly owned: readonly Owned[];
  readonly moves: number;
  readonly leaving: Stored<Leaving> | null;
  readonly arriving: (Omit<Stored<Arriving>, 'begun'> & { readonly begun: string }) | null;
  readonly given: readonly Stored<Handover>[];
  readonly seen: readonly (readonly [group: string, move: number])[];
  readonly old: string;
  readonly common: number;
  readonly commonProgress?: CommonProgress;
  readonly secrets?: ShardSecretsDump;
}

/** With the slots as a text. */
type Stored<T extends Move> = Omit<T, 'slots'> & { readonly slots: string };

export function stored<T extends Move>(move: T): Stored<T> {
  return { ...move, slots: formatSlots(move.slots) };
}

export function loaded<T extends Move>(move: Stored<T>): T {
  return { ...move, slots: new Set(parseSlots(move.slots)) } as unknown as T;
}
