// Where requests to a bucket go, and which replies are retried. The HTTP client is replaced, so no
// request is sent. test/integration/store/backup/bucket.test.ts has real connections.

import { expect, it, vi } from 'vitest';
import { parseBucketUrl } from '../../../../src/base/addresses/backup-location.js';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { type HttpReply, httpRequest } from '../../../../src/platform/http/http-client.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { openBucket } from '../../../../src/store/backup/bucket.js';
import { etagOf, sizeOf, uploadIdOf } from '../../../../src/store/backup/s3-replies.js';
import { singleChunk } from '../../../../src/store/backup/target.js';

vi.mock('../../../../src/platform/http/http-client.js', () => ({ httpRequest: vi.fn() }));

const request = vi.mocked(httpRequest);
const KEY = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' };
const ROLE = { AWS_WEB_IDENTITY_TOKEN_FILE: '/token', AWS_ROLE_ARN: 'role' };
const INI =
  '[default]\naws_access_key_id=a\naws_secret_access_key="b"\naws_session_token=c\n[half]\naws_access_key_id=a';
const disk = { ...systemDisk, exists: async () => true, readFile: async () => Buffer.from(INI) };
const after = vi.fn<Clock['after']>((_, run) => systemClock.after(0, run));

function reply(status: number, body = '', headers = {}): HttpReply {
  return { status, headers, body: Buffer.from(body) };
}

const failure = (status: number, code: string) =>
  reply(status, `<Error><Code>${code}</Code></Error>`);
const listing = (contents = '') => reply(200, `<ListBucketResult>${contents}</ListBucketResult>`);

function open(answer: HttpReply, env: Record<string, string> = KEY, url = 's3://bucket') {
  after.mockClear();
  request.mockReset().mockResolvedValue(answer);
  return openBucket(parseBucketUrl(url)!, disk, (name) => env[name], { ...systemClock, after });
}

it.each([
  ['s3://bucket', {}, 'https://bucket.s3.us-east-1.amazonaws.com/'],
  ['s3://a.b', { AWS_DEFAULT_REGION: 'eu' }, 'https://s3.eu.amazonaws.com/a.b/'],
  ['s3://abc', { AWS_REGION: 'ap', AWS_DEFAULT_REGION: 'eu' }, 'https://abc.s3.ap.amazonaws.com/'],
  ['s3://abc', { AWS_ENDPOINT_URL_S3: 'http://s3.invalid/x/' }, 'http://s3.invalid/x/abc/'],
  ['S3://Old_Name/', {}, 'https://s3.us-east-1.amazonaws.com/Old_Name/'],
  ['s3://abc', { AWS_REGION: 'cn-north-1' }, 'https://abc.s3.cn-north-1.amazonaws.com.cn/'],
  ['s3://abc', { AWS_REGION: 'eusc-de-east-1' }, 'https://abc.s3.eusc-de-east-1.amazonaws.eu/'],
  ['s3://abc', { AWS_ENDPOINT_URL: 'https://oss.aliyuncs.com' }, 'https://abc.oss.aliyuncs.com/'],
  ['s3://abc', { AWS_ENDPOINT_URL: 'https://cos.myqcloud.com' }, 'https://abc.cos.myqcloud.com/'],
  [
    's3://abc',
    { AWS_ENDPOINT_URL: 'http://s3.invalid', AWS_S3_ADDRESSING_STYLE: 'virtual' },
    'http://abc.s3.invalid/',
  ],
  ['s3://abc', { AWS_S3_ADDRESSING_STYLE: 'path' }, 'https://s3.us-east-1.amazonaws.com/abc/'],
  [
    'gs://a_b',
    { GS_ACCESS_KEY_ID: 'a', GS_SECRET_ACCESS_KEY: 'b', AWS_ENDPOINT_URL: 'http://s3.invalid' },
    'https://storage.googleapis.com/a_b/',
  ],
])('%s with %o is at %s', async (url, env, address) => {
  await (await open(listing(), { ...KEY, ...env }, url)).folders();
  expect(String(request.mock.lastCall![0])).toBe(`${address}?list-type=2&prefix=&delimiter=%2F`);
});

it.each([{ ...KEY, AWS_SESSION_TOKEN: 'c\n' }, { AWS_SHARED_CREDENTIALS_FILE: '/file' }])(
  'sends the session token of %o',
  async (env) => {
    await (await open(listing(), env)).folders();
    expect(request.mock.lastCall![1].headers).toMatchObject({ 'x-amz-security-token': 'c' });
  },
);

it.each<[Record<string, string>, string]>([
  [{}, 'needs AWS_ACCESS_KEY_ID'],
  [{ ...ROLE, AWS_ACCESS_KEY_ID: 'key' }, 'needs AWS_ACCESS_KEY_ID'],
  [{ ...ROLE, AWS_ROLE_ARN: '' }, 'needs AWS_ROLE_ARN'],
  [{ HOME: '/home', AWS_PROFILE: 'half' }, 'needs aws_access_key_id'],
  [{ ...KEY, AWS_ENDPOINT_URL: 'ftp://s3.invalid' }, 'is not an http'],
  [
    { AWS_EC2_METADATA_SERVICE_ENDPOINT: 'http://127.0.0.1:1' },
    'HELIOS_BACKUP_CREDENTIALS=metadata',
  ],
  [{ HELIOS_BACKUP_CREDENTIALS: 'role' }, 'must be environment or metadata'],
  [
    {
      HELIOS_BACKUP_CREDENTIALS: 'metadata',
      AWS_EC2_METADATA_SERVICE_ENDPOINT: 'http://127.0.0.1:1',
      AWS_EC2_METADATA_DISABLED: 'true',
    },
    'DISABLED is true',
  ],
  [{ AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://agent.invalid/' }, 'must use https://'],
  [{ ...KEY, AWS_SESSION_TOKEN: 'a\nb' }, 'AWS_SESSION_TOKEN has a line break'],
])('sends nothing with %o', async (env, message) => {
  await expect(open(listing(), env).then((bucket) => bucket.folders())).rejects.toThrow(message);
  expect(request).not.toHaveBeenCalled();
});

it.each<[string, number, HttpReply, Record<string, string>?]>([
  ['refuses s3://bucket: status 500', 5, reply(500)],
  ['status 408', 5, reply(408)],
  ['status 429', 5, reply(429)],
  ['status 300', 1, reply(300)],
  ['status 400', 2, reply(400)],
  ['access is denied', 2, reply(403, '', { 'x-amz-bucket-region': 'eu' })],
  ['access is denied', 1, failure(403, 'AccessDenied')],
  ['no such object', 1, reply(404)],
  ['the quota is used up', 1, failure(400, 'QuotaExceeded')],
  ['AWS_SESSION_TOKEN has expired', 2, failure(400, 'ExpiredToken')],
  ['AWS_SESSION_TOKEN is wrong', 2, failure(400, 'InvalidToken')],
  ['served by another endpoint', 1, failure(301, 'PermanentRedirect')],
  ['set AWS_REGION=eu', 2, reply(400, '<Region>eu</Region>')],
  ['failed 5 times: the reply (200, no content type)', 5, reply(200, '<ListBucketResult>')],
  ['status 500 without credentials', 5, reply(500), ROLE],
  ['status 429 without credentials', 5, reply(429), ROLE],
  ['Throttling: ', 5, failure(400, 'Throttling'), ROLE],
  ['status 200 without', 1, reply(200, '<Expiration>2030-01-01T00:00:00Z</Expiration>'), ROLE],
])('reports "%s" after %i requests', async (message, count, answer, env) => {
  const code = message.includes('quota') ? 'E_BACKUP_FULL' : 'E_BACKUP_PLACE';
  const error = { code, message: expect.stringContaining(message) };
  await expect((await open(answer, env)).folders()).rejects.toMatchObject(error);
  expect(request).toHaveBeenCalledTimes(count);
  expect(after.mock.calls.map(([ms]) => ms)).toEqual(count === 5 ? [400, 800, 1600, 3200] : []);
  if (env) expect(request.mock.lastCall![1].body).toContain('RoleSessionName=helios-backup');
});

it.each([etagOf, sizeOf, uploadIdOf])('%o refuses a reply without its value', (parse) => {
  for (const answer of [reply(200), reply(200, '<Other></Other>', { etag: 'a' })])
    expect(() => parse(answer)).toThrow('not a valid S3 reply');
});

it('follows a listing over empty pages, until its token repeats', async () => {
  const more = listing('<NextContinuationToken>a</NextContinuationToken>');
  const objects = ['f/', 'f/&#x41;&lt;&#9999999;'].map(
    (key) => `<Contents><Key>${key}</Key></Contents>`,
  );
  const bucket = await open(more);
  request.mockResolvedValueOnce(more).mockResolvedValueOnce(listing(objects.join('')));
  expect(await bucket.files('f')).toEqual([{ name: 'A<&#9999999;', bytes: 0 }]);
  expect(String(request.mock.lastCall![0])).toContain('continuation-token=a');
  await expect(bucket.files('f')).rejects.toThrow('does not end');
  expect(request).toHaveBeenCalledTimes(4);
});

it('reads any range from a store that ignores ranges, even if it looks like an error', async () => {
  const bucket = await open(reply(200, '<Error>0123</Error>'));
  request.mockResolvedValueOnce(reply(200, '', { 'content-length': '19' }));
  const file = await bucket.open('a');
  const room = Buffer.alloc(2);
  const at = async (position: number) => room.toString('utf8', 0, await file.read(position, room));
  expect([await at(9), await at(7), await at(7), await at(18)]).toEqual(['23', '01', '01', '>']);
  expect(request).toHaveBeenCalledTimes(2);
});

it('uploads no file of the wrong size, and deletes each file of a backup', async () => {
  const bucket = await open(reply(204));
  for (const bytes of [1, 3])
    await expect(bucket.write('a', bytes, singleChunk(Buffer.alloc(2)))).rejects.toThrow('2 of');
  await bucket.remove('f', [{ name: 'a', bytes: 1 }]);
  expect(request.mock.calls.map(([url, { method }]) => method + (url as URL).pathname)).toEqual([
    'DELETE/f/a',
  ]);
});
