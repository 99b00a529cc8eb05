// The steps of a slot migration in the log of its target. slots.ts describes the protocol.
// Requests come from another shard and may be late or repeated, so a wrong step gets an error.

import { assert } from '../../../base/assert.js';
import { SHARD_RECOVERY_LEVEL, STEP_GUARDS_LEVEL } from '../../../base/feature-levels.js';
import { keySlot, parseSlots } from '../../../base/protocol/key-slot.js';
import { dropIdempotencyBelowLevel } from '../../commands/streams/idempotency.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { ArrivingValue } from '../../storage/rdb/migrated-value.js';
import { VALUE_CONTINUES } from './slot-arguments.js';
import { GONE, type IncomingMigration, refusal, type SlotState } from './slot-state.js';

const OUTCOME_UNKNOWN =
  'only the other group knows whether the slots belong here by now: start it, or claim them if ' +
  'it has ended for good (GROUPS CLAIM)';
export const UNCLAIMED = refusal('the target was restored and has not claimed its slots yet');
export const AWAITS_DECISION = new ErrorReply(
  'BUSY the previous migration still awaits its decision',
);

export function beginArrival(
  state: SlotState,
  number: number,
  shard: string,
  text: string,
  level: number,
): Reply {
  const slots = parseSlots(text) ?? [];
  if (level >= SHARD_RECOVERY_LEVEL && state.self === '') return UNCLAIMED;
  // A delayed request can arrive after its attempt has ended.
  if (number <= (state.seen.get(shard) ?? 0)) return GONE;
  if (state.arriving !== null && state.arriving.group !== shard) {
    return new ErrorReply('BUSY the group takes over slots of another one');
  }
  if (level >= STEP_GUARDS_LEVEL && awaitsDecision(state, slots)) return AWAITS_DECISION;
  if (state.arriving !== null) dropArrival(state, state.arriving.number, shard);
  const own = slots.find((slot) => state.owns(slot));
  if (own !== undefined) return refusal(`the group owns slot ${own} already`);
  if (slots.some((slot) => state.old.has(slot))) {
    return new ErrorReply('BUSY old keys of these slots are still being deleted');
  }
  assert(state.arriving === null, 'a shard receives one migration at a time');
  state.seen.set(shard, number);
  state.arriving = {
    number,
    group: shard,
    slots: new Set(slots),
    next: 0,
    begun: null,
    complete: false,
  };
  return OK;
}

/**
 * Whether a complete arrival may hold the only copy of its keys. It does not if the source offers
 * the same slots again, because the source then still owns them.
 */
export function awaitsDecision(state: SlotState, offered: readonly number[]): boolean {
  const { arriving } = state;
  if (arriving?.complete !== true) return false;
  return offered.filter((slot) => arriving.slots.has(slot)).length < arriving.slots.size;
}

function findArrival(state: SlotState, number: number, shard: string): IncomingMigration | null {
  const { arriving } = state;
  return arriving?.number === number && arriving.group === shard ? arriving : null;
}

/**
 * `keys` repeats database, name, expiry and value. An empty value deletes the key. A value with
 * the expiry VALUE_CONTINUES continues in the next piece.
 */
export function storePiece(
  state: SlotState,
  number: number,
  shard: string,
  next: number,
  keys: readonly string[],
  level: number,
): Reply {
  const arriving = findArrival(state, number, shard);
  if (arriving === null || arriving.complete) return GONE;
  // A retransmission of the last piece.
  if (next === arriving.next - 1) return OK;
  if (next !== arriving.next) return GONE;
  let { begun } = arriving;
  for (let i = 0; i < keys.length; i += 4) {
    const [db, key, expireAt, value] = keys.slice(i, i + 4) as [string, string, string, string];
    if (!arriving.slots.has(keySlot(key))) return refusal('a key is of another slot');
    const database = state.keyspace.database(Number(db));
    if (expireAt === VALUE_CONTINUES) {
      begun ??= new ArrivingValue(state.keyspace.limits);
      begun.add(value);
    } else if (value === '' && begun === null) {
      database.delete(key, 'left');
    } else {
      const arrived = (begun ?? new ArrivingValue(state.keyspace.limits)).end(value);
      if (arrived === null) return refusal('a value is damaged');
      dropIdempotencyBelowLevel(arrived, level);
      database.set(key, arrived, 'arrived', Number(expireAt));
      begun = null;
    }
  }
  state.arriving = { ...arriving, next: next + 1, begun };
  return OK;
}

/** `next`: the number of pieces. */
export function completeArrival(
  state: SlotState,
  number: number,
  shard: string,
  next: number,
): Reply {
  const arriving = findArrival(state, number, shard);
  if (arriving?.next !== next) return GONE;
  state.arriving = { ...arriving, complete: true };
  return OK;
}

/** Records the source's decision and starts serving the slots. */
export function takeSlots(
  state: SlotState,
  number: number,
  shard: string,
  epoch: number,
  text: string,
  level: number,
): Reply {
  const map = state.map!;
  const arriving = findArrival(state, number, shard);
  if (arriving === null) {
    const isKnown = (parseSlots(text) ?? []).every((slot) => map.epochOf(slot) >= epoch);
    return isKnown ? OK : GONE;
  }
  if (!arriving.complete) return GONE;
  assert(state.seen.get(shard) === number, 'a target takes only the latest attempt of its source');
  // The source knows inherited slots under this shard's former id, so they need a claim.
  const owner = arriving.inherited ? '' : state.self;
  const superseded: number[] = [];
  for (const slot of arriving.slots) {
    if (level >= SHARD_RECOVERY_LEVEL && map.epochOf(slot) > epoch) superseded.push(slot);
    else map.set(slot, owner, epoch);
  }
  if (superseded.length > 0) state.old = new Set([...state.old, ...superseded]);
  state.arriving = null;
  return OK;
}

/** Discards an incoming migration. Its keys are deleted in the background. */
export function dropArrival(state: SlotState, number: number, shard: string): Reply {
  const arriving = findArrival(state, number, shard);
  if (arriving === null) return GONE;
  state.old = new Set([...state.old, ...arriving.slots]);
  state.arriving = null;
  return OK;
}

/** Cancels an incoming migration for an operator, unless the source may have committed it. */
export function abandonArrival(state: SlotState, number: number, shard: string): Reply {
  if (findArrival(state, number, shard)?.complete === true) return refusal(OUTCOME_UNKNOWN);
  return dropArrival(state, number, shard);
}
