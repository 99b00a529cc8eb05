// Opens a backup target from its path or URL.

import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Disk } from '../../platform/disk.js';
import type { Variables } from './bucket.js';
import { Directory } from './directory.js';
import { isUrl, parseBucketUrl } from './location.js';
import type { BackupTarget } from './target.js';

/** True for every URL, including those that openTarget() refuses. */
export function isBucket(text: string): boolean {
  return isUrl(text);
}

/** `text`: a directory, or the URL of a bucket. Rejects with E_BACKUP_PLACE. */
export async function openTarget(text: string, disk: Disk, env: Variables): Promise<BackupTarget> {
  try {
    const location = parseBucketUrl(text);
    if (location === null) return new Directory(disk, text.replace(/(?<=.)\/+$/, ''));
    // Load the bucket client lazily.
    const { openBucket } = await import('./bucket.js');
    return await openBucket(location, disk, env);
  } catch (error) {
    // Before 0.11.0, every URL except s3:// was a relative path.
    const folder = `./${text.slice(0, text.indexOf(':') + 1)}`;
    if (!(await disk.exists(folder).catch(() => false))) throw error;
    throw new OperationalError(
      'E_BACKUP_PLACE',
      `${reasonOf(error)}. An earlier version wrote backups below the local directory ${folder}/; ` +
        'pass their path to --from to restore them',
    );
  }
}
