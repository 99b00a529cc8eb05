// What all sources of bucket credentials share: their types, the cache that renews temporary
// credentials, and requests to the services that issue them.

import { CREDENTIALS_VARIABLE } from '../../base/addresses/backup-location.js';
import { reasonOf } from '../../base/errors.js';
import { asciiText } from '../../base/text/text-encoding.js';
import type { Disk } from '../../platform/files/disk.js';
import { type HttpCall, httpRequest } from '../../platform/http/http-client.js';
import type { Clock } from '../../platform/time/clock.js';
import { bucketError, type Variables } from './aws-http.js';
import { textOf } from './xml.js';

export interface SigningKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty for a long-term key. */
  readonly sessionToken: string;
}

export type Credentials = SigningKey | { readonly bearerToken: string };

export interface CredentialSource {
  /** Names of the key and the token, for error messages. */
  readonly names: { readonly key: string; readonly token: string };
  /**
   * `refused` are credentials that the store has rejected, which a cache must replace. A rejection
   * other than OperationalError is worth a retry.
   */
  get(refused?: Credentials): Promise<Credentials>;
}

export interface TemporaryCredentials {
  readonly credentials: Credentials;
  /** Unix time in ms. */
  readonly expiresAt: number;
}

export interface IssuerCall extends Pick<HttpCall, 'method' | 'headers' | 'body' | 'timeoutMs'> {
  /** Begins every error message, such as "cannot assume role R". */
  readonly failure: string;
  /** Secrets in the request, which an error reply might echo. */
  readonly secrets?: readonly string[];
  /** Ends the error message, by the status of the reply. */
  readonly advice?: Readonly<Partial<Record<number | 'noReply', string>>>;
}

export const METADATA_TIMEOUT_MS = 5_000;
export const TOKEN_SERVICE_TIMEOUT_MS = 15_000;

const RENEW_BEFORE_EXPIRY_MS = 5 * 60_000;
/** The pause after an early renewal that failed, or that returned the same expiry. */
const RENEWAL_PAUSE_MS = 30_000;
const REASON_LENGTH_MAX = 300;

/** True if the operator allows requests to the machine's metadata service. */
export function asksForMetadata(env: Variables): boolean {
  const value = env(CREDENTIALS_VARIABLE)?.trim().toLowerCase() || 'environment';
  if (value === 'environment' || value === 'metadata') return value === 'metadata';
  throw bucketError(`${CREDENTIALS_VARIABLE} must be environment or metadata`);
}

/** Caches the result of `issue`. Concurrent requests share one renewal. */
export function renewingSource(
  owner: string,
  clock: Clock,
  issue: () => Promise<TemporaryCredentials>,
): CredentialSource {
  let current: TemporaryCredentials | null = null;
  let renewAt = 0;
  let renewal: Promise<Credentials> | null = null;
  const renew = async (): Promise<Credentials> => {
    try {
      current = await issue();
    } catch (error) {
      // An outage of the issuer does not matter while the current credentials are valid.
      if (current === null || current.expiresAt <= clock.now()) throw error;
    }
    const pauseMs = Math.min(RENEWAL_PAUSE_MS, (current.expiresAt - clock.now()) / 2);
    renewAt = Math.max(current.expiresAt - RENEW_BEFORE_EXPIRY_MS, clock.now() + pauseMs);
    return current.credentials;
  };
  return {
    names: { key: `the key of ${owner}`, token: `the token of ${owner}` },
    async get(refused) {
      if (current?.credentials === refused) current = null;
      if (current !== null && clock.now() < renewAt) return current.credentials;
      renewal ??= renew().finally(() => {
        renewal = null;
      });
      return renewal;
    },
  };
}

/** Null if neither variable is set. */
export function keyPairSource(
  env: Variables,
  idName: string,
  secretName: string,
  tokenName = '',
): CredentialSource | null {
  const accessKeyId = env(idName)?.trim();
  const secretAccessKey = env(secretName)?.trim();
  if (!accessKeyId && !secretAccessKey) return null;
  // An incomplete key pair is a mistake. Falling back would run the backup under another identity.
  if (!accessKeyId || !secretAccessKey) {
    throw bucketError(`the key needs ${idName} and ${secretName}, but only one is set`);
  }
  const sessionToken = tokenName === '' ? '' : (env(tokenName)?.trim() ?? '');
  return {
    names: { key: `${idName} or ${secretName}`, token: tokenName || idName },
    get: async () => ({ accessKeyId, secretAccessKey, sessionToken }),
  };
}

/** Returns the body of a successful reply. Only a failure that is permanent is OperationalError. */
export async function askIssuer(url: URL, call: IssuerCall): Promise<string> {
  const { failure, secrets = [], advice = {}, ...request } = call;
  const adviceFor = (outcome: number | 'noReply'): string =>
    outcome in advice ? `. ${advice[outcome]}` : '';
  const where = `${failure} at ${url.origin}`;
  const headers = { 'user-agent': 'helios', ...request.headers };
  const { status, body } = await httpRequest(url, { ...request, headers }).catch((error) =>
    Promise.reject(new Error(`${where}: ${reasonOf(error)}${adviceFor('noReply')}`)),
  );
  const text = body.toString();
  if (status === 200) return text;
  const reason = secrets
    .filter((secret) => secret !== '')
    .reduce((rest, secret) => rest.replaceAll(secret, '(redacted)'), reasonIn(text))
    .replace(/\p{Cc}+/gu, ' ')
    .slice(0, REASON_LENGTH_MAX);
  const message = `${where}: ${reason || `status ${status} without credentials`}${adviceFor(status)}`;
  const isTransient =
    status >= 500 || status === 429 || /^(?:Throttling|IDPCommunicationError)/.test(reason);
  throw isTransient ? new Error(message) : bucketError(message);
}

/** Reads the error formats of STS, OAuth, Google's APIs and the container agents. */
function reasonIn(body: string): string {
  const code =
    textOf(body, 'Code').trim() ||
    jsonField(body, 'error') ||
    jsonField(body, 'error', 'status') ||
    jsonField(body, 'code') ||
    jsonField(body, 'Code');
  const message =
    textOf(body, 'Message').trim() ||
    jsonField(body, 'error_description') ||
    jsonField(body, 'error', 'message') ||
    jsonField(body, 'message') ||
    jsonField(body, 'Message');
  return code === '' ? message : `${code}: ${message}`;
}

/** Empty if the value is missing. Never throws, because JSON.parse() quotes its secret input. */
export function jsonField(json: string, ...path: readonly string[]): string {
  try {
    const value = path.reduce<unknown>(
      (parent, name) => (parent as Record<string, unknown> | null | undefined)?.[name],
      JSON.parse(json),
    );
    return typeof value === 'string' || typeof value === 'number' ? String(value) : '';
  } catch {
    return '';
  }
}

export async function readCredentialFile(disk: Disk, path: string): Promise<string> {
  try {
    return asciiText(await disk.readFile(path));
  } catch (error) {
    throw bucketError(`cannot read the credentials for the object store: ${reasonOf(error)}`);
  }
}
