// What the subcommands that read data without a node print on the way, and when they fail.

import { OperationalError } from '../../base/errors.js';
import { formatText, type LogFields, type Logger } from '../../observe/logger.js';
import { DamageError } from '../../store/storage/storage-errors.js';

/** Prints a line at once. */
export type Warn = (line: string) => void;

export function loggerTo(warn: Warn): Pick<Logger, 'warn' | 'error'> {
  const as =
    (label: string) =>
    (event: string, fields: LogFields = {}) =>
      warn(formatText(label, 'restore', event, fields));
  return { warn: as('WARN'), error: as('ERROR') };
}

/** The advice of a damaged file is for a node that starts. */
export function withAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof DamageError)) return error;
  return new OperationalError(error.code, `${error.damage}. ${advice}`);
}
