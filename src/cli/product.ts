// What the store's subcommands must know about a product that keeps its data in the store.

import type { ProductChecks } from '../diagnostics/diagnose.js';
import type { Database } from '../store/keyspace/database.js';
import type { CliCall, Flags, SubcommandOption } from './frame/subcommand.js';
import type { LiveCluster } from './restore/live-cluster.js';

export interface CliProduct {
  /** Names the prefix of the product's keys. */
  readonly namespaceOption: SubcommandOption;
  namespaceOf(given: Flags): string;
  /** For `status` and `doctor`. */
  readonly checks: ProductChecks;
  /** True if the product writes this key merely because it runs, so that the key is not data. */
  isBookkeepingKey(key: string): boolean;
  /** A flag of `restore --match` that turns the merger off. */
  readonly skipMergeOption: SubcommandOption;
  openMerger(call: CliCall, cluster: LiveCluster): Promise<KeyMerger>;
}

/** `restore --match` skips the keys in a product's namespace, which the product may merge. */
export interface KeyMerger {
  accepts(key: string): boolean;
  /**
   * `time` is that of the backup, and `isChosenPoint` is true if the backup has reached --at.
   * Resolves with false if the keys were skipped.
   */
  merge(
    backup: Database,
    keys: readonly string[],
    time: number,
    isChosenPoint: boolean,
  ): Promise<boolean>;
  /** `verb` is "Restored", or its form for a dry run. */
  report(verb: string): MergeReport;
}

export interface MergeReport {
  readonly lines: readonly string[];
  /** Fields for the JSON output. */
  readonly data: object;
  readonly hasMerged: boolean;
  /** False makes `restore` exit with 1. */
  readonly isComplete: boolean;
}
