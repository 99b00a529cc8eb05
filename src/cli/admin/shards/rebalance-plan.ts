// Which slots go where, so that groups have equal loads. What a single slot adds to the load of its
// group is not known: each counts as much as the others of the group.

export interface ShardLoad {
  readonly id: string;
  /** In order. */
  readonly slots: readonly number[];
  readonly load: number;
}

export interface PlannedMigration {
  readonly from: string;
  readonly to: string;
  readonly slots: readonly number[];
}

/** Differences below this share of a group's load are not worth a move. */
const TOLERANCE = 0.02;

/** Moves after which all groups have about the same load. */
export function rebalancePlan(groups: readonly ShardLoad[]): readonly PlannedMigration[] {
  const goal = sumOf(groups.map(({ load }) => load)) / groups.length;
  const needs = groups
    .filter(({ load }) => load < goal * (1 - TOLERANCE))
    .map(({ id, load }) => ({ id, missing: goal - load }));
  const moves: PlannedMigration[] = [];
  for (const { id: from, slots, load } of groups) {
    if (load <= goal * (1 + TOLERANCE)) continue;
    const each = load / slots.length;
    // The last ones: what remains is in one piece.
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

/** Moves that leave a group without slots; the others get equal numbers of them. */
export function drainPlan(
  groups: readonly Omit<ShardLoad, 'load'>[],
  emptied: string,
): readonly PlannedMigration[] {
  const others = groups.filter(({ id }) => id !== emptied);
  const slots = groups.find(({ id }) => id === emptied)?.slots ?? [];
  return others
    .map(({ id }, at) => {
      const [from, to] = [at, at + 1].map((n) => Math.round((n * slots.length) / others.length));
      return { from: emptied, to: id, slots: slots.slice(from, to) };
    })
    .filter((move) => move.slots.length > 0);
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}
