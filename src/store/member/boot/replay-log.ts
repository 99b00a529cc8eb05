// Applies the committed prefix of a long log at start-up, straight from disk. The Raft core then
// starts with only the tail in memory, like a member that has been running all along.

import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/time/clock.js';
import { DISCARD_RESULTS } from '../../machine/machine.js';
import { Pacer } from '../../platform/pacer.js';
import type { SnapshotMeta } from '../../raft/types.js';
import { entryOf } from '../../replica/writes/core-entry.js';
import type { EntryApplier } from '../../replica/writes/entry-applier.js';
import type { RecordBatches } from '../../storage/read-log.js';

/** The node answers probes between slices. */
const SLICE_MS = 20;

/**
 * Resolves with the position of the last entry, or with `snapshot` if there is none. If the applier
 * is blocked, the machine stays behind that position, and the member starts in quarantine.
 */
export async function replayPrefix(
  prefix: RecordBatches,
  snapshot: SnapshotMeta | null,
  applier: EntryApplier,
  clock: Clock,
  logger: Logger,
): Promise<SnapshotMeta | null> {
  const begun = clock.monotonic();
  const pacer = new Pacer(clock, SLICE_MS);
  let applied = snapshot;
  let bytes = 0;
  for await (const records of prefix) {
    for (const logged of records) {
      const { index, term, membership } = entryOf(logged);
      if (!applier.isBlocked) applier.apply(logged, DISCARD_RESULTS);
      // A log without a snapshot begins with a membership.
      applied = { index, term, membership: membership ?? applied!.membership };
      bytes += logged.bytes.length;
      if (pacer.due) await pacer.rest();
    }
  }
  if (bytes > 0) {
    const ms = Math.round(clock.monotonic() - begun);
    logger.info('Log replayed from disk', { index: applied!.index, bytes, ms });
  }
  return applied;
}
