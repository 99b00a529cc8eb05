// HTTP helpers for S3 and STS: endpoint URLs, and reading a reply with size and time limits.

import { OperationalError } from '../../base/errors.js';

/** The value of an environment variable. */
export type Variables = (name: string) => string | undefined;

export interface AwsReply {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer;
}

const REQUEST_MS = 120_000;
/** Far more than a listing of 1,000 keys needs. */
const XML_BYTES_MAX = 16 * 2 ** 20;

/**
 * Rejects if the connection fails at any point before the last byte. `objectBytes` is the size of
 * the object that is being downloaded, if any.
 */
export async function exchange(
  url: URL | string,
  init: RequestInit,
  objectBytes = 0,
): Promise<AwsReply> {
  const signal = AbortSignal.timeout(REQUEST_MS);
  const { status, headers, body } = await fetch(url, { ...init, signal, redirect: 'manual' });
  const bytesMax = Math.max(objectBytes, XML_BYTES_MAX);
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the reply is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return { status, headers, body: Buffer.concat(chunks) };
}

/** `fetch` hides the reason for a network error in its `cause`. */
export function networkReason(error: unknown): string {
  const { message, cause } = error as Error;
  return cause instanceof Error ? cause.message || String(cause) : message;
}

export function regionOf(env: Variables): string {
  return env('AWS_REGION') || env('AWS_DEFAULT_REGION') || 'us-east-1';
}

/** The configured endpoint without a trailing slash; null if Amazon's own applies. */
export function customEndpoint(env: Variables, service: 'S3' | 'STS'): string | null {
  const variable = [`AWS_ENDPOINT_URL_${service}`, 'AWS_ENDPOINT_URL'].find((name) => env(name));
  if (variable === undefined) return null;
  const endpoint = env(variable)!;
  if (!/^https?:\/\//.test(endpoint) || !URL.canParse(endpoint)) {
    throw bucketError(`${variable}: ${endpoint} is not an http:// or https:// URL`);
  }
  const { origin, pathname } = new URL(endpoint);
  return origin + pathname.replace(/\/+$/, '');
}

/** An error that a retry would not resolve. */
export function bucketError(problem: string): OperationalError {
  return new OperationalError('E_BACKUP_PLACE', problem);
}
