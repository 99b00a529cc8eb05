// Warnings and error messages of the subcommands that read data files offline.

import { OperationalError } from '../../base/errors.js';
import { formatText, type LogFields, type Logger } from '../../observe/logger.js';
import { DamageError } from '../../store/storage/storage-errors.js';

export const NEWER_LOG_ADVICE =
  "A member's data directory has the newer log: pass it to --from. While the cluster runs, " +
  'scheduled backups catch up within backup_log_interval.';

/** Prints a warning immediately. */
export type Warn = (line: string) => void;

export function warningLogger(warn: Warn): Pick<Logger, 'warn' | 'error'> {
  const as =
    (label: string) =>
    (event: string, fields: LogFields = {}) =>
      warn(formatText(label, 'restore', event, fields));
  return { warn: as('WARN'), error: as('ERROR') };
}

/** Replaces the advice in a DamageError, which is written for a starting node. */
export function withAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof DamageError)) return error;
  return new OperationalError(error.code, `${error.damage}. ${advice}`);
}
