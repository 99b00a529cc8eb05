// Retention may remove a backup while a command reads it. A removal begins with backup.json, so a
// file that is missing while backup.json exists is real damage.

import { OperationalError } from '../../base/errors.js';
import { listBackups, type StoredBackup } from './catalogue.js';
import { DESCRIPTION, SNAPSHOT, storedName } from './names.js';
import { oldestFirst } from './timelines.js';

/** The backup was removed while it was being read, and the target has a newer one. */
export class BackupReplacedError extends OperationalError {
  constructor(title: string) {
    super('E_BACKUP', `${title} was replaced by a newer backup while it was being read`);
  }
}

const ATTEMPTS_MAX = 5;

/** Other errors are about the contents of a file, which a removal does not explain. */
const READ_ERROR_CODES: ReadonlySet<string> = new Set(['E_BACKUP_PLACE', 'E_DISK']);

/** Rejects with the cause of `error`, which occurred while a file of `backup` was being read. */
export async function explainReadError(backup: StoredBackup, error: unknown): Promise<never> {
  if (!(error instanceof OperationalError) || !READ_ERROR_CODES.has(error.code)) throw error;
  throw (await findLoss(backup).catch(() => null)) ?? error;
}

/** Null if the backup still has all its files. */
async function findLoss(backup: StoredBackup): Promise<OperationalError | null> {
  const { place, folder, title, about, pieces } = backup;
  const listNames = async (): Promise<ReadonlySet<string>> =>
    new Set((await place.files(folder)).map(({ name }) => name));
  const names = await listNames();
  const needed = [storedName(SNAPSHOT, about.recipients), ...pieces.map(({ name }) => name)];
  const missing = needed.find((name) => !names.has(name));
  if (missing === undefined) return null;
  // The removal may have begun during the first listing.
  if ((await listNames()).has(DESCRIPTION))
    return new OperationalError('E_BACKUP', `${title} is damaged: ${missing} is missing`);
  const { backups } = await listBackups(place);
  const others = backups.filter((other) => other.about.cluster === about.cluster);
  // Retention never removes the newest backup, and an older one would lack writes.
  return oldestFirst([backup, ...others]).at(-1) === backup
    ? new OperationalError('E_BACKUP', `${title} was removed while it was being read`)
    : new BackupReplacedError(title);
}

/** Repeats `read`, which must list the backups itself, if retention removes one that it needs. */
export async function retryIfReplaced<T>(
  read: () => Promise<T>,
  onRetry: (reason: string) => void = () => {},
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof BackupReplacedError)) throw error;
      if (attempt === ATTEMPTS_MAX) {
        const problem = `Retention removed a backup during each of ${ATTEMPTS_MAX} attempts to read it`;
        throw new OperationalError('E_BACKUP', `${problem}. Raise backup_keep or backup_interval.`);
      }
      onRetry(error.message);
    }
  }
}
