// Decides what the rebalancer does next. The decision is a pure function of a survey, so every
// node can explain it.

import { SLOTS } from '../../../../base/protocol/key-slot.js';
import {
  BATCH_SLOTS,
  evenSlotsPlan,
  type PlannedMigration,
} from '../../../../base/reports/rebalance-plan.js';
import { type FullTarget, wantsBalance } from '../../../machine/sharding/rebalance-state.js';
import { shortageText } from '../target-memory.js';
import type { Survey, SurveyedShard } from './survey.js';

export type RebalanceStep =
  | { readonly kind: 'migrate'; readonly migration: PlannedMigration }
  /** These pinned slots have reached their shards. */
  | { readonly kind: 'placed'; readonly slots: readonly number[] }
  /** A migration is in progress. */
  | { readonly kind: 'wait' }
  | { readonly kind: 'blocked'; readonly problem: string }
  | { readonly kind: 'done' };

/** The migrations that operators have asked for, most urgent first. */
export function pendingPlan(survey: Survey): readonly PlannedMigration[] {
  const ids = survey.shards.map(({ id }) => id);
  return wantsBalance(survey.policy, ids) ? fullPlan(survey) : placementPlan(survey);
}

/** The migrations that place the pinned slots and then balance the cluster. */
export function fullPlan(survey: Survey): readonly PlannedMigration[] {
  const placements = placementPlan(survey);
  const placed = new Set(placements.flatMap(({ slots }) => slots));
  const afterwards = survey.shards.map(({ id, slots }) => {
    const arriving = placements.filter(({ to }) => to === id).flatMap((each) => each.slots);
    return { id, slots: [...slots.filter((slot) => !placed.has(slot)), ...arriving] };
  });
  return [...placements, ...evenSlotsPlan(afterwards, survey.policy)];
}

function placementPlan({ policy, shards }: Survey): readonly PlannedMigration[] {
  return policy.placements.flatMap(({ slot, shard: to }) => {
    const from = shards.find(({ slots }) => slots.includes(slot))?.id ?? to;
    return from !== to && shards.some(({ id }) => id === to) ? [{ from, to, slots: [slot] }] : [];
  });
}

export function nextStep(survey: Survey): RebalanceStep {
  const { policy, shards } = survey;
  const waiting = stepWhileMigrating(shards);
  if (waiting !== null) return waiting;
  const owned = shards.flatMap(({ slots }) => slots);
  if (owned.length !== SLOTS || new Set(owned).size !== SLOTS) {
    return { kind: 'blocked', problem: 'some slots do not have exactly one owner' };
  }
  const unplaced = new Set(placementPlan(survey).flatMap(({ slots }) => slots));
  const placed = policy.placements.map(({ slot }) => slot).filter((slot) => !unplaced.has(slot));
  if (placed.length > 0) return { kind: 'placed', slots: placed };
  const byId = new Map(shards.map((shard) => [shard.id, shard]));
  const shortageOf = ({ from, to, slots }: PlannedMigration): FullTarget | undefined => {
    const placement = slots.length === 1 && unplaced.has(slots[0]!) ? slots[0]! : null;
    return findShortage(byId.get(from)!, byId.get(to)!, placement);
  };
  const obstacleTo = (migration: PlannedMigration): string =>
    blockerOf(byId.get(migration.from)!, byId.get(migration.to)!, shortageOf(migration));
  const plan = pendingPlan(survey);
  const staying = shards.filter(({ id }) => !policy.draining.includes(id));
  if (staying.length === 0) {
    return { kind: 'blocked', problem: 'all shards are marked for removal; add or undrain one' };
  }
  if (plan.length === 0) return { kind: 'done' };
  // A drain does not wait for a full target if another shard has room.
  staying.sort((a, b) => a.slots.length - b.slots.length);
  const detours = plan
    .filter(({ from, to }) => policy.draining.includes(from) && byId.get(to)!.report !== null)
    .flatMap((migration) => staying.map(({ id }) => ({ ...migration, to: id })));
  const next = [...plan, ...detours].find((migration) => obstacleTo(migration) === '');
  if (next === undefined) return { kind: 'blocked', problem: obstacleTo(plan[0]!) };
  // A batch that does not fit is halved until it does.
  const failed = shortageOf(next);
  const size = failed === undefined ? BATCH_SLOTS : Math.floor(failed.count / 2);
  return { kind: 'migrate', migration: { ...next, slots: next.slots.slice(-size) } };
}

/**
 * The last migration that did not fit into the target, unless the target has room for it now. Each
 * queue move (`slot`) has its own record, so that an oversized queue blocks nothing else.
 */
function findShortage(
  source: SurveyedShard,
  { id, report }: SurveyedShard,
  slot: number | null,
): FullTarget | undefined {
  return source.report?.fullTargets.find(({ shard, needed, placement = slot }) => {
    return shard === id && placement === slot && (needed === 0 || needed > (report?.room ?? 0));
  });
}

/** The rebalancer runs one migration at a time, and manual migrations take precedence. */
function stepWhileMigrating(shards: readonly SurveyedShard[]): RebalanceStep | null {
  const reports = shards.flatMap(({ report }) => report ?? []);
  const outgoing = reports.flatMap((report) => report.outgoing);
  const sources = reports.map(({ incoming }) => incoming).filter((id) => id !== '');
  const peers = new Set([...sources, ...outgoing.map(({ to }) => to)]);
  const missing = shards.find(({ id, report }) => report === null && peers.has(id));
  if (missing !== undefined) return { kind: 'blocked', problem: unavailableReason(missing) };
  const stalled = outgoing.find(({ problem }) => problem !== '');
  if (stalled !== undefined) {
    const problem = `the migration to ${nameOf(stalled.to)} is stalled: ${stalled.problem}`;
    return { kind: 'blocked', problem };
  }
  return peers.size > 0 || reports.some(({ isDeleting }) => isDeleting) ? { kind: 'wait' } : null;
}

/** Why slots cannot migrate between these shards now; empty if they can. */
function blockerOf(
  source: SurveyedShard,
  target: SurveyedShard,
  failed: FullTarget | undefined,
): string {
  if (source.report === null) return unavailableReason(source);
  if (target.report === null) return unavailableReason(target);
  if (source.report.isImporting) return `${nameOf(source.id)} is running an import`;
  if (source.report.isExporting) return `${nameOf(source.id)} has exported keys that are read-only`;
  const { room, hasSharedState, laggingReplicas = [] } = target.report;
  if (!hasSharedState) return `${nameOf(target.id)} has not received the users and functions yet`;
  if (laggingReplicas.length > 0) {
    const replicas = laggingReplicas.join(', ');
    return `${nameOf(target.id)} has read replicas that are unreachable or behind (${replicas})`;
  }
  const isShort = `${nameOf(target.id)} does not have enough memory`;
  // Even empty slots stay away from a full shard, which would refuse writes to them.
  if (room === 0 || failed?.needed === 0) return isShort;
  if (failed === undefined || failed.count > 1) return '';
  return `${isShort}: ${shortageText(failed.needed, room)}`;
}

export function unavailableReason({ id, problem }: SurveyedShard): string {
  return `${nameOf(id)} is unavailable: ${problem}`;
}

function nameOf(id: string): string {
  return `shard ${id.slice(0, 8)}`;
}
