// Plans the slot migrations of a rebalance or a drain, for helios-cli and for the rebalancer. Load
// is not measured per slot, so all slots of a shard are assumed to contribute equally.

export interface ShardLoad {
  readonly id: string;
  /** Sorted in ascending order. */
  readonly slots: readonly number[];
  readonly load: number;
}

export interface PlannedMigration {
  readonly from: string;
  readonly to: string;
  readonly slots: readonly number[];
}

export interface PlanConstraints {
  /** Shards that must end up without slots. */
  readonly draining: readonly string[];
  /** Slots that stay on their shard unless it is draining. */
  readonly pinned: readonly number[];
}

/** Slots per migration. This limits the keys held on both shards and the work lost on a cancel. */
export const BATCH_SLOTS = 2048;

/** Differences below this share of a shard's load are not worth a move. */
const LOAD_TOLERANCE = 0.02;

/**
 * The fewest moves after which all remaining shards have the same number of slots, give or take
 * one. Planning again after any part of the plan never moves a slot twice.
 */
export function evenSlotsPlan(
  shards: readonly Omit<ShardLoad, 'load'>[],
  { draining, pinned }: PlanConstraints,
): readonly PlannedMigration[] {
  const total = sumOf(shards.map(({ slots }) => slots.length));
  const staying = shards.filter(({ id }) => !draining.includes(id));
  // The largest shards keep the remainder of the division.
  const bySize = staying.toSorted((a, b) => b.slots.length - a.slots.length);
  const quotas = new Map(bySize.map(({ id }, at) => [id, Math.ceil((total - at) / bySize.length)]));
  const needs = staying.map(({ id, slots }) => ({ id, missing: quotas.get(id)! - slots.length }));
  const fixed = new Set(pinned);
  const moves: PlannedMigration[] = [];
  for (const { id: from, slots } of shards) {
    const movable = quotas.has(from) ? slots.filter((slot) => !fixed.has(slot)) : [...slots];
    let spare = slots.length - (quotas.get(from) ?? 0);
    for (const need of needs) {
      const count = Math.min(spare, need.missing, movable.length);
      if (count <= 0) continue;
      // Taking slots from the end keeps ranges contiguous, and moves slot 0 last.
      moves.push({ from, to: need.id, slots: movable.splice(-count) });
      spare -= count;
      need.missing -= count;
    }
  }
  return moves;
}

/** Plans migrations that give all shards about the same load. */
export function rebalancePlan(shards: readonly ShardLoad[]): readonly PlannedMigration[] {
  const goal = sumOf(shards.map(({ load }) => load)) / shards.length;
  const needs = shards
    .filter(({ load }) => load < goal * (1 - LOAD_TOLERANCE))
    .map(({ id, load }) => ({ id, missing: goal - load }));
  const moves: PlannedMigration[] = [];
  for (const { id: from, slots, load } of shards) {
    if (load <= goal * (1 + LOAD_TOLERANCE)) continue;
    const each = load / slots.length;
    // Take slots from the end, so that the remaining range stays contiguous.
    let end = slots.length;
    let spare = load - goal;
    for (const need of needs) {
      const count = Math.min(Math.round(Math.min(spare, need.missing) / each), end);
      if (count === 0) continue;
      moves.push({ from, to: need.id, slots: slots.slice(end - count, end) });
      end -= count;
      spare -= count * each;
      need.missing -= count * each;
    }
  }
  return moves;
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}
