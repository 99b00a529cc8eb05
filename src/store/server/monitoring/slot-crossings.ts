// Records cross-slot commands and scripts in an unsharded cluster. A sharded cluster would refuse
// them, so operators check this list before they add a shard.

export interface SlotCrossing {
  /** An estimate, because frequent commands are sampled. */
  readonly count: number;
  /** Two keys in different slots, from the most recent call. */
  readonly keys: readonly [string, string];
  /** The time of that call, in monotonic ms. */
  readonly at: number;
}

/** Maximum number of distinct commands and scripts recorded. The least recent is dropped. */
const NAMES_MAX = 100;

export class SlotCrossings {
  /** By the name of the command, with the beginning of a script or its digest. */
  readonly found = new Map<string, SlotCrossing>();

  note(name: string, keys: readonly [string, string], calls: number, at: number): void {
    const count = calls + (this.found.get(name)?.count ?? 0);
    this.found.delete(name);
    this.found.set(name, { keys, count, at });
    if (this.found.size > NAMES_MAX) this.found.delete(this.found.keys().next().value!);
  }
}
