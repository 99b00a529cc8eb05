// The vocabulary of the survey's second axis: some state, and the small calls that run beside it.

import type { Interface } from '../row.js';
import type { Site } from '../site.js';

/** The large state is this many times the small one. */
export const STATE_GROWTH = 10;

/** A call whose own work does not depend on the size of the state. */
export interface SmallCall<Input> {
  readonly interface: Interface;
  readonly feature: string;
  /** The most calls that are measured, after as many for warm-up. Defaults to 200. */
  readonly calls?: number;
  /** Preparation for this row alone, which is not measured. */
  before?(site: Site, input: Input): Promise<unknown>;
  /** Throws if the answer is wrong. `number` counts the row's calls from 0, including warm-up. */
  call(site: Site, number: number, input: Input): Promise<unknown>;
}

export interface State<Input = unknown> {
  /** What `size` counts, such as `users`. */
  readonly unit: string;
  /** The size of the small state. */
  readonly size: number;
  /** Additional flags of the members. */
  readonly flags?: readonly string[];
  /** How long the idle servers are measured. Defaults to 3 seconds. */
  readonly idleMs?: number;
  /** Fills a new cluster with `site.size` items. The mail programs that it starts are measured. */
  prepare(site: Site): Promise<Input>;
  /** Rows run in order on the same state. A filter can skip any, so none may need another. */
  readonly rows: readonly SmallCall<Input>[];
}

/** Infers the type of the rows' input from `prepare`. */
export function state<Input>(
  definition: Omit<State<Input>, 'rows'> & { readonly rows: readonly SmallCall<NoInfer<Input>>[] },
): State {
  return definition;
}

/** The name that filters match. */
export function nameBeside({ unit }: State, row: SmallCall<unknown>): string {
  return `${unit}, ${row.interface}: ${row.feature}`;
}
