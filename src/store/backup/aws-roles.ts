// Temporary credentials of an AWS role: for a web identity, a container or an EC2 instance.

import type { Disk } from '../../platform/files/disk.js';
import type { Clock } from '../../platform/time/clock.js';
import { parseIsoTime } from '../../platform/time/iso-time.js';
import {
  amazonDomain,
  bucketError,
  customEndpoint,
  endpointIn,
  regionOf,
  type Variables,
} from './aws-http.js';
import {
  askIssuer,
  type CredentialSource,
  jsonField,
  METADATA_TIMEOUT_MS,
  readCredentialFile,
  renewingSource,
  type TemporaryCredentials,
  TOKEN_SERVICE_TIMEOUT_MS,
} from './credentials.js';
import { textOf } from './xml.js';

const ECS_AGENT = 'http://169.254.170.2';
/** Loopback, and the agents of ECS and EKS. Any other host needs HTTPS. */
const CLEAR_TEXT_HOSTS =
  /^(?:localhost|127(?:\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/;

/** Null if no web identity is configured. */
export function webIdentitySource(
  env: Variables,
  disk: Disk,
  clock: Clock,
): CredentialSource | null {
  const tokenFile = env('AWS_WEB_IDENTITY_TOKEN_FILE');
  if (!tokenFile) return null;
  const role = env('AWS_ROLE_ARN');
  if (!role) throw bucketError('AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN');
  const region = regionOf(env);
  const endpoint = customEndpoint(env, 'STS') ?? `https://sts.${region}.${amazonDomain(region)}`;
  const failure = `cannot assume role ${role}`;
  return renewingSource(`role ${role}`, clock, async () => {
    // Kubernetes rotates the token, so the file is read for every renewal.
    const token = (await readCredentialFile(disk, tokenFile)).trim();
    const form = new URLSearchParams({
      Action: 'AssumeRoleWithWebIdentity',
      Version: '2011-06-15',
      RoleArn: role,
      RoleSessionName: env('AWS_ROLE_SESSION_NAME') || 'helios-backup',
      WebIdentityToken: token,
    });
    const xml = await askIssuer(new URL(`${endpoint}/`), {
      failure,
      secrets: [token],
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: String(form),
      timeoutMs: TOKEN_SERVICE_TIMEOUT_MS,
    });
    return sessionOf((name) => textOf(xml, name).trim(), 'SessionToken', failure);
  });
}

/** The task role of ECS, or EKS Pod Identity. Null if the platform has set neither variable. */
export function containerSource(env: Variables, disk: Disk, clock: Clock): CredentialSource | null {
  const url = containerUrl(env);
  if (url === null) return null;
  const failure = "cannot get the container's credentials";
  const tokenFile = env('AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE');
  return renewingSource("the container's role", clock, async () => {
    const token = tokenFile
      ? (await readCredentialFile(disk, tokenFile)).trim()
      : (env('AWS_CONTAINER_AUTHORIZATION_TOKEN')?.trim() ?? '');
    const json = await askIssuer(url, {
      failure,
      // On ECS, the path alone grants the credentials.
      secrets: [token, url.pathname.length > 1 ? url.pathname : ''],
      headers: token === '' ? {} : { authorization: token },
      timeoutMs: METADATA_TIMEOUT_MS,
    });
    return sessionOf((name) => jsonField(json, name), 'Token', failure);
  });
}

function containerUrl(env: Variables): URL | null {
  const path = env('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI');
  if (path) return new URL(`${ECS_AGENT}/${path.replace(/^\//, '')}`);
  const text = env('AWS_CONTAINER_CREDENTIALS_FULL_URI');
  if (!text) return null;
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url?.protocol === 'https:') return url;
  if (url?.protocol === 'http:' && CLEAR_TEXT_HOSTS.test(url.hostname)) return url;
  throw bucketError(
    'AWS_CONTAINER_CREDENTIALS_FULL_URI must use https://, or name loopback or the agent of ECS or EKS',
  );
}

/** The instance profile, through version 2 of the instance metadata service. */
export function instanceSource(env: Variables, clock: Clock): CredentialSource {
  if (env('AWS_EC2_METADATA_DISABLED')?.toLowerCase() === 'true') {
    throw bucketError('backup_credentials is metadata, but AWS_EC2_METADATA_DISABLED is true');
  }
  const isIpv6 = env('AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE')?.toLowerCase() === 'ipv6';
  const endpoint =
    endpointIn(env, 'AWS_EC2_METADATA_SERVICE_ENDPOINT') ??
    (isIpv6 ? 'http://[fd00:ec2::254]' : 'http://169.254.169.254');
  const roles = `${endpoint}/latest/meta-data/iam/security-credentials/`;
  const timeoutMs = METADATA_TIMEOUT_MS;
  return renewingSource('the instance profile', clock, async () => {
    const token = await askIssuer(new URL(`${endpoint}/latest/api/token`), {
      failure: 'cannot use the EC2 metadata service',
      advice: {
        noReply: 'A container needs a hop limit of 2',
        403: "Enable the metadata service in the instance's options",
      },
      method: 'PUT',
      headers: { 'x-aws-ec2-metadata-token-ttl-seconds': '60' },
      timeoutMs,
    });
    const call = { secrets: [token], headers: { 'x-aws-ec2-metadata-token': token }, timeoutMs };
    const role = await askIssuer(new URL(roles), {
      ...call,
      failure: 'cannot find an instance profile',
      advice: { 404: 'Attach an IAM role to the instance' },
    });
    const failure = "cannot get the instance profile's credentials";
    const json = await askIssuer(new URL(roles + role.trim()), { ...call, failure });
    return sessionOf((name) => jsonField(json, name), 'Token', failure);
  });
}

function sessionOf(
  field: (name: string) => string,
  tokenName: string,
  failure: string,
): TemporaryCredentials {
  const credentials = {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field(tokenName),
  };
  const expiresAt = parseIsoTime(field('Expiration'));
  if (expiresAt > 0 && !Object.values(credentials).includes('')) return { credentials, expiresAt };
  // EC2 reports a role that it cannot assume with status 200.
  throw bucketError(`${failure}: status 200 without credentials ${field('Code')}`.trim());
}
