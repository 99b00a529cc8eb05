// Interprets the errors of AUDIT.NOTE, with which programs add to the store's audit log.

import { reasonOf } from '../../base/errors.js';

/** True if the store lacks the command: it is Redis, Valkey or an older Helios. */
export function isAuditUnsupported(error: unknown): boolean {
  return /unknown command|needs feature level/i.test(reasonOf(error));
}
