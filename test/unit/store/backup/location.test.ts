// Which backup locations are directories, which are buckets, and which are refused.

import { expect, it } from 'vitest';
import { parseBucketUrl } from '../../../../src/base/addresses/backup-location.js';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { openSource, openTarget } from '../../../../src/store/backup/open-target.js';

it.each([
  'backups',
  '/mnt/nfs:/a',
  './gs://company/helios',
  './s3:/bucket/helios',
  'backups:2027',
  's3/backups',
  's3-old//backups',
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
  ['s3:/bucket/hush', 'mistyped: expected s3://'],
  ['GS:/bucket/hush', 'mistyped: expected gs://'],
  ['s3//bucket/hush', 'mistyped'],
  ['s3:bucket/hush', 'mistyped'],
  ['gs:///hush', 'names no bucket'],
  ['s3://../hush', 'names no bucket'],
])('refuses %s without quoting it', async (text, cause) => {
  const failure = await openTarget(text, systemDisk, () => undefined).catch(String);
  expect(failure).toContain(cause);
  expect(failure).not.toContain('hush');
});

it('names no such directory for s3://, which has always been a bucket', async () => {
  const disk = { ...systemDisk, exists: async (path: string) => path === './s3:' };
  const failure = await openTarget('s3://company', disk, () => undefined).catch(String);
  expect(failure).toContain('needs AWS_ACCESS_KEY_ID');
  expect(failure).not.toContain('earlier version');
});

it('reads, but does not write, an existing directory that resembles a URL', async () => {
  const disk = { ...systemDisk, exists: async (path: string) => path === 'gs:/old' };
  const env = () => undefined;
  expect((await openSource('gs:/old', disk, env)).title).toBe('gs:/old');
  await expect(openSource('gs:/other', disk, env)).rejects.toThrow('mistyped');
  await expect(openTarget('gs:/old', disk, env)).rejects.toThrow('mistyped');
});
