// Reads and writes backup.json, the metadata file of a backup.

import { OperationalError } from '../../base/errors.js';
import { isoTime } from '../../platform/iso-time.js';
import type { CopyMetadata } from './copy.js';

/** Increase this when an older version would misread a backup. */
const FORMAT_VERSION = 1;

export interface BackupDescription extends CopyMetadata {
  /** Completion time on the writer's clock, as Unix time in ms. */
  readonly made: number;
}

export function formatDescription(description: BackupDescription): Buffer {
  const { time, made } = description;
  const [at, madeAt] = [time, made].map(isoTime);
  const text = JSON.stringify({ format: FORMAT_VERSION, ...description, at, madeAt }, null, 2);
  return Buffer.from(`${text}\n`);
}

const INTEGER_FIELDS = ['index', 'term', 'time', 'bytes', 'through', 'made'] as const;
const STRING_FIELDS = ['cluster', 'node', 'program', 'digest'] as const;

/** Throws E_BACKUP. `what` names the file in error messages. */
export function parseDescription(bytes: Buffer, what: string): BackupDescription {
  const fields = parseJsonObject(bytes);
  if (typeof fields?.format === 'number' && fields.format > FORMAT_VERSION) {
    throw new OperationalError(
      'E_FORMAT_VERSION',
      `${what} was written by a newer version of Helios (${String(fields.program)}): use that one`,
    );
  }
  const isValid =
    fields?.format === FORMAT_VERSION &&
    INTEGER_FIELDS.every((name) => Number.isSafeInteger(fields[name])) &&
    typeof (fields.ancestors ?? '') === 'string' &&
    Number.isSafeInteger(fields.forkIndex ?? 0) &&
    STRING_FIELDS.every((name) => typeof fields[name] === 'string');
  if (!isValid) throw new OperationalError('E_BACKUP', `${what} is damaged`);
  return fields as unknown as BackupDescription;
}

function parseJsonObject(bytes: Buffer): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(bytes.toString());
    return typeof value === 'object' ? (value as Record<string, unknown> | null) : null;
  } catch {
    return null;
  }
}
