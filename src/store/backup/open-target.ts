// Opens a backup target from its path or URL.

import { isMistypedUrl, isUrl, parseBucketUrl } from '../../base/backup-location.js';
import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Disk } from '../../platform/disk.js';
import type { Variables } from './bucket.js';
import { Directory } from './directory.js';
import type { BackupTarget } from './target.js';

/** True for every URL, including those that openTarget() refuses. */
export function isBucket(text: string): boolean {
  return isUrl(text);
}

/** `text`: a directory, or the URL of a bucket. Rejects with E_BACKUP_PLACE. */
export async function openTarget(text: string, disk: Disk, env: Variables): Promise<BackupTarget> {
  const hint = await legacyDirectoryHint(text, disk);
  try {
    const location = parseBucketUrl(text);
    if (location === null) return openDirectory(text, disk);
    // Load the bucket client lazily.
    const { openBucket } = await import('./bucket.js');
    const bucket = await openBucket(location, disk, env);
    if (hint !== '') bucket.absence = async () => `has no backups. ${hint}`;
    return bucket;
  } catch (error) {
    if (hint === '') throw error;
    throw new OperationalError('E_BACKUP_PLACE', `${reasonOf(error)}. ${hint}`);
  }
}

/** Like openTarget(), for reading: an existing path is accepted even if it resembles a URL. */
export async function openSource(text: string, disk: Disk, env: Variables): Promise<BackupTarget> {
  const isPath = isMistypedUrl(text) && (await disk.exists(text).catch(() => false));
  return isPath ? openDirectory(text, disk) : openTarget(text, disk, env);
}

function openDirectory(path: string, disk: Disk): Directory {
  return new Directory(disk, path.replace(/(?<=.)\/+$/, ''));
}

/** Before 0.11.0, everything except s3:// was a path. Empty if no such directory exists. */
async function legacyDirectoryHint(text: string, disk: Disk): Promise<string> {
  const folder = `./${text.split('/')[0]}`;
  const wasPath = isMistypedUrl(text) || (isUrl(text) && !text.startsWith('s3://'));
  if (!wasPath || !(await disk.exists(isUrl(text) ? folder : text).catch(() => false))) return '';
  return (
    `An earlier version wrote backups below the local directory ${folder}/; ` +
    'pass their path to --from to restore them'
  );
}
