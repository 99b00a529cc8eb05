// Credentials for an object store, from the first source that is configured: environment variables,
// a web identity token, or the shared credentials file. Instance metadata is never queried.

import { reasonOf } from '../../base/errors.js';
import { asciiText, linesOf } from '../../base/text-encoding.js';
import type { Clock } from '../../platform/clock.js';
import type { Disk } from '../../platform/disk.js';
import { parseIsoTime } from '../../platform/iso-time.js';
import { awsRequest, bucketError, customEndpoint, regionOf, type Variables } from './aws-http.js';
import { textOf } from './xml.js';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty for a long-term key. */
  readonly sessionToken: string;
}

export interface CredentialSource {
  /** Names of the key and the session token, for error messages. */
  readonly names: { readonly key: string; readonly token: string };
  /** `refresh` bypasses any cache. A rejection other than OperationalError is worth a retry. */
  get(refresh: boolean): Promise<Credentials>;
}

const RENEW_BEFORE_EXPIRY_MS = 5 * 60_000;

/** Null if no source is configured. */
export async function findCredentials(
  env: Variables,
  disk: Disk,
  clock: Clock,
): Promise<CredentialSource | null> {
  const accessKeyId = env('AWS_ACCESS_KEY_ID')?.trim();
  const secretAccessKey = env('AWS_SECRET_ACCESS_KEY')?.trim();
  if (accessKeyId && secretAccessKey) {
    const sessionToken = env('AWS_SESSION_TOKEN')?.trim() ?? '';
    return {
      names: { key: 'AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY', token: 'AWS_SESSION_TOKEN' },
      get: async () => ({ accessKeyId, secretAccessKey, sessionToken }),
    };
  }
  // An incomplete key pair is a mistake. Falling back would run the backup under another identity.
  if (accessKeyId || secretAccessKey) return null;
  if (env('AWS_WEB_IDENTITY_TOKEN_FILE')) return webIdentitySource(env, disk, clock);
  const profile = env('AWS_PROFILE') || 'default';
  const named = env('AWS_SHARED_CREDENTIALS_FILE');
  if (named) return sharedFileSource(disk, named, profile);
  const path = `${env('HOME')}/.aws/credentials`;
  return env('HOME') && (await disk.exists(path)) ? sharedFileSource(disk, path, profile) : null;
}

/** Reads the file for every request, so a rotated key takes effect at once. */
function sharedFileSource(disk: Disk, path: string, profile: string): CredentialSource {
  const where = `profile [${profile}] in ${path}`;
  return {
    names: { key: `the key of ${where}`, token: `the session token of ${where}` },
    async get() {
      const values = parseIniSection(await readText(disk, path), profile);
      const accessKeyId = values.get('aws_access_key_id');
      const secretAccessKey = values.get('aws_secret_access_key');
      if (!accessKeyId || !secretAccessKey) {
        throw bucketError(`${where} needs aws_access_key_id and aws_secret_access_key`);
      }
      return { accessKeyId, secretAccessKey, sessionToken: values.get('aws_session_token') ?? '' };
    },
  };
}

function parseIniSection(ini: string, wanted: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  let section = '';
  for (const raw of linesOf(ini)) {
    const line = raw.replace(/(?:^|\s)[#;].*/, '').trim();
    section = /^\[([^\]]*)\]/.exec(line)?.[1]?.trim() ?? section;
    const [, name, value = ''] = /^(\w+)\s*=\s*(.*)/.exec(line) ?? [];
    if (name !== undefined && section === wanted) {
      values.set(name.toLowerCase(), value.replace(/^(["'])(.*)\1$/, '$2'));
    }
  }
  return values;
}

interface RoleSession {
  readonly credentials: Credentials;
  /** Unix time in ms. */
  readonly expiresAt: number;
}

function webIdentitySource(env: Variables, disk: Disk, clock: Clock): CredentialSource {
  const role = env('AWS_ROLE_ARN');
  if (!role) throw bucketError('AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN');
  let session: RoleSession | null = null;
  return {
    names: { key: `the key of role ${role}`, token: `the session token of role ${role}` },
    async get(refresh) {
      if (refresh || session === null || session.expiresAt <= clock.now()) {
        session = await assumeRole(role, env, disk);
      } else if (session.expiresAt - clock.now() < RENEW_BEFORE_EXPIRY_MS) {
        // An STS outage does not matter while the current session is valid.
        const current = session;
        session = await assumeRole(role, env, disk).catch(() => current);
      }
      return session.credentials;
    },
  };
}

async function assumeRole(role: string, env: Variables, disk: Disk): Promise<RoleSession> {
  const endpoint = customEndpoint(env, 'STS') ?? `https://sts.${regionOf(env)}.amazonaws.com`;
  const form = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: role,
    RoleSessionName: env('AWS_ROLE_SESSION_NAME') || 'helios-backup',
    // Kubernetes rotates the token, so the file is read for every renewal.
    WebIdentityToken: (await readText(disk, env('AWS_WEB_IDENTITY_TOKEN_FILE')!)).trim(),
  });
  const failure = `cannot assume role ${role} at ${endpoint}`;
  const { status, body } = await awsRequest(new URL(`${endpoint}/`), {
    method: 'POST',
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: String(form),
  }).catch((error) => Promise.reject(new Error(`${failure}: ${reasonOf(error)}`)));
  const xml = body.toString();
  const field = (name: string): string => textOf(xml, name).trim();
  const credentials = {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken'),
  };
  const expiresAt = parseIsoTime(field('Expiration'));
  if (expiresAt > 0 && !Object.values(credentials).includes('')) return { credentials, expiresAt };
  const code = field('Code');
  const reason =
    code === '' ? `status ${status} without credentials` : `${code}: ${field('Message')}`;
  const isTransient =
    status >= 500 || status === 429 || /^(?:Throttling|IDPCommunicationError)/.test(code);
  throw isTransient ? new Error(`${failure}: ${reason}`) : bucketError(`${failure}: ${reason}`);
}

async function readText(disk: Disk, path: string): Promise<string> {
  try {
    return asciiText(await disk.readFile(path));
  } catch (error) {
    throw bucketError(`cannot read the credentials for the object store: ${reasonOf(error)}`);
  }
}
