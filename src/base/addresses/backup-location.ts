// Parses where backups go: a directory, or the URL of a bucket. No other URL is a directory.

import { OperationalError, reasonOf } from '../errors.js';

export interface BucketLocation {
  readonly scheme: 's3' | 'gs';
  readonly bucket: string;
  /** The key prefix: empty, or ending in a slash. */
  readonly prefix: string;
  /** The URL without a trailing slash. */
  readonly title: string;
}

/** The environment variable of the setting backup_credentials. Commands read it too. */
export const CREDENTIALS_VARIABLE = 'HELIOS_BACKUP_CREDENTIALS';

const URL_PATTERN = /^\s*([a-z][a-z\d+.-]*):\/\/(.*)$/is;
/** A known scheme with the wrong punctuation, such as s3:/bucket, s3:bucket or s3//bucket. */
const MISTYPED_PATTERN = /^\s*(s3|gs)(?::(?!\/\/)|;?\/\/)/i;

export function isUrl(text: string): boolean {
  return URL_PATTERN.test(text);
}

export function isMistypedUrl(text: string): boolean {
  return MISTYPED_PATTERN.test(text);
}

/** False if backups that are written to `text` go to a directory. */
export function isMeantAsUrl(text: string): boolean {
  return isUrl(text) || isMistypedUrl(text);
}

/** Why parseBucketUrl() refuses `text`; empty if it does not. */
export function locationProblem(text: string): string {
  try {
    parseBucketUrl(text);
    return '';
  } catch (error) {
    return reasonOf(error);
  }
}

/**
 * Null for a directory. Throws E_BACKUP_PLACE for a URL that names no supported bucket. The message
 * never quotes such a URL, which may contain a password or a signature.
 */
export function parseBucketUrl(text: string): BucketLocation | null {
  const intended = MISTYPED_PATTERN.exec(text)?.[1]?.toLowerCase();
  if (intended !== undefined) {
    throw locationError(
      `the URL is mistyped: expected ${intended}://bucket/prefix, or ./ before a directory of that name`,
    );
  }
  const [, typed, rest = ''] = URL_PATTERN.exec(text) ?? [];
  if (typed === undefined) return null;
  const scheme = typed.toLowerCase();
  if (scheme !== 's3' && scheme !== 'gs') {
    throw locationError(
      `${scheme}:// is not supported for backups: expected a directory, s3://bucket/prefix or ` +
        `gs://bucket/prefix${/^https?$/.test(scheme) ? '. Put the address of an S3-compatible store in AWS_ENDPOINT_URL' : ''}`,
    );
  }
  // A secret key may contain slashes.
  if (/^[^/]*(?::.*)?@/s.test(rest)) {
    throw locationError(`the ${scheme}:// URL must not contain credentials`);
  }
  // In s3://, a question mark has always been part of the prefix.
  if (scheme === 'gs' && rest.includes('?')) {
    throw locationError('the gs:// URL takes no options: set them in environment variables');
  }
  // The store judges the name. These characters would change the meaning of a request's URL.
  const [, bucket, path = ''] = /^(?!\.\.?(?:\/|$))([^/?#]+)\/?(.*?)\/*$/.exec(rest) ?? [];
  if (bucket === undefined) {
    throw locationError(`the URL names no bucket: expected ${scheme}://bucket/prefix`);
  }
  const title = `${scheme}://${rest.replace(/\/+$/, '')}`;
  return { scheme, bucket, prefix: path === '' ? '' : `${path}/`, title };
}

function locationError(problem: string): OperationalError {
  return new OperationalError('E_BACKUP_PLACE', problem);
}
