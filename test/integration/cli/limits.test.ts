// Showing and resetting rate limits with helios-cli and the HTTP API.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { LimitUsage } from '../../../src/base/reports/limit-usage.js';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import type { RateLimiterOptions } from '../../../src/client/limits/options.js';
import { RateLimiter } from '../../../src/client/limits/rate-limiter.js';
import { PolicyServer } from '../../../src/mail/policy/policy-server.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { startNode, testYaml } from '../../e2e/smtp/node.js';
import { removeStore, startRedis, urlOf } from '../../e2e/smtp/store.js';
import type { Daemon } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { type Attributes, PolicyClient } from '../../harness/policy-client.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { policyConfigOf } from '../../harness/settings.js';
import { addressOf, call, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, jsonAt } from './run-cli.js';

const DAY_MS = 86_400_000;
const LONG_MS = 360 * DAY_MS;
const MAIL_LIMITS = [
  'name=quota of=recipients by=user max=2 per=720h algorithm=token-bucket lockout=1h',
  'name=net of=messages by=client max=50 per=1h',
];

const nodes = new ShardNodes();
let store: Daemon;
let sequence = 0;
afterAll(() => nodes.stop());

async function limiterOf(name: string, options: RateLimiterOptions): Promise<RateLimiter> {
  const connection = await connectStore(urlOf(store));
  onTestFinished(() => connection.close());
  return new RateLimiter(connection, name, options);
}

async function show(...words: string[]): Promise<LimitUsage[]> {
  return (await jsonAt<{ limits: LimitUsage[] }>(store, 'limits', 'show', ...words)).limits;
}

function showPublished(...words: string[]): Promise<LimitUsage[]> {
  return eventually('the rules are published', async () => {
    const limits = await show(...words);
    return limits[0]!.max === null ? null : limits;
  });
}

const reset = (...words: string[]) => at(store, 'limits', 'reset', ...words);

/** Returns a function that offers a message to a new policy server. True if it is accepted. */
async function startPolicy(): Promise<(mail: Attributes) => Promise<boolean>> {
  const server = new PolicyServer({
    config: policyConfigOf(
      `-valkey-url=${urlOf(store)}`,
      '-store-command-timeout=10s',
      '-valkey-key-prefix=own:',
      '-policy-listen=127.0.0.1:0',
      '-metrics-port=0',
      `-node-id=mx${++sequence}`,
      `-limits=${MAIL_LIMITS.join(',')}`,
    ),
    storeTls: { ca: undefined, cert: undefined, key: undefined, verify: true },
    clock: systemClock,
    log: silentLogger,
  });
  onTestFinished(() => server.stop());
  await server.start();
  await eventually('its heartbeat is stored', () => show('quota', 'nobody'));
  const client = new PolicyClient(server.port);
  return async (mail) => (await client.ask({ ...mail, instance: `1.${++sequence}` })) === 'DUNNO';
}

function itShowsAndResets(): void {
  it.each(['sliding-window', 'fixed-window', 'token-bucket', 'leaky-bucket'] as const)(
    'shows and lifts the lockout of a %s',
    async (algorithm) => {
      const max = algorithm === 'leaky-bucket' ? 1 : 3;
      const rule = { algorithm, max, perMs: LONG_MS, lockoutMs: DAY_MS };
      const limiter = await limiterOf(algorithm, rule);
      await limiter.take('bob');
      await limiter.take('ann', { cost: max });
      const full = { source: 'app', used: max, max, rule: `${max} per 8640h, ${algorithm}` };
      expect(await showPublished(algorithm, 'ann')).toMatchObject([
        { ...full, locked_until: null },
      ]);
      expect((await limiter.take('ann')).reason).toBe('lockout');
      expect((await show(algorithm, 'ann'))[0]!.locked_until).toBeGreaterThan(Date.now());
      expect((await reset(algorithm, 'ann')).out).toContain('Reset 1 counter');
      expect((await reset(algorithm, 'ann')).out).toContain('Nothing to reset');
      expect((await limiter.take('ann', { cost: max })).allowed).toBe(true);
      expect(await show(algorithm, 'bob')).toMatchObject([{ used: 1 }]);
    },
  );

  it('finds counters without published rules', async () => {
    // The names are in different shards.
    for (const name of ['b.old', 'c.old']) {
      const limiter = await limiterOf(name, {
        prefix: 'a[1]:',
        limits: [
          { by: 'user', max: 2, perMs: DAY_MS, lockoutMs: DAY_MS },
          { by: 'user', max: 9, perMs: DAY_MS, algorithm: 'token-bucket' },
        ],
      });
      for (let attempt = 0; attempt < 3; attempt++) await limiter.take({ user: 'ann' });
      const words = [name, 'ann', '--prefix', 'a[1]:'];
      await showPublished(...words);
      await jsonAt(store, 'del', `a[1]:limits:{${name}}:_rules`);
      expect(await show(...words)).toMatchObject([
        { by: 'user', used: 2, max: null, locked_until: expect.any(Number) },
        { by: 'user', used: 2, rule: '9 per 24h, token-bucket' },
      ]);
      await reset(...words);
      expect((await limiter.take({ user: 'ann' })).allowed).toBe(true);
    }
  });

  it('follows the overrides of a mail limit, and takes any spelling', async () => {
    const send = await startPolicy();
    const mail = { sasl_username: 'zoë@example.org', client_address: '2001:db8:1:2::7' };
    expect([await send(mail), await send(mail), await send(mail)]).toEqual([true, true, false]);
    expect(await show('quota', ' ZOE\u0308@Example.org')).toMatchObject([
      { source: 'mail', key: 'zoë@example.org', used: 2, max: 2, locked_until: expect.any(Number) },
    ]);
    for (const who of ['2001:DB8:1:2:0::9', '[2001:db8:1:2::7]', '2001:db8:1:2::/64']) {
      expect(await show('net', who)).toMatchObject([{ key: '2001:db8:1:2::/64', used: 2 }]);
    }
    expect((await reset('net', '2001:db8::/32')).error).toContain('an IPv6 /64');
    expect((await reset('qouta', 'ann')).error).toMatch(/no limit named qouta.*quota, net/);
    await reset('quota', 'Zoë@example.org');
    expect(await send(mail)).toBe(true);

    await jsonAt(store, 'smtp', 'set-limit', 'quota', '@example.org', '7');
    await jsonAt(store, 'smtp', 'set-limit', 'quota', 'boss@example.org', 'unlimited');
    expect(await (await startPolicy())(mail)).toBe(true);
    expect(await show('quota', 'zoë@example.org')).toMatchObject([{ used: 1, max: 7 }]);
    expect(await show('quota', 'boss@example.org')).toMatchObject([{ rule: 'unlimited' }]);
  });
}

describe('on Helios', () => {
  beforeAll(async () => {
    store = await nodes.start('alone', {}, [FREE_HTTP_PORT]);
  });
  itShowsAndResets();

  it('lifts a lockout on a mail node, and does not reset open connections', async () => {
    const limits = `[{ name: ip, of: connections, by: client, max: 1, per: 1h, lockout: 1h },
      { name: open, of: open-connections, by: client, max: 9 }]`;
    const yaml = testYaml({ limits });
    const node = await startNode({ id: 'smtp', storeUrl: urlOf(store), nextHopPort: 1, yaml });
    onTestFinished(() => node.stop());
    const greeting = async () => {
      const client = SmtpClient.open(node.smtpPort);
      onTestFinished(() => client.end());
      return client.reply();
    };
    expect(await greeting()).toMatch(/^220 /);
    expect(await greeting()).toMatch(/^421 /);
    const open = await eventually('its heartbeat is stored', () => show('open', '127.0.0.1'));
    expect(open).toMatchObject([{ used: 1, rule: '9 at once' }]);
    expect((await reset('open', '127.0.0.1')).error).toContain('cannot be reset');
    expect((await reset('ip', '::ffff:127.0.0.1')).out).toContain('Reset 1 counter');
    expect(await greeting()).toMatch(/^220 /);
  });

  it('resets only one of the limits that have counted a key', async () => {
    const limits = ['user', 'tenant'].map((by) => ({ by, max: 5, perMs: DAY_MS }));
    await (await limiterOf('api', { limits })).take({ user: 42, tenant: 42 });
    await showPublished('api', '42');
    expect((await reset('api', '42')).error).toContain('by tenant');
    expect((await reset('api', '42', '--by', 'usr')).error).toContain('does not count by usr');
    await reset('api', '42', '--by', 'user');
    expect(await show('api', '42', '--by', 'user')).toMatchObject([{ used: 0 }]);
    expect(await show('api', '42', '--by', 'tenant')).toMatchObject([{ used: 1 }]);
  });

  it('shows the range of the quotas that share a name, and the lockout of any', async () => {
    const connection = await connectStore(urlOf(store));
    onTestFinished(() => connection.close());
    const free = new RateLimiter(connection, 'plan', { max: 3, perMs: DAY_MS, lockoutMs: DAY_MS });
    const paid = new RateLimiter(connection, 'plan', { max: 1_000, perMs: DAY_MS });
    for (let call = 0; call < 4; call++) await free.take('small');
    await paid.take('big', { cost: 50 });
    await eventually('both are published', async () => (await show('plan', 'x'))[0]!.max === null);
    expect(await show('plan', 'big')).toMatchObject([
      { used: 50, max: null, rule: '3 to 1000 per 24h, sliding-window' },
    ]);
    expect((await show('plan', 'small'))[0]!.locked_until).not.toBeNull();
  });

  it.each([
    ['2001:db8::/64', '2001:DB8::1'],
    ['2001:db8:1::7', '2001:DB8:1:0:0:0:0:7'],
    ['::ffff:203.0.113.9', '203.0.113.9'],
    ['203.0.113.8', '::FFFF:203.0.113.8'],
  ])('finds the key %s as %s', async (key, typed) => {
    const limiter = await limiterOf('web', { max: 1, perMs: DAY_MS });
    await limiter.take(key);
    expect(await showPublished('web', typed)).toMatchObject([{ used: 1 }]);
    await reset('web', typed);
    expect((await limiter.take(key)).allowed).toBe(true);
  });

  it('names the prefix under which it has found no RateLimiter', async () => {
    await (await limiterOf('shop', { max: 1, perMs: DAY_MS, prefix: 'own:' })).take('ann');
    expect((await reset('shop', 'ann')).error).toContain(
      'prefix (searched helios:limits:{shop}:*)',
    );
  });

  it('writes nothing to show a limit, and audits a reset without its secret key', async () => {
    const key = 'key_0123456789abcdefghijklmn';
    await (await limiterOf('keys', { max: 5, perMs: DAY_MS })).take(key);
    await showPublished('keys', key);
    await call(store, [
      'ACL',
      'SETUSER',
      'viewer',
      'on',
      '>pw',
      '%R~helios:limits:*',
      '+@read',
      '+info',
    ]);
    const asViewer = (verb: string) =>
      at(store, '--user', 'viewer', '-a', 'pw', 'limits', verb, 'keys', key);
    expect((await asViewer('show')).out).toMatch(/ 1 +5 +5 per 24h/);
    expect((await asViewer('reset')).error).toContain('NOPERM');
    const post = (body: object) => http(store, 'POST', '/v1/limits/reset', body);
    expect((await post({ name: 'keys', key, dry_run: true })).status).toBe(400);
    expect((await post({ name: 'none', key })).status).toBe(404);
    expect((await post({ name: 'keys', key })).body).toMatchObject({ changed: 1 });
    expect((await post({ name: 'keys', key })).body).toEqual({ changed: 0, limits: [] });
    await eventually('it is audited', async () => store.output.includes('keys ...ijklmn'));
    expect(store.output).not.toContain(key);
  });
});

describe('on a sharded store', () => {
  beforeAll(async () => {
    const second = nodes.start('second');
    store = await nodes.start('first', {}, [FREE_HTTP_PORT]);
    expect((await at(store, 'shards', 'add', addressOf(await second))).code).toBe(0);
    expect((await at(store, 'shards', 'rebalance')).code).toBe(0);
  });
  itShowsAndResets();

  it.each(['a', 'b'])('reaches the shard of the limiter %s over HTTP', async (name) => {
    const limiter = await limiterOf(name, { max: 1, perMs: DAY_MS });
    await limiter.take('ann');
    await showPublished(name, 'ann');
    await jsonAt(store, 'del', `helios:limits:{${name}}:_rules`);
    const { body } = await http(store, 'GET', `/v1/limits/usage?name=${name}&key=ann`);
    expect(body).toMatchObject({ limits: [{ used: 1 }] });
    await http(store, 'POST', '/v1/limits/reset', { name, key: 'ann' });
    expect((await limiter.take('ann')).allowed).toBe(true);
  });
});

describe.skipIf(!HAS_REDIS)('on Redis', () => {
  beforeAll(async () => {
    store = await startRedis([]);
    return () => removeStore(store);
  });
  itShowsAndResets();
});
