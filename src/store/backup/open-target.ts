// Opens a backup target from its path or URL.

import type { Disk } from '../../platform/disk.js';
import type { Variables } from './bucket.js';
import { Directory } from './directory.js';
import type { BackupTarget } from './target.js';

export function isBucket(text: string): boolean {
  return /^s3:\/\//i.test(text);
}

/** `text`: a directory, or `s3://bucket/prefix`. Rejects with E_BACKUP_PLACE. */
export async function openTarget(text: string, disk: Disk, env: Variables): Promise<BackupTarget> {
  if (!isBucket(text)) return new Directory(disk, text.replace(/(?<=.)\/+$/, ''));
  // Load the S3 client lazily.
  const { openBucket } = await import('./bucket.js');
  return openBucket(text, disk, env);
}
