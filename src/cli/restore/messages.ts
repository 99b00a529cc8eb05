// Warnings and error messages of the subcommands that read data files offline.

import { OperationalError } from '../../base/errors.js';
import { isoTime } from '../../platform/time/iso-time.js';
import type { ReplayEnd } from '../../store/offline/directory-data.js';
import { DamageError } from '../../store/storage/storage-errors.js';

export const NEWER_LOG_ADVICE =
  "A member's data directory may have a newer log: pass it to --from. While the cluster runs, " +
  'scheduled backups catch up within backup_log_interval.';

export const ACCEPT_OLDER_ADVICE = 'To restore without the later writes, add --accept-older.';

/** Prints a warning immediately. */
export type Warn = (line: string) => void;

/** Throws if writes up to the restore point may be missing, unless the operator accepts that. */
export function checkLogEnd(
  { last, endsEarly, lostTail }: ReplayEnd,
  acceptsOlder: boolean,
  warn: Warn,
): void {
  const earlyEnd = `the log ends at ${isoTime(last.time)} (index ${last.index}), before --at`;
  const problem = lostTail ?? (endsEarly ? earlyEnd : null);
  if (problem === null) return;
  if (!acceptsOlder) {
    const advice = `${NEWER_LOG_ADVICE} ${ACCEPT_OLDER_ADVICE}`;
    throw new OperationalError('E_BACKUP', `${problem}. Later writes may be missing.\n${advice}`);
  }
  warn(`Warning: ${problem}. Any later writes are missing.`);
}

/** Replaces the advice in a DamageError, which is written for a starting node. */
export function withAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof DamageError)) return error;
  return new OperationalError(error.code, `${error.damage}. ${advice}`);
}
