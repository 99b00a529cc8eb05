// helios-cli backup verify: loads backups as restore does, and compares their digests with those
// that the members had.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { isoTime } from '../../platform/iso-time.js';
import { systemPlatform } from '../../platform/platform.js';
import type { Variables } from '../../store/backup/bucket.js';
import { catalogueOf, noBackupsError, type StoredBackup } from '../../store/backup/catalogue.js';
import { openTarget } from '../../store/backup/open-target.js';
import { type LoadedBackup, loadBackup } from '../../store/replica/boot/restore.js';
import { allCommands } from '../../store/server/commands/registry.js';
import { loggerTo, type Warn, withAdvice } from './messages.js';

export interface Verified {
  /** What restore takes. */
  readonly backup: string;
  /** Empty if it is whole. */
  readonly problem: string;
  readonly keys: number;
  /** The last entry. */
  readonly index: number;
  readonly time: string;
}

/** `from`: a place with backups, or one of them. */
export async function verify(
  from: string,
  env: Variables,
  warn: Warn,
): Promise<readonly Verified[]> {
  const place = await openTarget(from, systemPlatform.disk, env);
  const { backups, broken } = await catalogueOf(place);
  if (backups.length + broken.length === 0) throw await noBackupsError(place);
  const results: Verified[] = broken.map(({ folder, problem }) => {
    return { backup: folder === '' ? from : `${from}/${folder}`, problem, ...NOTHING };
  });
  for (const backup of backups) results.push(await verifyOne(backup, backups, warn));
  return results;
}

const NOTHING = { keys: 0, index: 0, time: '' };

async function verifyOne(
  backup: StoredBackup,
  all: readonly StoredBackup[],
  warn: Warn,
): Promise<Verified> {
  // The log of a backup leads to the next ones, so it must give the same state.
  const known = all.filter(({ about }) => about.cluster === backup.about.cluster);
  const options = { platform: systemPlatform, commands: allCommands, skipEntry: [] };
  try {
    const { keys, last }: LoadedBackup = await loadBackup(
      { ...options, logger: loggerTo(warn) },
      backup,
      known.map(({ about }) => about),
    );
    return {
      backup: backup.title,
      problem: '',
      keys,
      index: last.index,
      time: isoTime(last.time),
    };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    const problem = reasonOf(withAdvice(error, 'Use another backup.'));
    return { backup: backup.title, problem, ...NOTHING };
  }
}
