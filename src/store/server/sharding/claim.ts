// GROUPS CLAIM: assigns unserved slots to this shard, after a restore or the permanent loss of
// another shard. It first collects the slot maps of all reachable shards.

import { formatSlots, SLOTS } from '../../../base/protocol/key-slot.js';
import { type Endpoint, formatEndpoint } from '../../../config/endpoint.js';
import { pause } from '../../../platform/time/deadline.js';
import { SlotMap } from '../../machine/sharding/slot-map.js';
import { settleArrival } from './arrival-outcome.js';
import type { Gossip, ShardsHost } from './host.js';
import { RefusedError } from './link.js';

/** Added to the epoch, to supersede ownership changes that only the lost shard knew about. */
const EPOCH_JUMP = 1000;
/** How long a claim waits for the source of an inherited migration to decide. */
const DECISION_WAIT_MS = 4000;
const POLL_MS = 100;

export interface Claim {
  /** Null for the slots of this shard's former id whose keys are here. */
  readonly slots: readonly number[] | null;
  /** Treat unreachable shards as permanently lost, and accept that named slots lack keys. */
  readonly force: boolean;
  /** A node of a shard that may be unknown here, such as another restored shard. */
  readonly with: Endpoint | null;
}

export interface ClaimResult {
  readonly claimed: readonly number[];
  /** Slots that migrated to this shard's former id after the last entry of this log. */
  readonly lost: readonly number[];
}

/** Rejects with a sentence for the operator. */
export async function claimSlots(host: ShardsHost, claim: Claim): Promise<ClaimResult> {
  if (claim.with !== null) await host.meet(claim.with);
  const refusals = new Map<string, RefusedError>();
  await awaitDecision(host);
  const answers = await gossipWithAllShards(host, refusals);
  const { slots, place } = host;
  const addressOf = (id: string): string => formatEndpoint(slots.map!.shards.get(id)!.members[0]!);
  const silent = [...answers].find(([id, news]) => news === null && id !== slots.former);
  if (silent !== undefined && !claim.force) {
    const refusal = refusals.get(silent[0]);
    const [state, remedy] =
      refusal === undefined
        ? ['does not answer', 'start it']
        : [`runs but answers ${refusal.code}`, 'try again'];
    throw new RefusedError(
      `ERR the shard at ${addressOf(silent[0])} ${state}, and may serve these slots: ` +
        `${remedy}, or add FORCE (helios-cli: --force) if it is permanently lost`,
    );
  }
  const missing = claim.with === null ? undefined : findUnrestored(slots.former, answers);
  if (missing !== undefined && claim.slots === null) {
    throw new RefusedError(
      `ERR the backup of the shard at ${addressOf(missing)} may have newer keys of these slots: ` +
        'restore it and repeat the claim WITH its new address (helios-cli: --with). If it has no ' +
        'backup, repeat the claim without WITH',
    );
  }
  const latest = latestSlotOwners(slots.map!, answers.values());
  const { held, lacking } = formerSlots(host, latest);
  const wanted = claim.slots ?? held;
  if (wanted.length === 0 && slots.self !== '') {
    const reason =
      lacking.size > 0 ? lostSlotsMessage(lacking) : 'all slots have an owner: see GROUPS LIST';
    throw new RefusedError(`ERR ${reason}`);
  }
  const served = (claim.slots ?? [...held, ...lacking]).find((slot) =>
    answers.get(latest.ownerOf(slot)),
  );
  if (served !== undefined) {
    throw new RefusedError(
      `ERR the shard at ${addressOf(latest.ownerOf(served))} serves some of these slots: stop it ` +
        'first, or let it keep them',
    );
  }
  const abandoned = wanted.filter((slot) => lacking.has(slot));
  if (abandoned.length > 0 && !claim.force)
    throw new RefusedError(`ERR ${lostSlotsMessage(abandoned)}`);
  await host.write('lost', place.id, formatSlots(lacking));
  if (wanted.length > 0) {
    await host.write('claim', place.id, String(latest.lastEpoch + EPOCH_JUMP), formatSlots(wanted));
    host.logger.info('Slots claimed', { slots: wanted.length });
  }
  const lost = [...lacking].filter((slot) => !slots.owns(slot));
  if (lost.length > 0) {
    host.logger.warn('Slots stay unserved because their keys are missing', {
      slots: formatSlots(lost),
    });
  }
  const living = [...answers.keys()].filter((id) => answers.get(id));
  await Promise.allSettled(living.map((id) => host.exchangeGossip(id)));
  return { claimed: wanted, lost };
}

export function lostSlotsMessage(slots: Iterable<number>): string {
  const text = formatSlots(slots);
  return (
    `slots ${text} migrated to this shard after its last entry, so their keys are lost and they ` +
    `are not served. Restore them, or accept the loss: helios-cli shards claim ${text} --force`
  );
}

/** Splits the slots of the former id by whether this log has their keys as of the latest epoch. */
function formerSlots(
  { slots }: ShardsHost,
  latest: SlotMap,
): { held: readonly number[]; lacking: ReadonlySet<number> } {
  const own = slots.map!;
  const held: number[] = [];
  const lacking = new Set<number>();
  for (let slot = 0; slot < SLOTS; slot++) {
    if (!['', slots.former].includes(latest.ownerOf(slot))) continue;
    const isCurrent = own.ownerOf(slot) === '' && own.epochOf(slot) === latest.epochOf(slot);
    if (isCurrent) held.push(slot);
    else lacking.add(slot);
  }
  return { held, lacking };
}

/** Settles a migration whose keys had all arrived before the recovery or the backup. */
async function awaitDecision(host: ShardsHost): Promise<void> {
  for (let waited = 0; host.slots.arriving?.inherited; waited += POLL_MS) {
    const isOpen = await settleArrival(host, host.slots.arriving).catch((error: unknown) => {
      // The leader's own polling may have settled the migration first.
      if (host.slots.arriving !== null) throw error;
    });
    if (!isOpen) return;
    if (waited >= DECISION_WAIT_MS)
      throw new RefusedError('ERR a migration to this shard is undecided: try again');
    await pause(host.server.clock, POLL_MS);
  }
}

/** Includes shards that only other shards know. Null for a shard that fails to answer. */
async function gossipWithAllShards(
  host: ShardsHost,
  refusals: Map<string, RefusedError>,
): Promise<ReadonlyMap<string, Gossip | null>> {
  const ask = (id: string): Promise<Gossip | null> =>
    host.exchangeGossip(id).catch((error: Error) => {
      const reason = error.cause ?? error;
      if (reason instanceof RefusedError) refusals.set(id, reason);
      return null;
    });
  const answers = new Map<string, Gossip | null>();
  const known = host.slots.map!.shards;
  for (let left = [...known.keys()]; left.length > 0;) {
    const asked = await Promise.all(left.map(ask));
    for (const [at, id] of left.entries()) answers.set(id, asked[at]!);
    for (const place of asked.flatMap((news) => news?.others ?? [])) {
      const isNew = place.id !== host.place.id && !known.has(place.id);
      if (isNew) await host.write('group', JSON.stringify(place));
    }
    left = [...known.keys()].filter((id) => !answers.has(id));
  }
  return answers;
}

/**
 * When only restored shards answer, none of them knows of the migrations since its backup. Returns
 * a lost shard that none of them was restored from.
 */
function findUnrestored(
  former: string,
  answers: ReadonlyMap<string, Gossip | null>,
): string | undefined {
  const restored = [
    former,
    ...[...answers.values()].flatMap((news) => (news ? [news.former] : [])),
  ];
  if (!restored.every(Boolean)) return undefined;
  return [...answers.keys()].find((id) => answers.get(id) === null && !restored.includes(id));
}

/**
 * The latest known owner of each slot. A restored shard counts as the owner of the slots in its
 * backup even before it claims them, so the newer copy of a slot wins in any order of claims.
 */
export function latestSlotOwners(own: SlotMap, answers: Iterable<Gossip | null>): SlotMap {
  const latest = new SlotMap(own.dump());
  for (const news of answers) {
    if (news === null) continue;
    for (const [from, to, shard, epoch] of news.map) {
      for (let slot = from; slot <= to; slot++) {
        const isLater = epoch > latest.epochOf(slot);
        const isNamed = epoch === latest.epochOf(slot) && latest.ownerOf(slot) === '';
        if (isLater) latest.set(slot, shard || news.place.id, epoch);
        else if (isNamed) latest.set(slot, shard, epoch);
      }
    }
  }
  return latest;
}
