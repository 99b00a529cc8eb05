// The log entries that add and remove shards, and that change slot owners without a migration.

import {
  SELF_LISTING_LEVEL,
  SHARD_RECOVERY_LEVEL,
  SHARD_REMOVAL_LEVEL,
  STEP_GUARDS_LEVEL,
} from '../../../base/feature-levels.js';
import { formatSlots, parseSlots, SLOTS } from '../../../base/protocol/key-slot.js';
import { OK, type Reply } from '../../resp/reply.js';
import { dropArrival } from './migration-target.js';
import { markRemoved } from './rebalance-changes.js';
import { type OwnedRange, type ShardLocation, SlotMap } from './slot-map.js';
import {
  GONE,
  type Handover,
  HISTORY_MAX,
  refusal,
  type SlotState,
  type SlotsDump,
} from './slot-state.js';

export const ALREADY_JOINED =
  'it is one of several groups already, which can remove it (GROUPS REMOVE)';

const MIGRATING = refusal('slots are being moved');

/** The epoch of a slot that has never changed owner. */
const FIRST_EPOCH = 1;

export function createShardedCluster(state: SlotState, self: string, secret: string): Reply {
  if (state.map !== null) return OK;
  state.map = new SlotMap([[0, SLOTS - 1, self, FIRST_EPOCH]]);
  Object.assign(state, { self, secret });
  return OK;
}

/**
 * Makes this empty shard part of a sharded cluster, initially without slots. `secretIds` identify
 * the cluster's sealed secrets, which later entries store.
 */
export function joinCluster(
  state: SlotState,
  invitation: SlotsDump,
  secretIds: readonly string[],
  level: number,
): Reply {
  const [by] = invitation.groups;
  if (state.isJoined && !state.canJoinAgain(by!.id)) return refusal(ALREADY_JOINED);
  if (state.keyspace.size > 0) {
    return refusal(`it has ${state.keyspace.size} keys: only an empty group can be added`);
  }
  const { self, secret, owned, groups } = invitation;
  const isRetry = state.isJoined;
  if (level >= SHARD_REMOVAL_LEVEL) {
    // A cluster that has been unsharded in between numbers its migrations from 1 again.
    if (secret !== state.secret) state.seen.clear();
    state.joinId = typeof invitation.joinId === 'string' ? invitation.joinId : '';
    state.isRemoved = false;
  }
  state.map = new SlotMap(owned, groups);
  // The invitation of a repeated GROUPS ADD lists this shard among the others.
  if (level >= SELF_LISTING_LEVEL) state.map.shards.delete(self);
  // The cluster's users, functions and settings replace the local ones, even if never changed.
  state.common.version = 0;
  // A repeated GROUPS ADD can fail after this entry, and must not disconnect a working shard.
  const sharesSecret = state.secrets.valid.some(({ id }) => secretIds.includes(id));
  if (!sharesSecret) state.secrets.load(undefined);
  if (!isRetry) state.rebalance.load(undefined);
  Object.assign(state, { self, secret });
  return OK;
}

/**
 * Returns a shard to its cluster after it was recovered from a log that ends before it was added.
 * Like any recovered shard, it then has to claim its slots. Its keys of other slots are deleted.
 */
export function rejoinCluster(state: SlotState, invitation: SlotsDump, former: string): Reply {
  if (state.map !== null) {
    const isRetry = state.former === former && state.secret === invitation.secret;
    return isRetry ? OK : refusal(ALREADY_JOINED);
  }
  const map = new SlotMap(invitation.owned, invitation.groups);
  const foreign = new Set<number>();
  for (let slot = 0; slot < SLOTS; slot++) {
    if (map.ownerOf(slot) === former) map.set(slot, '', FIRST_EPOCH);
    else foreign.add(slot);
  }
  Object.assign(state, { map, former, secret: invitation.secret, old: foreign });
  state.common.version = 0;
  state.rebalance.load(undefined);
  state.keyspace.ownersChanged();
  return OK;
}

/**
 * The last shard, which owns all slots, becomes an unsharded cluster. Any other shard must have no
 * slots and no keys. With `joinId`, the entry has no effect if the shard was added again since.
 */
export function leaveCluster(state: SlotState, joinId: string | undefined, level: number): Reply {
  const map = state.map!;
  const own = map.slotsOf(state.self).length;
  if (level >= SHARD_REMOVAL_LEVEL && (joinId ?? state.joinId) !== state.joinId) return GONE;
  if (state.isMigrating) return MIGRATING;
  if (own > 0 && own < SLOTS) return refusal(`it owns ${own} slots: move them first`);
  if (own === 0 && state.keyspace.size > 0) return refusal('old keys are still being deleted');
  if (own > 0 && map.shards.size > 0) return refusal('there are other groups: remove them first');
  state.rebalance.keepOnlyAuto();
  state.load(own === 0 && level >= SHARD_REMOVAL_LEVEL ? removedShardState(state.dump()!) : null);
  return OK;
}

/** A removed shard keeps the slot map, but no secret that grants access. */
function removedShardState({ self, groups, owned, moves }: SlotsDump): SlotsDump {
  return {
    isRemoved: true,
    self,
    groups,
    owned,
    moves,
    secret: '',
    secrets: { acceptsFounding: false, recipients: [], valid: [] },
    leaving: null,
    arriving: null,
    given: [],
    seen: [],
    old: '',
    common: 1,
  };
}

/** Ignores a removed shard, unless `revives` is set. */
export function recordShard(
  state: SlotState,
  location: ShardLocation,
  level: number,
  revives = false,
): Reply {
  if (state.hasTombstone(location) && !revives) return OK;
  state.tombstones = state.tombstones.filter(([shard]) => shard !== location.id);
  if (location.id !== state.self) state.map!.shards.set(location.id, location);
  // Repairs a map in which 0.3.0 listed this shard among the others.
  if (level >= SELF_LISTING_LEVEL) state.map!.shards.delete(state.self);
  return OK;
}

export function forgetShard(state: SlotState, shard: string, level: number): Reply {
  const owned = state.map!.slotsOf(shard).length;
  if (owned > 0) return refusal(`the group owns ${owned} slots: move them first`);
  if (level >= SHARD_REMOVAL_LEVEL) cancelUndecided(state, shard);
  const migrations = [state.leaving, state.arriving, ...state.given];
  if (migrations.some((each) => each?.group === shard)) return MIGRATING;
  const { level: theirLevel, joinId = '' } = state.map!.shards.get(shard) ?? {};
  // An older shard has no join id, so a tombstone would keep it out even if it is added again.
  if (
    level >= SHARD_REMOVAL_LEVEL &&
    typeof theirLevel === 'number' &&
    theirLevel >= SHARD_REMOVAL_LEVEL
  ) {
    state.tombstones = [...state.tombstones.slice(1 - HISTORY_MAX), [shard, joinId]];
  }
  state.map!.shards.delete(shard);
  // If the shard is added again, it numbers its migrations from 1.
  if (level >= STEP_GUARDS_LEVEL) state.seen.delete(shard);
  markRemoved(state, shard);
  return OK;
}

/** Cancels the migrations to and from a shard that cannot have been committed. */
function cancelUndecided(state: SlotState, shard: string): void {
  if (state.leaving?.group === shard) state.leaving = null;
  if (state.arriving?.complete === false) dropArrival(state, state.arriving.number, shard);
}

/**
 * Records the slots that other shards report as theirs. This shard loses a slot that way only if
 * another shard has claimed it, for example one that was restored from this shard's backup.
 */
export function learnOwners(state: SlotState, owned: readonly OwnedRange[]): Reply {
  const map = state.map!;
  const lost: number[] = [];
  const unserved = new Set(state.lost);
  for (const [from, to, shard, epoch] of owned) {
    if (shard === state.self) continue;
    for (let slot = from; slot <= to; slot++) {
      if (epoch <= map.epochOf(slot)) continue;
      // A slot without an owner may have keys here that came from a backup.
      if (state.owns(slot) || map.ownerOf(slot) === '') lost.push(slot);
      map.set(slot, shard, epoch);
      unserved.delete(slot);
    }
  }
  state.lost = unserved;
  if (lost.length > 0) loseSlots(state, lost);
  dropSupersededHandovers(state);
  return OK;
}

function loseSlots(state: SlotState, slots: readonly number[]): void {
  state.old = new Set([...state.old, ...slots]);
  if (slots.some((slot) => state.leaving?.slots.has(slot))) state.leaving = null;
  state.keyspace.ownersChanged();
}

/** Drops undelivered decisions whose slots have changed owner again. The target may be lost. */
function dropSupersededHandovers(state: SlotState): void {
  const isOpen = ({ slots, epoch }: Handover): boolean =>
    [...slots].some((slot) => state.map!.epochOf(slot) <= epoch);
  state.given = state.given.filter(isOpen);
}

/**
 * Assigns unserved slots to this shard (GROUPS CLAIM). `epoch` exceeds every epoch that other
 * shards know. Slots that arrived completely from a lost shard keep their keys.
 */
export function recordClaim(
  state: SlotState,
  self: string,
  epoch: number,
  text: string,
  level: number,
): Reply {
  const map = state.map!;
  const slots = new Set(parseSlots(text));
  if (state.self !== '' && state.self !== self) return refusal('the group has another id');
  for (const slot of slots) {
    const isServed = state.owns(slot) || map.epochOf(slot) >= epoch;
    if (isServed) return refusal(`slot ${slot} has an owner: see GROUPS LIST`);
    if (state.old.has(slot)) return refusal('old keys of these slots are still being deleted');
  }
  const arriving = [...(state.arriving?.slots ?? [])];
  if (arriving.some((slot) => slots.has(slot))) {
    if (!state.arriving!.complete) return refusal('some are on their way here: GROUPS CANCEL');
    const rest = new Set(arriving.filter((slot) => !slots.has(slot)));
    if (rest.size > 0 && level < SHARD_RECOVERY_LEVEL) {
      return refusal(`claim all that have arrived: ${formatSlots(arriving)}`);
    }
    state.arriving = rest.size > 0 ? { ...state.arriving!, slots: rest } : null;
  }
  state.self = self;
  state.lost = new Set([...state.lost].filter((slot) => !slots.has(slot)));
  for (const slot of slots) map.set(slot, self, epoch);
  dropSupersededHandovers(state);
  return OK;
}

/** Records the slots that a recovered shard must not claim. It also sets the shard's id. */
export function recordLostSlots(state: SlotState, self: string, text: string): Reply {
  if (state.self !== '' && state.self !== self) return refusal('the group has another id');
  state.self = self;
  state.lost = new Set(parseSlots(text)?.filter((slot) => !state.owns(slot)));
  return OK;
}
