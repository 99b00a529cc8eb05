// Authentication and token revocation in the HTTP API.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LoginCodes } from '../../../src/gateway/access/login-codes.js';
import { systemEntropy } from '../../../src/platform/crypto/entropy.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { Users } from '../../../src/store/machine/acl/users.js';
import {
  type GatewayResponse,
  type Headers,
  PASSWORD,
  startGateway,
  type TestGateway,
} from './test-gateway.js';

const ME = '/api/v1/auth/me';
const EVERYTHING = ['~*', '&*', '+@all'];

let gateway: TestGateway;
beforeEach(async () => {
  gateway = await startGateway();
});
afterEach(() => gateway.close());

async function statusOf(headers: Headers, path = ME): Promise<number> {
  return (await gateway.call('GET', path, undefined, headers)).status;
}

/** Logs in and returns the headers with the token. */
async function logIn(username: string): Promise<{ authorization: string }> {
  const { body } = await gateway.call('POST', '/api/v1/auth/login', {
    username,
    password: PASSWORD,
  });
  return { authorization: `Bearer ${body.token}` };
}

function closeDefaultUser(): void {
  gateway.group.machine.users.set('default', ['resetpass'], Date.now());
}

describe('without a password', () => {
  it('treats a local client as the default user', async () => {
    const { body } = await gateway.call('GET', ME);
    expect(body).toEqual({ username: 'default', role: 'admin' });
  });

  it('refuses cross-site requests', async () => {
    expect(await statusOf({ origin: 'http://evil.example' })).toBe(403);
    expect(await statusOf({ 'sec-fetch-site': 'cross-site' })).toBe(403);
    expect(await statusOf({ 'sec-fetch-site': 'same-origin' })).toBe(200);
    expect(await statusOf({ origin: gateway.url })).toBe(200);
  });

  it('refuses a public host name, to prevent DNS rebinding', async () => {
    const { port } = new URL(gateway.url);
    const { request } = await import('node:http');
    const ask = (host: string): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        const asked = request({ port, host: '127.0.0.1', path: ME, headers: { host } }, (got) => {
          got.resume();
          resolve(got.statusCode);
        });
        asked.on('error', reject).end();
      });
    expect(await ask(`evil.example:${port}`)).toBe(403);
    expect(await ask(`localhost:${port}`)).toBe(200);
  });
});

describe('with a password', () => {
  beforeEach(() => {
    gateway.user('ann', ...EVERYTHING);
    closeDefaultUser();
  });

  it('accepts Basic credentials, a bearer token or a session cookie', async () => {
    expect(await statusOf({})).toBe(401);
    expect(await statusOf(gateway.user('ann'))).toBe(200);
    const { authorization } = await logIn('ann');
    expect(await statusOf({ authorization })).toBe(200);
    const cookie = `x=1; helios_token=${authorization.slice('Bearer '.length)}`;
    expect(await statusOf({ cookie })).toBe(200);
    expect(await statusOf({ cookie, origin: 'http://evil.example' })).toBe(403);
  });

  it('returns the token of a cookie only to its own pages, which can also delete the cookie', async () => {
    const bearer = await logIn('ann');
    const token = bearer.authorization!.slice('Bearer '.length);
    const cookie = `helios_token=${token}`;
    const me = await gateway.call('GET', ME, undefined, { cookie });
    expect([me.body.token, me.headers.get('cache-control')]).toEqual([token, 'no-store']);
    expect((await gateway.call('GET', ME, undefined, bearer)).body).not.toHaveProperty('token');
    const deleted = await gateway.call('DELETE', '/api/v1/auth/cookie');
    expect(deleted.headers.get('set-cookie')).toMatch(/^helios_token=;.* Max-Age=0;/);
    const foreign = { cookie, origin: 'http://other.example' };
    for (const [method, path] of [
      ['GET', ME],
      ['GET', '/v1/dashboard/members'],
      ['DELETE', '/api/v1/auth/cookie'],
    ] as const) {
      expect((await gateway.call(method, path, undefined, foreign)).status).toBe(403);
    }
  });

  it('accepts a login code only once', async () => {
    const { body } = await gateway.call('POST', '/api/v1/auth/code', {}, gateway.user('ann'));
    const login = (): Promise<GatewayResponse> =>
      gateway.call('POST', '/api/v1/auth/login', { code: body.code });
    const first = await login();
    expect(first.body).toMatchObject({ username: 'ann' });
    expect(await statusOf({ authorization: `Bearer ${first.body.token}` })).toBe(200);
    expect((await login()).status).toBe(401);
  });

  it('redeems a login code after the user table has been replaced', () => {
    const { commands, group } = gateway.server;
    const access = { users: new Users(commands) };
    const codes = new LoginCodes(access, systemClock, systemEntropy);
    access.users = group.machine.users;
    const ann = access.users.find('ann')!;
    expect(codes.redeem(codes.issue(ann))).toBe(ann);
  });

  it('revokes a token on logout, even after FLUSHALL', async () => {
    const first = await logIn('ann');
    const second = await logIn('ann');
    expect((await gateway.call('POST', '/api/v1/auth/logout', undefined, first)).status).toBe(200);
    expect(await statusOf(first)).toBe(401);
    gateway.group.foreign('FLUSHALL');
    gateway.group.applyNext();
    expect(await statusOf(first)).toBe(401);
    expect(await statusOf(second)).toBe(200);
  });

  it.each([
    [
      'gets a new password',
      () => gateway.group.machine.users.set('ann', [`#${'0'.repeat(64)}`], 1),
    ],
    ['is disabled', () => gateway.group.machine.users.set('ann', ['off'], 1)],
    [
      'is deleted and recreated',
      () => {
        gateway.group.machine.users.delete(['ann'], 1);
        gateway.user('ann', ...EVERYTHING);
      },
    ],
  ])('revokes a token when its user %s', async (_name, change) => {
    const token = await logIn('ann');
    expect(await statusOf(token)).toBe(200);
    change();
    expect(await statusOf(token)).toBe(401);
  });

  it('refuses a token that was altered or signed by a non-member', async () => {
    const { authorization } = await logIn('ann');
    const [payload = '', ...signature] = authorization.slice('Bearer '.length).split('.');
    const claims = JSON.parse(Buffer.from(payload, 'base64url').toString());
    const forged = Buffer.from(JSON.stringify({ ...claims, id: 'x' })).toString('base64url');
    expect(await statusOf({ authorization: `Bearer ${[forged, ...signature].join('.')}` })).toBe(
      401,
    );
    const other = await startGateway();
    other.user('ann', ...EVERYTHING);
    const { body } = await other.call('POST', '/api/v1/auth/login', {
      username: 'ann',
      password: PASSWORD,
    });
    await other.close();
    expect(await statusOf({ authorization: `Bearer ${body.token}` })).toBe(401);
  });

  it('throttles password guesses, while existing tokens keep working', async () => {
    const login = (
      password: string,
    ): Promise<{ status: number; headers: GatewayResponse['headers'] }> =>
      gateway.call('POST', '/api/v1/auth/login', { username: 'ann', password });
    const token = await logIn('ann');
    const statuses = new Set<number>();
    for (let i = 0; i < 12; i++) statuses.add((await login(`guess ${i}`)).status);
    expect(statuses).toEqual(new Set([401, 429]));
    const refused = await login(PASSWORD);
    expect(refused.status).toBe(429);
    expect(Number(refused.headers.get('retry-after'))).toBeGreaterThan(0);
    expect(await statusOf(token)).toBe(200);
  });

  it('enforces ACL rules', async () => {
    const reader = gateway.user('reader', '~a*', '+get', '+ttl');
    const ask = (method: string, path: string, body?: unknown): Promise<unknown> =>
      gateway.call(method, path, body, reader).then(({ status }) => status);
    expect(await ask('GET', '/api/v1/kv/a')).toBe(404);
    expect(await ask('GET', '/api/v1/kv/b')).toBe(403);
    expect(await ask('PUT', '/api/v1/kv/a', { value: '1' })).toBe(403);
    expect(await ask('GET', '/admin/cluster/status')).toBe(403);
  });
});

it('preserves non-ASCII names and actions in the audit log', async () => {
  const jörg = Buffer.from('jörg').latin1Slice();
  gateway.user(jörg, ...EVERYTHING);
  const headers = await logIn('jörg');
  const user = { username: 'zoë', password: 'long enough' };
  expect((await gateway.call('POST', '/api/v1/auth/register', user, headers)).status).toBe(201);
  const { actions } = (await gateway.call('GET', '/admin/audit')).body;
  expect(actions).toEqual([
    expect.objectContaining({ user: 'jörg', action: expect.stringContaining('setuser zoë on') }),
  ]);
});
