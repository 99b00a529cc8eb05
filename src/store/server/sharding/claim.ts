// GROUPS CLAIM: assigns unserved slots to this shard, after a restore or the permanent loss of
// another shard. It first collects the slot maps of all reachable shards.

import { formatSlots, SLOTS } from '../../../base/key-slot.js';
import { type Endpoint, formatEndpoint } from '../../../config/endpoint.js';
import { SlotMap } from '../../machine/sharding/slot-map.js';
import type { Gossip, ShardsHost } from './host.js';
import { Refused } from './link.js';

/** Added to the epoch, to supersede ownership changes that only the lost shard knew about. */
const MISSED_MAX = 1000;

export interface Claim {
  /** Null for all slots of the shard whose backup was restored here. */
  readonly slots: readonly number[] | null;
  /** Treat unreachable shards as permanently lost. */
  readonly force: boolean;
  /** A node of a shard that may be unknown here, such as another restored shard. */
  readonly with: Endpoint | null;
}

/** Resolves with the slots. Rejects with a sentence for the operator. */
export async function claimSlots(host: ShardsHost, claim: Claim): Promise<string> {
  if (claim.with !== null) await host.meet(claim.with);
  const refusals = new Map<string, Refused>();
  const answers = await askAll(host, refusals);
  const { slots, place } = host;
  const addressOf = (id: string): string => formatEndpoint(slots.map!.shards.get(id)!.members[0]!);
  const silent = [...answers].find(([id, news]) => news === null && id !== slots.former);
  if (silent !== undefined && !claim.force) {
    const refusal = refusals.get(silent[0]);
    const [state, remedy] =
      refusal === undefined
        ? ['does not answer', 'start it']
        : [`runs but answers ${refusal.code}`, 'try again'];
    throw new Refused(
      `ERR the group at ${addressOf(silent[0])} ${state}, and may serve these slots: ` +
        `${remedy}, or add FORCE (helios-cli: --force) if it has ended for good`,
    );
  }
  const missing = claim.with === null ? undefined : missingBackup(slots.former, answers);
  if (missing !== undefined && claim.slots === null) {
    throw new Refused(
      `ERR the backup of the shard at ${addressOf(missing)} may have newer keys of these slots: ` +
        'restore it and repeat the claim WITH its new address (helios-cli: --with). If it has no ' +
        'backup, repeat the claim without WITH',
    );
  }
  const latest = latestOf(slots.map!, answers.values());
  const isFormer = (slot: number): boolean => ['', slots.former].includes(latest.ownerOf(slot));
  const wanted = claim.slots ?? Array.from({ length: SLOTS }, (_, slot) => slot).filter(isFormer);
  if (wanted.length === 0) throw new Refused('ERR all slots have an owner: see GROUPS LIST');
  const served = wanted.find((slot) => answers.get(latest.ownerOf(slot)));
  if (served !== undefined) {
    throw new Refused(
      `ERR the group at ${addressOf(latest.ownerOf(served))} serves some of these slots: end it ` +
        'first, or let it keep them',
    );
  }
  const text = formatSlots(wanted);
  await host.write('claim', place.id, String(latest.lastEpoch + MISSED_MAX), text);
  host.logger.info('Slots claimed', { slots: wanted.length });
  const living = [...answers.keys()].filter((id) => answers.get(id));
  await Promise.allSettled(living.map((id) => host.exchangeNews(id)));
  return text;
}

/** Includes shards that only other shards know. Null for a shard that fails to answer. */
async function askAll(
  host: ShardsHost,
  refusals: Map<string, Refused>,
): Promise<ReadonlyMap<string, Gossip | null>> {
  const ask = (id: string): Promise<Gossip | null> =>
    host.exchangeNews(id).catch((error: Error) => {
      const reason = error.cause ?? error;
      if (reason instanceof Refused) refusals.set(id, reason);
      return null;
    });
  const answers = new Map<string, Gossip | null>();
  const known = host.slots.map!.shards;
  for (let left = [...known.keys()]; left.length > 0; ) {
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
function missingBackup(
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
function latestOf(own: SlotMap, answers: Iterable<Gossip | null>): SlotMap {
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
