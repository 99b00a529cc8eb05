// The place that an operator names.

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
  // Loaded only where it is used.
  const { openBucket } = await import('./bucket.js');
  return openBucket(text, disk, env);
}
