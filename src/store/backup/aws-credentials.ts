// Credentials for s3://, from the first source that is configured. A source that fails is never
// replaced by the next, and the instance profile is used only if a setting asks for it.

import { CREDENTIALS_VARIABLE } from '../../base/addresses/backup-location.js';
import { linesOf } from '../../base/text/text-encoding.js';
import type { Disk } from '../../platform/files/disk.js';
import type { Clock } from '../../platform/time/clock.js';
import { bucketError, type Variables } from './aws-http.js';
import { containerSource, instanceSource, webIdentitySource } from './aws-roles.js';
import {
  asksForMetadata,
  type CredentialSource,
  keyPairSource,
  readCredentialFile,
} from './credentials.js';

/** Rejects with E_BACKUP_PLACE if no source is configured. */
export async function findAwsCredentials(
  env: Variables,
  disk: Disk,
  clock: Clock,
): Promise<CredentialSource> {
  if (asksForMetadata(env)) {
    // A pod or task with a role of its own must not act as its host.
    return (
      webIdentitySource(env, disk, clock) ??
      containerSource(env, disk, clock) ??
      instanceSource(env, clock)
    );
  }
  const source =
    keyPairSource(env, 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN') ??
    webIdentitySource(env, disk, clock) ??
    (await findSharedFile(env, disk)) ??
    containerSource(env, disk, clock);
  if (source !== null) return source;
  throw bucketError(
    's3:// needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ~/.aws/credentials, or the role of ' +
      `a pod or task. For the instance profile of EC2, set ${CREDENTIALS_VARIABLE}=metadata`,
  );
}

async function findSharedFile(env: Variables, disk: Disk): Promise<CredentialSource | null> {
  const profile = env('AWS_PROFILE');
  const named = env('AWS_SHARED_CREDENTIALS_FILE');
  const path = named || `${env('HOME') ?? ''}/.aws/credentials`;
  const isChosen = named || profile || (env('HOME') && (await disk.exists(path)));
  return isChosen ? sharedFileSource(disk, path, profile || 'default') : null;
}

/** Reads the file for every request, so a rotated key takes effect at once. */
function sharedFileSource(disk: Disk, path: string, profile: string): CredentialSource {
  const where = `profile [${profile}] in ${path}`;
  return {
    names: { key: `the key of ${where}`, token: `the session token of ${where}` },
    async get() {
      const values = parseIniSection(await readCredentialFile(disk, path), profile);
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
