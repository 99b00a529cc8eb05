// One-line faults that the simulator has to find, as patches of the sources. The number of seeds
// needed to find each shows how good the simulator is. Only build.mjs applies them, to a copy of
// the sources. `from` occurs exactly once in its file (cluster.test.ts checks it).

export interface Mutant {
  readonly name: string;
  /** Path below src/. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
  /** A profile of cluster/profiles.ts. */
  readonly profile: string;
}
