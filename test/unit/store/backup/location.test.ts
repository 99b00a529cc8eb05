// Which backup locations are directories, which are buckets, and which are refused.

import { expect, it } from 'vitest';
import { systemDisk } from '../../../../src/platform/disk.js';
import { parseBucketUrl } from '../../../../src/store/backup/location.js';
import { openTarget } from '../../../../src/store/backup/open-target.js';

it.each([
  'backups',
  '/mnt/nfs:/a',
  './gs://company/helios',
  'gs:/company/helios',
  '2026-01-01T10:00',
])('%s is a directory', (text) => expect(parseBucketUrl(text)).toBeNull());

it.each([
  ['gs://company_backups/a/b//', 'company_backups', 'a/b/'],
  [' S3://Old_Name', 'Old_Name', ''],
  ['s3://tenant:bucket/a', 'tenant:bucket', 'a/'],
  ['s3://bucket/ann@host/10:00?', 'bucket', 'ann@host/10:00?/'],
  [`gs://${'a.'.repeat(110)}bc`, `${'a.'.repeat(110)}bc`, ''],
])('%s is a bucket', (text, bucket, prefix) => {
  expect(parseBucketUrl(text)).toMatchObject({ bucket, prefix });
});

it.each([
  ['abs://container/hush', 'abs:// is not supported'],
  ['https://account.example/container?sig=hush', 'AWS_ENDPOINT_URL'],
  ['s3://key:hush/hush@bucket/a', 'must not contain credentials'],
  ['gs://bucket/a?CREDENTIALS=hush', 'takes no options'],
  ['gs:///hush', 'names no bucket'],
  ['s3://../hush', 'names no bucket'],
])('refuses %s without quoting it', async (text, cause) => {
  const failure = await openTarget(text, systemDisk, () => undefined).catch(String);
  expect(failure).toContain(cause);
  expect(failure).not.toContain('hush');
});

it('names the directory in which an earlier version has left the backups of a URL', async () => {
  const disk = { ...systemDisk, exists: async (path: string) => path === './gs:' };
  await expect(openTarget('gs://company', disk, () => undefined)).rejects.toThrow(
    'directory ./gs:/',
  );
});
