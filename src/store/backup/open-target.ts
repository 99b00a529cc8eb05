// Opens a backup target from its path or URL.

import { isMistypedUrl, isUrl, parseBucketUrl } from '../../base/addresses/backup-location.js';
import type { Disk } from '../../platform/files/disk.js';
import type { Variables } from './bucket.js';
import { Directory } from './directory.js';
import type { BackupTarget } from './target.js';

/** True for every URL, including those that openTarget() refuses. */
export function isBucket(text: string): boolean {
  return isUrl(text);
}

/** `text`: a directory, or the URL of a bucket. Rejects with E_BACKUP_PLACE. */
export async function openTarget(text: string, disk: Disk, env: Variables): Promise<BackupTarget> {
  const location = parseBucketUrl(text);
  if (location === null) return openDirectory(text, disk);
  // Load the bucket client lazily.
  const { openBucket } = await import('./bucket.js');
  return openBucket(location, disk, env);
}

/** Like openTarget(), for reading: an existing path is accepted even if it resembles a URL. */
export async function openSource(text: string, disk: Disk, env: Variables): Promise<BackupTarget> {
  const isPath = isMistypedUrl(text) && (await disk.exists(text).catch(() => false));
  return isPath ? openDirectory(text, disk) : openTarget(text, disk, env);
}

function openDirectory(path: string, disk: Disk): Directory {
  return new Directory(disk, path.replace(/(?<=.)\/+$/, ''));
}
