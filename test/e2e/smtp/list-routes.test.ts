// Logins and domains are changed at a mail node's HTTP port, or through the store in sealed form.

import { generateKeyPairSync } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { ROLE_ACL_RULES } from '../../../src/gateway/access/roles.js';
import { claimOf, openText, sealText } from '../../../src/mail/base/sealed-request.js';
import { DnsMonitor } from '../../../src/mail/lists/dns-monitor.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { LIST_ROUTES } from '../../../src/mail/status/list-routes.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { ListsRig, type PrintedRecord, SECRET } from './lists-rig.js';
import { emptyStore, removeStore, storeClient, urlOf } from './store.js';

const METRICS_TOKEN = 'the-metrics-token';
const PEM = generateKeyPairSync('ed25519')
  .privateKey.export({ type: 'pkcs8', format: 'pem' })
  .toString();
const IMPORT = { name: 'example.org', key: PEM, selector: 'old' };
const SHOP = { name: 'shop', senders: 'any' };

interface Body {
  readonly password: string;
  readonly records: PrintedRecord[];
  readonly error: string;
}

let store: Daemon;
let rig: ListsRig;
let node: SmtpNode;
let token: string;

beforeAll(async () => {
  store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
});
beforeEach(async () => {
  await emptyStore(store);
  rig = await ListsRig.open(urlOf(store));
  node = await rig.node({ metrics: { host: '127.0.0.1', token: METRICS_TOKEN } });
  token = await issue('token portal');
});
afterAll(() => removeStore(store));

async function issue(line: string): Promise<string> {
  return (await rig.smtp<{ token: string }>(line)).token;
}

async function invalidTokens(): Promise<string[]> {
  const expired = await issue('token old --valid-for 1ms');
  const foreign = await issue('token staging --namespace staging:');
  return [expired, foreign, token.replace('.portal.', '.admin.'), `${claimOf(token)}.x`];
}

async function auditActions(part: string): Promise<string> {
  return eventually(`the audit log has ${part}`, async () => {
    const text = JSON.stringify((await http(store, 'GET', '/admin/audit')).body);
    return text.includes(part) ? text : null;
  });
}

describe("a mail node's port", () => {
  async function call(request: string, body?: object, bearer = token) {
    const [method = '', path] = request.split(' ');
    const response = await fetch(`http://127.0.0.1:${node.httpPort}${path}`, {
      method,
      headers: bearer === '' ? {} : { authorization: `Bearer ${bearer}` },
      body: body === undefined ? null : JSON.stringify(body),
    });
    await rig.settle();
    return { status: response.status, ...((await response.json()) as Body) };
  }

  it('adds, changes and removes a login, and audits it without its password', async () => {
    const { password } = await call('POST /logins', { name: 'Zoë@shop', senders: ['example.org'] });
    const path = `/logins/${encodeURIComponent('zoë@shop')}`;
    const codeOf = (given: string) => rig.loginCode(node, 'Zoë@shop', given);
    expect(await codeOf(password)).toBe(235);
    await call(`PUT ${path}/senders`, { senders: 'a@b.test, c.test' });
    expect(await rig.smtp('logins')).toMatchObject({
      logins: [{ senders: ['a@b.test', '@c.test'] }],
    });
    const next = (await call(`POST ${path}/rotate`, { overlap: '0' })).password;
    expect([await codeOf(password), await codeOf(next)]).toEqual([535, 235]);
    await call(`POST ${path}/disable`);
    expect(await codeOf(next)).toBe(535);
    await call(`POST ${path}/enable`);
    expect(await codeOf(next)).toBe(235);
    await call(`DELETE ${path}`);
    expect(await codeOf(next)).toBeGreaterThanOrEqual(500);
    const audit = await auditActions('remove mail login');
    expect(audit).toMatch(/add mail login Zoë@shop senders=example.org \(on n1, .*token portal/);
    for (const secret of [password, next, token]) expect(audit).not.toContain(secret);
  });

  it('adds, rotates and removes a domain', async () => {
    const { records } = await call('POST /domains', IMPORT);
    rig.publish(records);
    await rig.cli(`smtp domains check --dns ${rig.dns.address}`);
    await rig.settle();
    expect(await rig.signaturesVia(node)).toEqual(['old._domainkey.example.org']);
    expect((await call('POST /domains/example.org/rotate')).records).toHaveLength(1);
    await call('DELETE /domains/example.org');
    expect(await rig.signaturesVia(node)).toEqual([]);
    expect(await auditActions('add mail domain example.org key')).not.toContain('PRIVATE');
  });

  it('checks a domain at once, saves the result, and activates its key', async () => {
    const { records } = await call('POST /domains', IMPORT);
    const check = 'POST /domains/example.org/check';
    expect((await call(check)).error).toContain('cannot check DNS records');
    // With this clock, no report is ever due.
    node.service.lists.monitor = new DnsMonitor(node.service.store, { now: () => 0 }, silentLogger);
    const savedAfterCheck = async () => {
      expect((await call(check)).status).toBe(200);
      return JSON.stringify((await http(store, 'GET', '/v1/mail/domains')).body);
    };
    expect(await savedAfterCheck()).toContain('"status":"missing"');
    rig.publish(records);
    const saved = await savedAfterCheck();
    expect(saved).toMatch(/"state":"active".*"status":"ok"/);
    expect(saved).not.toContain('"status":"missing"');
    expect((await call('POST /domains/example.net/check')).status).toBe(404);
  });

  it('changes nothing without a valid mail token, even for a local client', async () => {
    await call('POST /logins', SHOP);
    const before = await rig.smtp('logins');
    for (const bearer of ['', METRICS_TOKEN, SECRET, ...(await invalidTokens())]) {
      for (const { method, path } of LIST_ROUTES) {
        const request = `${method} ${path.replace('{name}', 'shop')}`;
        expect((await call(request, undefined, bearer)).status, request).toBe(401);
      }
    }
    expect(await rig.smtp('logins')).toEqual(before);
  });

  it('keeps a token while its secret is listed, and revokes it with that secret', async () => {
    const next = 'the-second-secret-of-these-tests-0123456789';
    await rig.reload(node, { lists: { secret: [next, SECRET] } });
    expect((await call('POST /logins', SHOP)).status).toBe(200);
    await rig.reload(node, { lists: { secret: next } });
    expect((await call('DELETE /logins/shop')).status).toBe(401);
  });

  it('refuses what it would ignore or could never apply', async () => {
    await call('POST /logins', SHOP);
    const refusals: [string, object | undefined, number, string][] = [
      ['POST /logins', SHOP, 409, 'already exists'],
      ['POST /logins', { name: 'news' }, 400, 'senders'],
      ['POST /logins', { name: 'a b', senders: 'any' }, 400, 'is not a login name'],
      ['POST /logins/shpo/disable', undefined, 404, 'no node has a login shpo'],
      ['POST /logins/shop/disable', { hlod: true }, 400, 'hlod'],
      ['POST /logins/shop/disable?hold=true', undefined, 400, 'send them as JSON'],
      ['POST /logins/shop/rotate', { overlap: 'soon' }, 400, 'is not a time'],
      ['DELETE /logins/shop', { name: 'news' }, 400, 'already in the path'],
      ['POST /domains', { ...IMPORT, key: 'p=abc' }, 400, 'not a usable key'],
      ['DELETE /domains/example.org', undefined, 404, 'no stored domain'],
    ];
    for (const [request, body, status, reason] of refusals) {
      const error = expect.stringContaining(reason);
      expect(await call(request, body), request).toMatchObject({ status, error });
    }
    expect(await rig.smtp('logins')).toMatchObject({ logins: [{ state: 'enabled' }] });
  });
});

describe('the store', () => {
  function seal(path: string, body: object, at = Date.now(), key = token): Promise<string> {
    return sealText(key, { at, method: 'POST', path, body });
  }

  async function relay(sealed: string, key = token, session = '') {
    const request = { claim: claimOf(key), sealed };
    const { status, body } = await http(
      store,
      'POST',
      '/v1/mail/sealed-requests',
      request,
      session,
    );
    const text = (body as { sealed?: string }).sealed ?? '';
    return { status, ...(await openText<{ result?: Body; error?: string }>(key, text, sealed)) };
  }

  it('relays concurrent requests once each, and keeps no secret of theirs', async () => {
    await rig.node();
    const addShop = await seal('/logins', SHOP);
    const [login, domain] = await Promise.all([
      relay(addShop),
      relay(await seal('/domains', IMPORT)),
    ]);
    expect([login.error, domain.error]).toEqual([undefined, undefined]);
    await rig.settle();
    const { password } = login.result!;
    expect(await rig.loginCode(node, 'shop', password)).toBe(235);
    await rig.smtp('logins remove shop');
    expect(await relay(addShop)).toEqual(login);
    await rig.settle();
    expect(await rig.smtp('logins')).toMatchObject({ logins: [] });

    expect(await auditActions('for default at 127.0.0.1')).toContain('relay a sealed request');
    const files = readdirSync(store.dataDir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(join(parentPath, name)));
    const isStored = (text: string): boolean =>
      store.output.includes(text) || files.some((bytes) => bytes.includes(text));
    expect(isStored(addShop)).toBe(true);
    expect([password, token, SECRET, PEM.split('\n')[1]!].filter(isStored)).toEqual([]);
  });

  it('cannot have a node run a request without a valid token, or an old request', async () => {
    for (const key of await invalidTokens())
      expect(await relay(await seal('/logins', SHOP, Date.now(), key), key)).toEqual({
        status: 403,
      });
    const old = await seal('/logins', SHOP, Date.now() - 600_000);
    expect((await relay(old)).error).toContain('clock');
    expect(await rig.smtp('logins')).toMatchObject({ logins: [] });
    expect((await relay(await seal('/logins', SHOP, Date.now() - 240_000))).error).toBeUndefined();
  });

  it('needs a user who may write the reserved key, as helios-cli does', async () => {
    const redis = storeClient(store);
    onTestFinished(() => redis.disconnect());
    const statusAs = async (username: string, ...rules: string[]): Promise<number> => {
      await redis.call('ACL', 'SETUSER', username, 'on', '>pw', ...ROLE_ACL_RULES.user, ...rules);
      const login = await http(store, 'POST', '/api/v1/auth/login', { username, password: 'pw' });
      const session = (login.body as { token: string }).token;
      return (await relay(await seal('/logins', SHOP), token, session)).status;
    };
    expect(await statusAs('app')).toBe(403);
    expect(await statusAs('postmaster', 'resetkeys', '~helios:mail:*')).toBe(200);
  });

  it('withdraws a request that no node takes', async () => {
    const { lists } = node.service;
    const { onRequest } = lists;
    lists.onRequest = null;
    const addShop = await seal('/logins', SHOP);
    expect(await relay(addShop)).toEqual({ status: 409 });
    lists.onRequest = onRequest;
    await rig.settle();
    expect(await relay(addShop)).toEqual({ status: 409 });
    await rig.settle();
    expect(await rig.smtp('logins')).toMatchObject({ logins: [] });
  });

  it('relays a revocation while it is full', async () => {
    await rig.smtp('logins add shop --senders any');
    const redis = storeClient(store);
    await redis.set('large', 'x'.repeat(2_000_000));
    await redis.config('SET', 'maxmemory', '1mb');
    onTestFinished(async () => {
      await redis.config('SET', 'maxmemory', '0');
      redis.disconnect();
    });
    await expect(redis.set('a', 'b')).rejects.toThrow('OOM');
    const { result } = await relay(await seal('/logins/shop/disable', {}));
    expect(result).toMatchObject({ isStored: true });
  });

  it('refuses a suppression for a misspelt login, and filters by login', async () => {
    await rig.smtp('logins add shop --senders any');
    const path = '/v1/mail/suppressions';
    const add = (login?: string) => http(store, 'POST', path, { addresses: ['ann@b.test'], login });
    expect(await add('shpo')).toMatchObject({ status: 400 });
    expect((await rig.cli('smtp suppressions add a@b.test --login shpo')).error).toContain(
      'no login',
    );
    for (const login of ['Shop', ':none', undefined])
      expect((await add(login)).body).toEqual({ changed: 1 });
    const { body } = await http(store, 'GET', `${path}?login=shop`);
    expect(body).toMatchObject({ total: 3, items: [{ login: 'shop' }] });
    await http(store, 'DELETE', `${path}/ann@b.test?login=shop`);
    expect((await http(store, 'GET', `${path}?login=shop`)).body).toMatchObject({
      total: 2,
      items: [],
    });
  });
});
