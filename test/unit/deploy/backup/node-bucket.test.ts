// The address and identity with which a workstation reads a node's bucket. No request is sent.

import { expect, it } from 'vitest';
import { parseBucketUrl } from '../../../../src/base/addresses/backup-location.js';
import { workstationVariables } from '../../../../src/deploy/backup/node-bucket.js';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { accessTo } from '../../../../src/store/backup/providers.js';

const KEYS = ['AWS', 'GS']
  .map((cloud) => `${cloud}_ACCESS_KEY_ID=node\n${cloud}_SECRET_ACCESS_KEY=secret\n`)
  .join('');
const EXPORTED = 'http://127.0.0.1:1';
const OWN = 'http://127.0.0.1:2';

function accessWith(scheme: string, lines: string, exported: Record<string, string>) {
  const files = { '/etc/helios/backup.env': Buffer.from(KEYS + lines).toString('base64') };
  const env = workstationVariables({ files }, (name) => exported[name]);
  return accessTo(parseBucketUrl(`${scheme}://bucket`)!, env, systemDisk, systemClock);
}

it.each([
  ['s3', 'AWS_ENDPOINT_URL_S3', '', EXPORTED],
  ['s3', 'AWS_ENDPOINT_URL', '', EXPORTED],
  ['s3', 'AWS_ENDPOINT_URL', 'AWS_ENDPOINT_URL=', EXPORTED],
  ['s3', 'AWS_ENDPOINT_URL_S3', `AWS_ENDPOINT_URL=${OWN}`, OWN],
  ['gs', 'STORAGE_EMULATOR_HOST', '', EXPORTED],
  ['gs', 'STORAGE_EMULATOR_HOST', `STORAGE_EMULATOR_HOST=${OWN}`, OWN],
])('%s:// with an exported %s and "%s" in backup.env', async (scheme, name, lines, endpoint) => {
  const { bucketUrl, credentials } = await accessWith(scheme, lines, {
    [name]: EXPORTED,
    AWS_ACCESS_KEY_ID: 'operator',
    AWS_SESSION_TOKEN: 'operator',
    GS_ACCESS_KEY_ID: 'operator',
  });
  expect(bucketUrl).toBe(`${endpoint}/bucket`);
  expect(await credentials.get()).toMatchObject({ accessKeyId: 'node', sessionToken: '' });
});

it('takes an exported region only with an exported endpoint, if backup.env has none', async () => {
  const region = { AWS_REGION: 'exported' };
  const both = { ...region, AWS_ENDPOINT_URL: EXPORTED };
  expect((await accessWith('s3', '', both)).region).toBe('exported');
  expect((await accessWith('s3', 'AWS_DEFAULT_REGION=own', both)).region).toBe('own');
  expect((await accessWith('s3', '', region)).region).toBe('us-east-1');
});
