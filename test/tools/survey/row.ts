// The vocabulary of the survey: a data set, and the rows that call a feature on it.

import type { Site } from './site.js';

/** The large input of a data set is this many times the small one. */
export const GROWTH = 100;

export type Interface =
  'RESP' | 'HTTP' | 'gRPC' | 'library' | 'CLI' | 'dashboard' | 'SMTP' | 'policy';

/** An amount of data: keys, elements, jobs or events, and their total size. */
export interface Volume {
  readonly items: number;
  /** Defaults to 100 for each item. */
  readonly bytes?: number;
  /** How many requests the user sends one after the other. Defaults to 1. */
  readonly requests?: number;
  /** Time for which the user has asked the call to wait, such as a sampling interval. */
  readonly pauseMs?: number;
}

export interface Row<Input> {
  readonly interface: Interface;
  readonly feature: string;
  /** True if the same call also works against the baseline: Valkey, or Postfix for SMTP. */
  readonly hasPeer?: boolean;
  /** True for a user's own long command or script, which may keep other clients waiting. */
  readonly mayBlock?: boolean;
  /** What the call cannot avoid reading or writing. Defaults to all items of the data set. */
  volume?(size: number): Volume;
  /** Preparation for this row alone, which is not timed. */
  before?(site: Site, input: Input): Promise<unknown>;
  /**
   * The timed call. It throws if the answer is wrong. A check that needs further calls is returned
   * as a function, which is not timed.
   */
  call(site: Site, input: Input): Promise<unknown>;
  /** A cheap call of another client, for a server that is not the store. Repeated meanwhile. */
  probe?(site: Site, input: Input): Promise<unknown>;
}

export interface DataSet<Input = unknown> {
  /** What `size` counts, such as `keys`. */
  readonly unit: string;
  /** The size of the small input. */
  readonly size: number;
  /** Additional flags of the members. */
  readonly flags?: readonly string[];
  /**
   * Fills a flushed store with `site.size` items. It runs for the small input, then for the large
   * one on the same cluster. If a row has a peer, it also runs against Valkey.
   */
  prepare(site: Site): Promise<Input>;
  /** Rows run in order on the same input. A filter can skip any, so none may need another. */
  readonly rows: readonly Row<Input>[];
}

/** Infers the type of the rows' input from `prepare`. */
export function dataSet<Input>(
  definition: Omit<DataSet<Input>, 'rows'> & { readonly rows: readonly Row<NoInfer<Input>>[] },
): DataSet {
  return definition;
}

/** The name that filters match. */
export function nameOf(row: Pick<Row<unknown>, 'interface' | 'feature'>): string {
  return `${row.interface}: ${row.feature}`;
}
