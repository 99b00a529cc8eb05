// The steps of a slot migration in the log of its source. slots.ts describes the protocol, and
// server/sharding/slot-migration.ts drives it.

import { assert } from '../../../base/assert.js';
import { SHARD_RECOVERY_LEVEL } from '../../../base/feature-levels.js';
import { parseSlots } from '../../../base/protocol/key-slot.js';
import { OK, type Reply } from '../../resp/reply.js';
import { GONE, HISTORY_MAX, refusal, type SlotState } from './slot-state.js';

/** Returns the number of the migration attempt. */
export function startMigration(state: SlotState, shard: string, text: string): Reply {
  const map = state.map!;
  const slots = parseSlots(text) ?? [];
  if (state.leaving !== null)
    return refusal('this group is moving slots already: see GROUPS MOVES');
  if (state.keyspace.databases.some(({ exportedPrefixes }) => exportedPrefixes.length > 0)) {
    return refusal('this shard has exported keys: release or delete them with helios-cli export');
  }
  if (!map.shards.has(shard)) return refusal('there is no such group');
  const foreign = slots.find((slot) => !state.owns(slot));
  if (foreign !== undefined)
    return refusal(`slot ${foreign} belongs to another group: see GROUPS LIST`);
  state.leaving = {
    number: ++state.lastAttempt,
    group: shard,
    slots: new Set(slots),
    frozen: false,
  };
  return state.lastAttempt;
}

/** Restarts the migration under a new number, which lifts the freeze. */
export function restartMigration(state: SlotState, number: number): Reply {
  if (state.leaving?.number !== number) return GONE;
  state.leaving = { ...state.leaving, number: ++state.lastAttempt, frozen: false };
  return state.lastAttempt;
}

export function freezeSlots(state: SlotState, number: number): Reply {
  if (state.leaving?.number !== number) return GONE;
  state.leaving = { ...state.leaving, frozen: true };
  return OK;
}

/** The commit point: the target has every key, and owns the slots from this entry on. */
export function giveSlots(state: SlotState, number: number, level: number): Reply {
  const { leaving } = state;
  if (leaving?.number !== number || !leaving.frozen) return GONE;
  const map = state.map!;
  const { group: shard, slots } = leaving;
  assert(leaving.number === state.lastAttempt, 'only the latest migration attempt is decided');
  assert(
    [...slots].every((slot) => state.owns(slot)),
    'a shard gives away only slots that it owns',
  );
  const epoch = 1 + Math.max(...[...slots].map((slot) => map.epochOf(slot)));
  for (const slot of slots) map.set(slot, shard, epoch);
  state.given = [...state.given, { number, group: shard, slots, epoch }];
  if (level >= SHARD_RECOVERY_LEVEL) {
    state.decisions = [...state.decisions.slice(1 - HISTORY_MAX), [state.self, number, epoch]];
  }
  state.old = new Set([...state.old, ...slots]);
  state.leaving = null;
  state.keyspace.ownersChanged();
  return OK;
}

export function cancelMigration(state: SlotState, number: number): Reply {
  if (state.leaving?.number !== number) return GONE;
  state.leaving = null;
  return OK;
}

export function forgetDecision(state: SlotState, number: number): Reply {
  state.given = state.given.filter((given) => given.number !== number);
  return OK;
}
