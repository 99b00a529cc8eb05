// An object store behind an unreliable network, and the sources of its credentials.

import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parseBucketUrl } from '../../../../src/base/addresses/backup-location.js';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { abortStaleUploads } from '../../../../src/store/backup/abandoned.js';
import { openBucket } from '../../../../src/store/backup/bucket.js';
import { type BackupTarget, readWhole, writeWhole } from '../../../../src/store/backup/target.js';
import { ObjectStore } from '../../../harness/object-store.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const SMALL = randomBytes(1000);
const MULTIPART = randomBytes(8 * 2 ** 20 + 1);
const HOUR_MS = 3_600_000;

let store: ObjectStore;
let bucket: BackupTarget;
let home: string;
let now: number;

/** Skips the backoff between retries. */
const clock: Clock = {
  ...systemClock,
  now: () => now,
  after: (_, run) => systemClock.after(0, run),
};

/** Opens the bucket with an isolated environment, and the mock as the S3 and STS endpoint. */
function open(variables: Readonly<Record<string, string>> = {}): Promise<BackupTarget> {
  const env: Record<string, string> = {
    HOME: home,
    AWS_ENDPOINT_URL: store.env.AWS_ENDPOINT_URL!,
    ...variables,
  };
  return openBucket(parseBucketUrl('s3://bucket/p')!, systemDisk, (name) => env[name], clock);
}

/** Injects `fault` into the next `times` requests whose method and URL match. */
function injectFault(
  pattern: RegExp,
  times: number,
  fault: (response: ServerResponse, body: Buffer) => void,
): void {
  let left = times;
  store.intercept = ({ method, url }, response, body) => {
    if (pattern.test(`${method} ${url}`) && left-- > 0) fault(response, body);
    return response.headersSent;
  };
}

function failWith(status: number, code: string): (response: ServerResponse) => void {
  return (response) => response.writeHead(status).end(` <Error><Code>${code}</Code></Error>`);
}

function sendPage(response: ServerResponse): void {
  response
    .writeHead(200, { 'content-type': 'text/html', etag: '"1"' })
    .end('<!DOCTYPE html><html>Sign in</html>');
}

beforeEach(async () => {
  now = Date.now();
  home = temporaryDirectory();
  store = await ObjectStore.start();
  bucket = await open(store.env);
});
afterEach(async () => {
  await store.stop();
  rmSync(home, { recursive: true });
});

describe('an object survives', () => {
  const cut = (response: ServerResponse) =>
    response.writeHead(206, { 'content-length': 1000 }).write('x', () => response.destroy());
  const flip = (_: ServerResponse, body: Buffer) => body.writeUInt8(body[0]! ^ 1);

  it.each([
    ['a connection cut during the download', /^GET/, cut, SMALL],
    ['a web page in place of the download', /^GET/, sendPage, SMALL],
    ['RequestTimeout', /^PUT/, failWith(400, 'RequestTimeout'), SMALL],
    ['a flipped bit', /^PUT/, flip, SMALL],
    ['a flipped bit in a part', /partNumber=2/, flip, MULTIPART],
    ['InternalError with status 200', /^POST.*uploadId/, failWith(200, 'InternalError'), MULTIPART],
    [
      'a lost reply to CompleteMultipartUpload',
      /^POST.*uploadId/,
      (response: ServerResponse) => response.socket!.destroy(),
      MULTIPART,
    ],
  ])('%s', async (_, pattern, fault, bytes) => {
    injectFault(pattern, 1, fault);
    await writeWhole(bucket, 'file', bytes);
    expect((await readWhole(bucket, 'file')).equals(bytes)).toBe(true);
    expect(store.requests.filter((request) => pattern.test(request))).toHaveLength(2);
  });
});

it('a web page with status 200 is never a success', async () => {
  injectFault(/./, Infinity, sendPage);
  const message = 'is not a valid S3 reply';
  await expect(writeWhole(bucket, 'file', SMALL)).rejects.toThrow(message);
  await expect(bucket.folders()).rejects.toThrow(message);
  await expect(bucket.open('file')).rejects.toThrow(message);
  injectFault(/^POST.*uploadId/, Infinity, sendPage);
  await expect(writeWhole(bucket, 'file', MULTIPART)).rejects.toThrow(message);
  expect(store.uploads.size).toBe(0);
});

it.each([
  ['repeats its token', '<NextContinuationToken>a</NextContinuationToken>', 'does not end'],
  ['lacks its token', '<IsTruncated>true</IsTruncated>', 'no continuation token'],
  ['never closes its tags', '<Contents>'.repeat(300_000), 'unclosed <Contents>'],
])('refuses a listing that %s', async (_, content, message) => {
  injectFault(/./, Infinity, (response) =>
    response.end(`<ListBucketResult>${content}</ListBucketResult>`),
  );
  await expect(bucket.folders()).rejects.toThrow(message);
});

it('follows a listing with markers', async () => {
  store.listsWithMarkers = true;
  const names = [...'abcdefg'];
  for (const name of names) store.objects.set(`p/f/${name}`, SMALL);
  expect((await bucket.files('f')).map(({ name }) => name)).toEqual(names);
});

it('removes a backup although an object is gone, but not from a missing bucket', async () => {
  store.isGoogle = true;
  store.objects.set('p/f/b', SMALL);
  const files = ['a', 'b'].map((name) => ({ name, bytes: 1 }));
  await bucket.remove('f', files);
  expect(store.objects.size).toBe(0);
  store.failures.push([404, 'NoSuchBucket']);
  await expect(bucket.remove('f', files)).rejects.toThrow('there is no bucket');
});

it('names the region of the bucket after a redirect', async () => {
  injectFault(/./, 1, (response) =>
    response.writeHead(301, { 'x-amz-bucket-region': 'eu-west-1' }).end(),
  );
  await expect(bucket.folders()).rejects.toThrow('set AWS_REGION=eu-west-1');
});

it('aborts only stale uploads of backups, and only warns if it may not', async () => {
  const name = 'p/2026-01-01T000000Z-abcdef/snapshot.rdb';
  const stale = { name, initiated: new Date(now - 25 * HOUR_MS), parts: new Map() };
  store.uploads.set('stale', stale);
  store.uploads.set('running', { ...stale, initiated: new Date(now - HOUR_MS) });
  store.uploads.set('foreign', { ...stale, name: 'p/videos/a.mp4' });
  const warnings: string[] = [];
  store.failures.push([403, 'AccessDenied']);
  await abortStaleUploads(bucket, now, (message) => warnings.push(message));
  await abortStaleUploads(bucket, now, (message) => warnings.push(message));
  expect(warnings).toEqual([expect.stringContaining('access is denied')]);
  expect([...store.uploads.keys()]).toEqual(['running', 'foreign']);
});

describe('~/.aws/credentials', () => {
  function save(text: string): void {
    mkdirSync(join(home, '.aws'), { recursive: true });
    writeFileSync(join(home, '.aws/credentials'), text);
  }

  it('is read as editors save it, and again after a rotation', async () => {
    save(
      '\ufeff[default] # main\r\n; note\r\nAWS_ACCESS_KEY_ID=key\r\naws_secret_access_key = secret # old\r\n',
    );
    bucket = await open();
    expect(await bucket.folders()).toEqual([]);
    store.key.secret = 'rotated';
    await expect(bucket.folders()).rejects.toThrow(/profile \[default\] in .* is wrong/);
    save('[default]\naws_access_key_id=key\naws_secret_access_key=rotated');
    expect(await bucket.folders()).toEqual([]);
  });

  it('follows AWS_PROFILE, and yields to the environment', async () => {
    await expect(open()).rejects.toThrow('needs AWS_ACCESS_KEY_ID');
    save('[backup]\naws_access_key_id=key\naws_secret_access_key=secret\n[default]\n');
    expect(await (await open({ AWS_PROFILE: 'backup' })).folders()).toEqual([]);
    expect(await (await open(store.env)).folders()).toEqual([]);
    await expect((await open()).folders()).rejects.toThrow('needs aws_access_key_id');
  });
});

describe('a web identity token', () => {
  let tokens: string[];

  beforeEach(async () => {
    tokens = [];
    writeFileSync(join(home, 'token'), 'first\n');
    bucket = await open({
      AWS_WEB_IDENTITY_TOKEN_FILE: join(home, 'token'),
      AWS_ROLE_ARN: 'arn:backup',
    });
    store.intercept = ({ url, headers }, response, body) => {
      if (url === '/') {
        tokens.push(new URLSearchParams(body.toString()).get('WebIdentityToken')!);
        response.end(
          '<Credentials><AccessKeyId>key</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>' +
            `<SessionToken>session-${tokens.length}</SessionToken>` +
            `<Expiration>${new Date(now + HOUR_MS).toISOString()}</Expiration></Credentials>`,
        );
      } else if (headers['x-amz-security-token'] !== `session-${tokens.length}`) {
        failWith(400, 'InvalidToken')(response);
      }
      return response.headersSent;
    };
    await bucket.folders();
  });

  it('is exchanged once, and again shortly before the session expires', async () => {
    writeFileSync(join(home, 'token'), 'second');
    await bucket.folders();
    expect(tokens).toEqual(['first']);
    now += HOUR_MS - 60_000;
    await bucket.folders();
    expect(tokens).toEqual(['first', 'second']);
  });

  it('is exchanged again when the store rejects the session', async () => {
    store.failures.push([400, 'ExpiredToken']);
    await bucket.folders();
    expect(tokens).toHaveLength(2);
  });

  it('that STS refuses matters only once the session has expired', async () => {
    injectFault(/^POST \/$/, Infinity, failWith(400, 'InvalidIdentityToken'));
    now += HOUR_MS - 60_000;
    await bucket.folders();
    now += 60_000;
    await expect(bucket.folders()).rejects.toThrow(
      /cannot assume role arn:backup .*InvalidIdentityToken/,
    );
  });
});
