// Counts what a restore of keys has done, and reports it to the operator.

import { bytesText, pluralize } from '../../base/text/quantities.js';
import { isoTime } from '../../platform/time/iso-time.js';
import type { TimedIndex } from '../../store/backup/moment.js';
import { type Answer, STATUS } from '../frame/subcommand.js';
import { quoteKey } from '../import/large-values.js';
import type { KeyMerger } from '../product.js';

const EXPLANATIONS = {
  created: 'created',
  replaced: 'overwritten',
  kept: 'already in the cluster and kept; --replace overwrites them',
  expired: 'expired since',
  skipped: 'skipped: mail, queue, coordination and change feed keys cannot be merged key by key',
} as const;

export type KeyOutcome = keyof typeof EXPLANATIONS;

const DRY_RUN_EXPLANATIONS = {
  ...EXPLANATIONS,
  created: 'missing from the cluster',
} as const;

const EXAMPLES_MAX = 5;

export class KeyRestoreReport {
  readonly #sources: { from: string; index: number; time: string | null }[] = [];
  readonly #counts: Record<KeyOutcome, number> = {
    created: 0,
    replaced: 0,
    kept: 0,
    expired: 0,
    skipped: 0,
  };
  readonly #examples: { outcome: KeyOutcome; line: string }[] = [];
  #bytes = 0;

  get written(): number {
    return this.#counts.created + this.#counts.replaced;
  }

  /** The files of Redis have the time 0. */
  addSource(from: string, { index, time }: TimedIndex): void {
    this.#sources.push({ from, index, time: time === 0 ? null : isoTime(time) });
  }

  add(outcome: KeyOutcome, db: number, key: string, valueBytes = 0): void {
    if (outcome === 'created' || outcome === 'replaced') this.#bytes += key.length + valueBytes;
    if (++this.#counts[outcome] > EXAMPLES_MAX) return;
    const where = db === 0 ? '' : ` (database ${db})`;
    this.#examples.push({ outcome, line: `    ${quoteKey(key)}${where}` });
  }

  /** `missingSlots` lists the slots that the source lacks, and is usually empty. */
  answer(dryRun: boolean, missingSlots: string, merger: KeyMerger): Answer {
    const { written: restored } = this;
    const lines = this.#sources.map(({ from, index, time }) =>
      time === null ? `Read ${from}.` : `Read ${from} up to entry ${index} of ${time}.`,
    );
    const verb = dryRun ? 'Dry run: would restore' : 'Restored';
    lines.push(`${verb} ${pluralize(restored, 'key')} (${bytesText(this.#bytes)}).`);
    const explanations = dryRun ? DRY_RUN_EXPLANATIONS : EXPLANATIONS;
    for (const [outcome, count] of Object.entries(this.#counts)) {
      if (count === 0) continue;
      lines.push(`  ${pluralize(count, 'key')} ${explanations[outcome as KeyOutcome]}`);
      lines.push(
        ...this.#examples.filter((each) => each.outcome === outcome).map(({ line }) => line),
      );
      if (count > EXAMPLES_MAX) lines.push('    ...');
    }
    const merged = merger.report(verb);
    lines.push(...merged.lines);
    if (this.#examples.length === 0 && !merged.hasMerged) {
      lines.push(
        'No key matched at that point. "helios-cli log KEY" shows when a key was deleted; give --at an earlier time.',
      );
    }
    if (missingSlots !== '') {
      lines.push(
        `The source lacks slots ${missingSlots}. Repeat the command with the backups of the shards that owned them.`,
      );
    }
    return {
      lines,
      data: {
        dryRun,
        restored,
        ...this.#counts,
        bytes: this.#bytes,
        missingSlots,
        ...merged.data,
        sources: this.#sources,
      },
      status: missingSlots === '' && merged.isComplete ? STATUS.done : STATUS.failed,
    };
  }
}
