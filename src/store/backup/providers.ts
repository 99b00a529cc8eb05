// What differs between s3:// and gs://: the address of a bucket, its region and its credentials.

import type { BucketLocation } from '../../base/addresses/backup-location.js';
import type { Disk } from '../../platform/files/disk.js';
import type { Clock } from '../../platform/time/clock.js';
import { findAwsCredentials } from './aws-credentials.js';
import {
  amazonDomain,
  bucketError,
  customEndpoint,
  endpointIn,
  regionOf,
  type Variables,
} from './aws-http.js';
import type { CredentialSource } from './credentials.js';
import { findGoogleCredentials } from './google-credentials.js';

export interface BucketAccess {
  /** Without a trailing slash. */
  readonly bucketUrl: string;
  readonly region: string;
  readonly credentials: CredentialSource;
}

/** Alibaba OSS and Tencent COS refuse path-style requests. */
const VIRTUAL_HOSTED_DOMAINS = /\.(?:aliyuncs\.com|myqcloud\.com|tencentcos\.cn)$/;
/** Wildcard certificates do not cover names with dots. */
const DNS_LABEL = /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/;

/** Sends no request. Rejects with E_BACKUP_PLACE if the configuration is incomplete. */
export async function accessTo(
  { scheme, bucket }: BucketLocation,
  env: Variables,
  disk: Disk,
  clock: Clock,
): Promise<BucketAccess> {
  if (scheme === 'gs') {
    const endpoint =
      endpointIn(env, 'STORAGE_EMULATOR_HOST', 'http://') ?? 'https://storage.googleapis.com';
    const credentials = findGoogleCredentials(env, disk, clock);
    return { bucketUrl: pathStyleUrl(endpoint, bucket), region: 'auto', credentials };
  }
  const region = regionOf(env);
  const credentials = await findAwsCredentials(env, disk, clock);
  return { bucketUrl: s3BucketUrl(bucket, region, env), region, credentials };
}

function s3BucketUrl(bucket: string, region: string, env: Variables): string {
  const custom = customEndpoint(env, 'S3');
  const endpoint = custom ?? `https://s3.${region}.${amazonDomain(region)}`;
  const style = env('AWS_S3_ADDRESSING_STYLE')?.trim().toLowerCase() || 'auto';
  if (!['auto', 'path', 'virtual'].includes(style)) {
    throw bucketError('AWS_S3_ADDRESSING_STYLE must be auto, path or virtual');
  }
  const isVirtual =
    style === 'auto'
      ? custom === null || VIRTUAL_HOSTED_DOMAINS.test(new URL(custom).hostname)
      : style === 'virtual';
  return isVirtual && DNS_LABEL.test(bucket)
    ? endpoint.replace('://', `://${bucket}.`)
    : pathStyleUrl(endpoint, bucket);
}

function pathStyleUrl(endpoint: string, bucket: string): string {
  return `${endpoint}/${encodeURIComponent(bucket)}`;
}
