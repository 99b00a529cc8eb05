// The commands and scripts of clients that use keys of several slots while one group has all keys.
// Several groups would refuse them, so operators want to know them before they add one.

export interface SlotCrossing {
  /** About: of frequent commands only some are looked at. */
  count: number;
  /** Two keys of different slots, as the last such command has them. */
  keys: readonly [string, string];
}

/** Names that are kept. */
const MAX = 100;

export class SlotCrossings {
  /** By the name of the command, with the beginning of a script or its digest. */
  readonly found = new Map<string, SlotCrossing>();

  note(name: string, keys: readonly [string, string], count: number): void {
    const known = this.found.get(name);
    if (known !== undefined) Object.assign(known, { keys, count: known.count + count });
    else if (this.found.size < MAX) this.found.set(name, { keys, count });
  }
}
