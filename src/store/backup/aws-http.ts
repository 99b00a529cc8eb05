// HTTP helpers for object stores: endpoint URLs, and reading a reply with size and time limits.

import { OperationalError } from '../../base/errors.js';
import { type HttpCall, type HttpReply, httpRequest } from '../../platform/http/http-client.js';

/** The value of an environment variable. */
export type Variables = (name: string) => string | undefined;

const SILENCE_MS_MAX = 120_000;
/** Far more than a listing of 1,000 keys needs. */
const XML_BYTES_MAX = 16 * 2 ** 20;

/**
 * Rejects if the connection fails at any point before the last byte. `objectBytes` is the size of
 * the object that is being downloaded, if any.
 */
export function awsRequest(
  url: URL,
  call: Pick<HttpCall, 'method' | 'headers' | 'body'>,
  objectBytes = 0,
): Promise<HttpReply> {
  return httpRequest(url, {
    ...call,
    headers: { 'user-agent': 'helios', ...call.headers },
    timeoutMs: SILENCE_MS_MAX,
    timesOutOnSilence: true,
    bytesMax: Math.max(objectBytes, XML_BYTES_MAX),
    keepAlive: true,
  });
}

export function regionOf(env: Variables): string {
  return env('AWS_REGION') || env('AWS_DEFAULT_REGION') || 'us-east-1';
}

/** The configured endpoint without a trailing slash; null if Amazon's own applies. */
export function customEndpoint(env: Variables, service: 'S3' | 'STS'): string | null {
  return endpointIn(env, `AWS_ENDPOINT_URL_${service}`) ?? endpointIn(env, 'AWS_ENDPOINT_URL');
}

/** The domain of the AWS partition that has this region. */
export function amazonDomain(region: string): string {
  if (region.startsWith('cn-')) return 'amazonaws.com.cn';
  return region.startsWith('eusc-') ? 'amazonaws.eu' : 'amazonaws.com';
}

/** The URL in `variable` without a trailing slash, or null. A bare host gets `defaultScheme`. */
export function endpointIn(env: Variables, variable: string, defaultScheme = ''): string | null {
  const text = env(variable)?.trim();
  if (!text) return null;
  const endpoint = text.includes('://') ? text : defaultScheme + text;
  if (!/^https?:\/\//.test(endpoint) || !URL.canParse(endpoint)) {
    throw bucketError(`${variable} is not an http:// or https:// URL`);
  }
  const { origin, pathname } = new URL(endpoint);
  return origin + pathname.replace(/\/+$/, '');
}

/** An error that a retry would not resolve. */
export function bucketError(problem: string): OperationalError {
  return new OperationalError('E_BACKUP_PLACE', problem);
}
