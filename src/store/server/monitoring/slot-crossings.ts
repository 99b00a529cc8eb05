// Records cross-slot commands and scripts in an unsharded cluster. A sharded cluster would refuse
// them, so operators check this list before they add a shard.

export interface SlotCrossing {
  /** An estimate, because frequent commands are sampled. */
  count: number;
  /** Two keys in different slots, from the most recent call. */
  keys: readonly [string, string];
}

/** Maximum number of distinct commands and scripts recorded. */
const NAMES_MAX = 100;

export class SlotCrossings {
  /** By the name of the command, with the beginning of a script or its digest. */
  readonly found = new Map<string, SlotCrossing>();

  note(name: string, keys: readonly [string, string], count: number): void {
    const known = this.found.get(name);
    if (known !== undefined) Object.assign(known, { keys, count: known.count + count });
    else if (this.found.size < NAMES_MAX) this.found.set(name, { keys, count });
  }
}
