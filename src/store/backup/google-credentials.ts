// Credentials for Google Cloud Storage: the metadata server if a setting asks for it, or else HMAC
// keys or a credentials file.

import { sign } from 'node:crypto';
import { CREDENTIALS_VARIABLE } from '../../base/addresses/backup-location.js';
import type { Disk } from '../../platform/files/disk.js';
import type { Clock } from '../../platform/time/clock.js';
import { parseIsoTime } from '../../platform/time/iso-time.js';
import { bucketError, endpointIn, type Variables } from './aws-http.js';
import {
  askIssuer,
  asksForMetadata,
  type CredentialSource,
  jsonField,
  keyPairSource,
  METADATA_TIMEOUT_MS,
  readCredentialFile,
  renewingSource,
  type TemporaryCredentials,
  TOKEN_SERVICE_TIMEOUT_MS,
} from './credentials.js';

const STORAGE_SCOPE = 'https://www.googleapis.com/auth/devstorage.read_write';
const PLATFORM_SCOPE = 'https://www.googleapis.com/auth/cloud-platform';
const TOKEN_URL = 'https://oauth2.googleapis.com/token';
const ASSERTION_SECONDS = 3_600;

/** Throws E_BACKUP_PLACE if no source is configured. */
export function findGoogleCredentials(env: Variables, disk: Disk, clock: Clock): CredentialSource {
  if (asksForMetadata(env)) return metadataSource(env, clock);
  const keys = keyPairSource(env, 'GS_ACCESS_KEY_ID', 'GS_SECRET_ACCESS_KEY');
  if (keys !== null) return keys;
  const path = env('GOOGLE_APPLICATION_CREDENTIALS')?.trim();
  if (!path) {
    throw bucketError(
      'gs:// needs GOOGLE_APPLICATION_CREDENTIALS, or GS_ACCESS_KEY_ID and GS_SECRET_ACCESS_KEY. ' +
        `On GKE or Compute Engine, set ${CREDENTIALS_VARIABLE}=metadata instead`,
    );
  }
  // The error for a missing file would quote the private key.
  if (/[{\n]/.test(path) || path.length > 1_000) {
    throw bucketError('GOOGLE_APPLICATION_CREDENTIALS must name a file, not hold its contents');
  }
  // The file is read for every renewal, so a rotated key needs no restart.
  return renewingSource(path, clock, async () =>
    new CredentialsFile(path, await readCredentialFile(disk, path), disk, clock).issueToken(),
  );
}

function metadataSource(env: Variables, clock: Clock): CredentialSource {
  const endpoint =
    endpointIn(env, 'GCE_METADATA_HOST', 'http://') ?? 'http://metadata.google.internal';
  const url = new URL(`${endpoint}/computeMetadata/v1/instance/service-accounts/default/token`);
  const failure = "cannot get a token from Google's metadata server";
  const headers = { 'metadata-flavor': 'Google' };
  return renewingSource("the workload's service account", clock, async () => {
    const json = await askIssuer(url, { failure, headers, timeoutMs: METADATA_TIMEOUT_MS });
    return oauthTokenOf(json, clock, failure);
  });
}

class CredentialsFile {
  readonly #path: string;
  readonly #json: string;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #failure: string;

  constructor(path: string, json: string, disk: Disk, clock: Clock) {
    this.#path = path;
    this.#json = json;
    this.#disk = disk;
    this.#clock = clock;
    this.#failure = `cannot get a token for ${path}`;
  }

  issueToken(): Promise<TemporaryCredentials> {
    switch (jsonField(this.#json, 'type')) {
      case 'service_account':
        return this.#exchangeAssertion();
      case 'authorized_user':
        return this.#exchangeRefreshToken();
      case 'external_account':
        return this.#exchangeExternalToken();
      default:
        throw bucketError(
          `${this.#path} is not a JSON file of type service_account, external_account or authorized_user`,
        );
    }
  }

  /** RFC 7523. */
  async #exchangeAssertion(): Promise<TemporaryCredentials> {
    const now = Math.floor(this.#clock.now() / 1000);
    const url = this.#url('token_uri', TOKEN_URL);
    const header = {
      alg: 'RS256',
      typ: 'JWT',
      kid: jsonField(this.#json, 'private_key_id') || undefined,
    };
    const claims = {
      iss: this.#required('client_email'),
      scope: STORAGE_SCOPE,
      aud: url.href,
      iat: now,
      exp: now + ASSERTION_SECONDS,
    };
    const unsigned = [header, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const assertion = `${unsigned}.${this.#sign(unsigned)}`;
    const form = { grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer', assertion };
    return oauthTokenOf(await this.#post(url, form, [assertion]), this.#clock, this.#failure);
  }

  #sign(text: string): string {
    const key = this.#required('private_key');
    try {
      return sign('sha256', Buffer.from(text), key).toString('base64url');
    } catch {
      throw bucketError(`${this.#path} has an invalid private_key`);
    }
  }

  /** The file that `gcloud auth application-default login` writes. */
  async #exchangeRefreshToken(): Promise<TemporaryCredentials> {
    const form = {
      grant_type: 'refresh_token',
      client_id: this.#required('client_id'),
      client_secret: this.#required('client_secret'),
      refresh_token: this.#required('refresh_token'),
    };
    const secrets = [form.client_secret, form.refresh_token];
    const json = await this.#post(this.#url('token_uri', TOKEN_URL), form, secrets);
    return oauthTokenOf(json, this.#clock, this.#failure);
  }

  /** Workload identity federation (RFC 8693), with a token that the platform keeps in a file. */
  async #exchangeExternalToken(): Promise<TemporaryCredentials> {
    const text = await readCredentialFile(this.#disk, this.#required('credential_source', 'file'));
    const field = jsonField(this.#json, 'credential_source', 'format', 'subject_token_field_name');
    const form = {
      grant_type: 'urn:ietf:params:oauth:grant-type:token-exchange',
      audience: this.#required('audience'),
      scope: PLATFORM_SCOPE,
      requested_token_type: 'urn:ietf:params:oauth:token-type:access_token',
      subject_token_type: this.#required('subject_token_type'),
      subject_token: field === '' ? text.trim() : jsonField(text, field),
    };
    const json = await this.#post(this.#url('token_url'), form, [form.subject_token]);
    const federated = oauthTokenOf(json, this.#clock, this.#failure);
    if (jsonField(this.#json, 'service_account_impersonation_url') === '') return federated;
    const { bearerToken } = federated.credentials;
    const reply = await askIssuer(this.#url('service_account_impersonation_url'), {
      failure: this.#failure,
      secrets: [bearerToken],
      method: 'POST',
      headers: { authorization: `Bearer ${bearerToken}`, 'content-type': 'application/json' },
      body: JSON.stringify({ scope: [STORAGE_SCOPE] }),
      timeoutMs: TOKEN_SERVICE_TIMEOUT_MS,
    });
    const expiresAt = parseIsoTime(jsonField(reply, 'expireTime'));
    return checkedToken(jsonField(reply, 'accessToken'), expiresAt, this.#failure);
  }

  #post(url: URL, form: Record<string, string>, secrets: readonly string[]): Promise<string> {
    return askIssuer(url, {
      failure: this.#failure,
      secrets,
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: String(new URLSearchParams(form)),
      timeoutMs: TOKEN_SERVICE_TIMEOUT_MS,
    });
  }

  #required(...path: readonly string[]): string {
    const value = jsonField(this.#json, ...path);
    if (value === '') throw bucketError(`${this.#path} needs ${path.join('.')}`);
    return value;
  }

  #url(name: string, fallback = ''): URL {
    const text = jsonField(this.#json, name) || fallback;
    if (/^https?:\/\//.test(text) && URL.canParse(text)) return new URL(text);
    throw bucketError(`${this.#path} needs a URL in ${name}`);
  }
}

function oauthTokenOf(json: string, clock: Clock, failure: string) {
  const seconds = Number(jsonField(json, 'expires_in') || Number.NaN);
  return checkedToken(jsonField(json, 'access_token'), clock.now() + seconds * 1000, failure);
}

function checkedToken(bearerToken: string, expiresAt: number, failure: string) {
  if (bearerToken !== '' && expiresAt > 0) return { credentials: { bearerToken }, expiresAt };
  throw bucketError(`${failure}: status 200 without credentials`);
}
