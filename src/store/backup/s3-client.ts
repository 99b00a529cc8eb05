// Signed requests to one S3 bucket. Network errors, transient errors of the store and malformed
// replies are retried with exponential backoff.

import { AwsV4Signer } from 'aws4fetch';
import { nextBackoffMs } from '../../base/backoff.js';
import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import type { HttpReply } from '../../platform/http-client.js';
import type { CredentialSource } from './aws-credentials.js';
import { awsRequest, bucketError, customEndpoint, regionOf, type Variables } from './aws-http.js';
import { rootOf, textOf } from './xml.js';

export interface S3Options {
  readonly bucket: string;
  /** `s3://bucket/prefix`, for messages. */
  readonly title: string;
  readonly env: Variables;
  readonly credentials: CredentialSource;
  readonly clock: Clock;
}

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Set for a download: the size of the whole object. */
  readonly objectBytes?: number;
}

const ATTEMPTS_MAX = 5;
const BACKOFF_MS_MIN = 400;
const BACKOFF_MS_MAX = 3_200;

/** BadDigest and IncompleteBody mean that the request was damaged in transit. */
const TRANSIENT_CODES =
  /^(?:RequestTimeout|InternalError|SlowDown|ServiceUnavailable|OperationAborted|BadDigest|IncompleteBody)$/;
const STALE_KEY_CODES = /^(?:ExpiredToken|InvalidToken|TokenRefreshRequired|InvalidAccessKeyId)$/;
const STORAGE_FULL_CODES = /^(?:QuotaExceeded|XMinioStorageFull)$/;

export class S3Client {
  readonly #options: S3Options;
  readonly #region: string;
  readonly #bucketUrl: string;

  constructor(options: S3Options) {
    this.#options = options;
    this.#region = regionOf(options.env);
    this.#bucketUrl = bucketUrl(options.bucket, this.#region, customEndpoint(options.env, 'S3'));
  }

  /** `parse` must throw if a successful reply is malformed. Rejects with OperationalError. */
  async send<T>(request: S3Request, parse: (reply: HttpReply) => T): Promise<T> {
    const { clock, title, credentials } = this.#options;
    let hasRefreshed = false;
    let backoffMs = 0;
    for (let attempt = 1; ; attempt++) {
      const isLast = attempt === ATTEMPTS_MAX;
      try {
        const reply = await this.#sendOnce(request);
        if (isSuccess(request, reply)) return parse(reply);
        const code = textOf(reply.body.toString(), 'Code');
        if (!isLast && !hasRefreshed && mayBeStaleKey(reply.status, code)) {
          await credentials.get(true);
          hasRefreshed = true;
          continue;
        }
        if (isLast || !isTransient(reply.status, code)) throw this.#replyError(reply, code);
      } catch (error) {
        if (error instanceof OperationalError) throw error;
        if (isLast) {
          const { host } = new URL(this.#bucketUrl);
          throw bucketError(
            `a request to ${host} for ${title} failed ${ATTEMPTS_MAX} times: ${reasonOf(error)}`,
          );
        }
      }
      backoffMs = nextBackoffMs(backoffMs, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
      await pause(clock, backoffMs);
    }
  }

  async #sendOnce(request: S3Request): Promise<HttpReply> {
    const { method, key, query = {}, headers = {}, body, objectBytes } = request;
    const path = key.split('/').map(encodeURIComponent).join('/');
    const words = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join('='));
    const signed = await new AwsV4Signer({
      ...(await this.#options.credentials.get(false)),
      url: `${this.#bucketUrl}/${path}${words.length === 0 ? '' : `?${words.join('&')}`}`,
      method,
      headers,
      region: this.#region,
      service: 's3',
    }).sign();
    return awsRequest(
      signed.url,
      { method, headers: Object.fromEntries(signed.headers), body },
      objectBytes,
    );
  }

  #replyError(reply: HttpReply, code: string): OperationalError {
    const isFull = reply.status === 507 || STORAGE_FULL_CODES.test(code);
    const why = isFull ? 'it is full, or the quota is used up' : this.#explainError(reply, code);
    return new OperationalError(
      isFull ? 'E_BACKUP_FULL' : 'E_BACKUP_PLACE',
      `the object store refuses ${this.#options.title}: ${why}`,
    );
  }

  #explainError({ status, headers, body }: HttpReply, code: string): string {
    const { bucket, credentials } = this.#options;
    const xml = body.toString();
    const region = headers['x-amz-bucket-region'] ?? textOf(xml, 'Region');
    if (status <= 400 && region !== '' && region !== this.#region) {
      return `the bucket is in region ${region}, not ${this.#region}; set AWS_REGION=${region}`;
    }
    switch (code || status) {
      case 'InvalidAccessKeyId':
      case 'SignatureDoesNotMatch':
        return `${credentials.names.key} is wrong`;
      case 'ExpiredToken':
        return `${credentials.names.token} has expired`;
      case 'InvalidToken':
        return `${credentials.names.token} is wrong`;
      case 'RequestTimeTooSkewed':
        return 'the clock of this machine is wrong by more than 15 minutes';
      case 'PermanentRedirect':
        return `the bucket is served by ${textOf(xml, 'Endpoint') || 'another endpoint'}; check AWS_REGION`;
      case 'NoSuchBucket':
        return `there is no bucket ${bucket}`;
      case 'AccessDenied':
      case 403:
        return 'access is denied';
      case 'NoSuchKey':
      case 404:
        return 'there is no such object';
      default:
        return `status ${status} ${code} ${textOf(xml, 'Message')}`.trim();
    }
  }
}

/** S3 reports an error that occurs after it has sent the status line in the body of a 200. */
function isSuccess({ objectBytes }: S3Request, { status, body }: HttpReply): boolean {
  return status < 300 && (objectBytes !== undefined || rootOf(body.toString()) !== 'Error');
}

function isTransient(status: number, code: string): boolean {
  return (
    TRANSIENT_CODES.test(code) ||
    status === 408 ||
    status === 429 ||
    (status >= 500 && status !== 507)
  );
}

/** The reply to HEAD has no body, and so no error code. */
function mayBeStaleKey(status: number, code: string): boolean {
  return code === '' ? status === 400 || status === 403 : STALE_KEY_CODES.test(code);
}

/** Custom endpoints use path-style addressing. */
function bucketUrl(bucket: string, region: string, endpoint: string | null): string {
  if (endpoint !== null) return `${endpoint}/${bucket}`;
  // Amazon's wildcard certificate does not cover bucket names with dots.
  return bucket.includes('.')
    ? `https://s3.${region}.amazonaws.com/${bucket}`
    : `https://${bucket}.s3.${region}.amazonaws.com`;
}
