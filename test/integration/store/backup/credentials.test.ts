// Every source of temporary bucket credentials, against a stand-in on loopback.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { parseBucketUrl } from '../../../../src/base/addresses/backup-location.js';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import type { HttpCall } from '../../../../src/platform/http/http-client.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { openBucket } from '../../../../src/store/backup/bucket.js';
import { type BackupTarget, readWhole, writeWhole } from '../../../../src/store/backup/target.js';
import {
  CredentialIssuer,
  ISSUED_SOURCES,
  SECRET_MARK,
  TOKEN_LIFETIME_MS,
} from '../../../harness/credential-issuer.js';
import { ObjectStore } from '../../../harness/object-store.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

// Keeps every request on loopback, and shortens the deadlines of an issuer that hangs.
vi.mock('../../../../src/platform/http/http-client.js', async (original) => {
  const real = await original<typeof import('../../../../src/platform/http/http-client.js')>();
  const httpRequest = async (url: URL, call: HttpCall) => {
    expect(url.hostname).toBe('127.0.0.1');
    const hangs = issuer.mode === 'hang' && url.origin !== store.env.AWS_ENDPOINT_URL;
    return real.httpRequest(url, hangs ? { ...call, timeoutMs: call.timeoutMs / 500 } : call);
  };
  return { httpRequest };
});

const MULTIPART = Buffer.alloc(8 * 2 ** 20 + 1, 'data');

let store: ObjectStore;
let issuer: CredentialIssuer;
let directory: string;
let now: number;

const clock: Clock = {
  ...systemClock,
  now: () => now,
  after: (_, run) => systemClock.after(0, run),
};

function open(scheme: string, variables: Record<string, string>): Promise<BackupTarget> {
  const env = { ...issuer.endpoints, ...variables };
  return openBucket(
    parseBucketUrl(`${scheme}://bucket/p`)!,
    systemDisk,
    (name) => env[name],
    clock,
  );
}

const failureOf = (work: Promise<unknown>): Promise<string> =>
  work.then(() => 'no failure', String);

beforeEach(async () => {
  now = Date.now();
  directory = temporaryDirectory();
  store = await ObjectStore.start();
  issuer = await CredentialIssuer.start(store, () => now);
});
afterEach(async () => {
  await Promise.all([store.stop(), issuer.stop()]);
  rmSync(directory, { recursive: true });
});

describe.each(ISSUED_SOURCES)('%s', (source) => {
  let bucket: BackupTarget;
  const listTogether = () => Promise.all(Array.from({ length: 8 }, () => bucket.folders()));

  beforeEach(async () => {
    bucket = await open(
      source.startsWith('Google') ? 'gs' : 's3',
      issuer.configure(source, directory),
    );
  });

  it('is asked once by concurrent requests: at first, before expiry and after a revocation', async () => {
    await listTogether();
    await listTogether();
    expect(issuer.tokens.size).toBe(1);
    now += TOKEN_LIFETIME_MS - 60_000;
    await listTogether();
    expect(issuer.tokens.size).toBe(2);
    issuer.tokens.clear();
    await listTogether();
    expect(issuer.tokens.size).toBe(1);
  });

  it('serves a transfer that outlasts its credentials', async () => {
    store.intercept = (_, response) => {
      response.on('finish', () => {
        now += TOKEN_LIFETIME_MS;
      });
      return false;
    };
    await writeWhole(bucket, 'file', MULTIPART);
    expect((await readWhole(bucket, 'file')).equals(MULTIPART)).toBe(true);
    expect(issuer.tokens.size).toBeGreaterThan(4);
  });

  it.each([
    ['refuse', /cannot .* at http:\/\/127.0.0.1:\d+: denied/],
    ['hang', /cannot .* at http:\/\/127.0.0.1:\d+: no answer within/],
  ] as const)('may %s until the credentials expire, and recovers', async (mode, cause) => {
    await bucket.folders();
    issuer.mode = mode;
    now += TOKEN_LIFETIME_MS - 60_000;
    const before = issuer.requestCount;
    await listTogether();
    await listTogether();
    expect(issuer.requestCount - before).toBeLessThanOrEqual(1);
    now += 60_000;
    const failure = await failureOf(bucket.folders());
    expect(failure).toMatch(cause);
    expect(failure).not.toMatch(new RegExp(`${SECRET_MARK}|eyJ`));
    issuer.mode = 'issue';
    expect(await bucket.folders()).toEqual([]);
  });
});

it.each(['s3', 'gs'])('%s:// asks no metadata service unless the setting does', async (scheme) => {
  await expect(open(scheme, {})).rejects.toThrow('HELIOS_BACKUP_CREDENTIALS=metadata');
  expect(issuer.requestCount).toBe(0);
});

it("never replaces a container's failing role with the instance profile", async () => {
  const env = {
    ...issuer.configure('container', directory),
    HELIOS_BACKUP_CREDENTIALS: 'metadata',
  };
  writeFileSync(join(directory, 'proof'), 'outdated');
  const bucket = await open('s3', env);
  await expect(bucket.folders()).rejects.toThrow("cannot get the container's credentials");
  expect(issuer.requestCount).toBe(1);
});

it("prefers a credentials file to the container's role", async () => {
  store.acceptsToken = null;
  const file = join(directory, 'credentials');
  writeFileSync(
    file,
    `[default]\naws_access_key_id=key\naws_secret_access_key=${store.key.secret}`,
  );
  const env = { ...issuer.configure('container', directory), AWS_SHARED_CREDENTIALS_FILE: file };
  await (await open('s3', env)).folders();
  expect(issuer.requestCount).toBe(0);
});

it('signs for gs:// with HMAC keys', async () => {
  store.acceptsToken = null;
  const bucket = await open('gs', {
    GS_ACCESS_KEY_ID: 'key',
    GS_SECRET_ACCESS_KEY: store.key.secret,
  });
  expect(await bucket.folders()).toEqual([]);
  store.key.secret = 'rotated';
  await expect(bucket.folders()).rejects.toThrow('GS_SECRET_ACCESS_KEY is wrong');
});

it.each([
  [`{"private_key": ${SECRET_MARK}`, 'is not a JSON file of type'],
  [
    `{"type":"service_account","client_email":"a","private_key":"${SECRET_MARK}"}`,
    'invalid private_key',
  ],
])('does not quote the Google file %s', async (contents, cause) => {
  const path = join(directory, 'google.json');
  writeFileSync(path, contents);
  const list = async (value: string) =>
    (await open('gs', { GOOGLE_APPLICATION_CREDENTIALS: value })).folders();
  const failures = [await failureOf(list(path)), await failureOf(list(contents))];
  expect(failures).toEqual([
    expect.stringContaining(cause),
    expect.stringContaining('must name a file'),
  ]);
  expect(failures.join()).not.toContain(SECRET_MARK);
});

it.each([
  ['/latest/api/token', 403, 'Enable the metadata service'],
  ['/latest/meta-data/iam/security-credentials/', 404, 'Attach an IAM role'],
])('explains why EC2 answers %s with %i', async (path, status, advice) => {
  const bucket = await open('s3', issuer.configure('instance profile', directory));
  issuer.statuses.set(path, status);
  const failure = await failureOf(bucket.folders());
  expect(failure).toContain(advice);
  expect(failure).not.toContain('hop limit');
  issuer.mode = 'hang';
  expect(await failureOf(bucket.folders())).toContain('hop limit');
});
