// Authorized requests to one bucket. Network errors, transient errors of the store and malformed
// replies are retried with exponential backoff.

import { AwsV4Signer } from 'aws4fetch';
import { nextBackoffMs } from '../../base/async/backoff.js';
import { OperationalError, reasonOf } from '../../base/errors.js';
import type { HttpReply } from '../../platform/http/http-client.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { awsRequest, bucketError } from './aws-http.js';
import type { Credentials } from './credentials.js';
import type { BucketAccess } from './providers.js';
import { rootOf, textOf } from './xml.js';

export interface S3Options extends BucketAccess {
  readonly bucket: string;
  /** `s3://bucket/prefix`, for messages. */
  readonly title: string;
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

  constructor(options: S3Options) {
    this.#options = options;
  }

  /** `parse` must throw if a successful reply is malformed. Rejects with OperationalError. */
  async send<T>(request: S3Request, parse: (reply: HttpReply) => T): Promise<T> {
    const { clock, title, credentials } = this.#options;
    let refused: Credentials | undefined;
    let backoffMs = 0;
    for (let attempt = 1; ; attempt++) {
      const isLast = attempt === ATTEMPTS_MAX;
      try {
        const current = await credentials.get(refused);
        const reply = await this.#sendOnce(request, current);
        if (isSuccess(request, reply)) return parse(reply);
        const code = textOf(reply.body.toString(), 'Code');
        if (isAlreadyDeleted(request, reply, code))
          return parse({ ...reply, body: Buffer.alloc(0) });
        if (!isLast && refused === undefined && mayBeStaleKey(reply.status, code)) {
          refused = current;
          continue;
        }
        if (isLast || !isTransient(reply.status, code)) throw this.#replyError(reply, code);
      } catch (error) {
        if (error instanceof OperationalError) throw error;
        if (isLast) {
          const { host } = new URL(this.#options.bucketUrl);
          throw bucketError(
            `a request to ${host} for ${title} failed ${ATTEMPTS_MAX} times: ${reasonOf(error)}`,
          );
        }
      }
      backoffMs = nextBackoffMs(backoffMs, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
      await pause(clock, backoffMs);
    }
  }

  async #sendOnce(request: S3Request, credentials: Credentials): Promise<HttpReply> {
    const { method, key, query = {}, headers = {}, body, objectBytes } = request;
    const path = key.split('/').map(encodeURIComponent).join('/');
    const words = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join('='));
    const url = `${this.#options.bucketUrl}/${path}${words.length === 0 ? '' : `?${words.join('&')}`}`;
    if ('bearerToken' in credentials) {
      const authorized = { ...headers, authorization: `Bearer ${credentials.bearerToken}` };
      return awsRequest(new URL(url), { method, headers: authorized, body }, objectBytes);
    }
    // The signer's error for an invalid header would quote the token.
    if (/[^ -~]/.test(credentials.accessKeyId + credentials.sessionToken)) {
      const { names } = this.#options.credentials;
      throw bucketError(`${names.key} or ${names.token} has a line break or an invalid character`);
    }
    const signed = await new AwsV4Signer({
      ...credentials,
      url,
      method,
      headers,
      region: this.#options.region,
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
    if (status <= 400 && region !== '' && region !== this.#options.region) {
      return `the bucket is in region ${region}, not ${this.#options.region}; set AWS_REGION=${region}`;
    }
    switch (code || status) {
      case 'InvalidAccessKeyId':
      case 'SignatureDoesNotMatch':
        return `${credentials.names.key} is wrong`;
      case 'ExpiredToken':
        return `${credentials.names.token} has expired`;
      case 'InvalidToken':
      case 'AuthenticationRequired':
      case 401:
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

/** Google answers 404 where Amazon answers 204, such as after a lost reply. */
function isAlreadyDeleted(
  { method }: S3Request,
  { status, body }: HttpReply,
  code: string,
): boolean {
  const isMissing = body.length === 0 || code === 'NoSuchKey' || code === 'NoSuchUpload';
  return method === 'DELETE' && status === 404 && isMissing;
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
  if (status === 401) return true;
  return code === '' ? status === 400 || status === 403 : STALE_KEY_CODES.test(code);
}
