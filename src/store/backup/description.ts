// Reads and writes backup.json, the metadata file of a backup.

import { OperationalError } from '../../base/errors.js';
import { parseJson } from '../../base/text/json.js';
import { isoTime } from '../../platform/time/iso-time.js';
import type { CopyMetadata } from './copy.js';

/** Add a format when an older version would misread a backup. Every version reads format 1. */
const PLAIN_FORMAT = 1;
const ENCRYPTED_FORMAT = 2;

export interface BackupDescription extends CopyMetadata {
  /** Completion time on the writer's clock, as Unix time in ms. */
  readonly made: number;
  /** The public keys to which the snapshot and the log are encrypted. Missing for clear text. */
  readonly recipients?: readonly string[];
  /** The size of the encrypted snapshot. `bytes` is its size in clear text. */
  readonly encryptedBytes?: number;
  /** The total size of the stored log files up to `through`. Missing before version 0.9.0. */
  readonly logBytes?: number;
  /** The backup has every write acknowledged before this time. Missing before version 0.12.0. */
  readonly currentAt?: number;
}

export function formatDescription(description: BackupDescription): Buffer {
  const { time, made } = description;
  const [at, madeAt] = [time, made].map(isoTime);
  const format = description.recipients === undefined ? PLAIN_FORMAT : ENCRYPTED_FORMAT;
  const text = JSON.stringify({ format, ...description, at, madeAt }, null, 2);
  return Buffer.from(`${text}\n`);
}

const INTEGER_FIELDS = ['index', 'term', 'time', 'bytes', 'through', 'made'] as const;
const STRING_FIELDS = ['cluster', 'node', 'program', 'digest'] as const;

/** Throws E_BACKUP. `what` names the file in error messages. */
export function parseDescription(bytes: Buffer, what: string): BackupDescription {
  const fields = parseJsonObject(bytes);
  if (typeof fields?.format === 'number' && fields.format > ENCRYPTED_FORMAT) {
    throw new OperationalError(
      'E_FORMAT_VERSION',
      `${what} was written by a newer version of Helios (${String(fields.program)}): use that one`,
    );
  }
  const isValid =
    fields !== null &&
    fitsFormat(fields) &&
    INTEGER_FIELDS.every((name) => Number.isSafeInteger(fields[name])) &&
    typeof (fields.ancestors ?? '') === 'string' &&
    Number.isSafeInteger(fields.forkIndex ?? 0) &&
    Number.isSafeInteger(fields.logBytes ?? 0) &&
    Number.isSafeInteger(fields.currentAt ?? 0) &&
    STRING_FIELDS.every((name) => typeof fields[name] === 'string');
  if (!isValid) throw new OperationalError('E_BACKUP', `${what} is damaged`);
  return fields as unknown as BackupDescription;
}

function fitsFormat({ format, recipients, encryptedBytes }: Record<string, unknown>): boolean {
  if (format === PLAIN_FORMAT) return recipients === undefined && encryptedBytes === undefined;
  return (
    format === ENCRYPTED_FORMAT &&
    Number.isSafeInteger(encryptedBytes) &&
    Array.isArray(recipients) &&
    recipients.length > 0 &&
    recipients.every((recipient) => typeof recipient === 'string')
  );
}

function parseJsonObject(bytes: Buffer): Record<string, unknown> | null {
  const value = parseJson(bytes.toString());
  return typeof value === 'object' ? (value as Record<string, unknown> | null) : null;
}
