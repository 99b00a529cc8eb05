// `helios-atlas/testing`, as an application's tests use it.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { Redis } from 'ioredis';
import { createTransport } from 'nodemailer';
import { Resend } from 'resend';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from 'vitest';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { RateLimiter } from '../../../src/client/coordination/exports.js';
import { JobQueue, JobWorker, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { type HeliosCluster, startHelios } from '../../../src/testing/cluster/exports.js';
import { run } from '../../harness/programs.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const HOUR_MS = 3_600_000;
const LIBRARY = "#!lua name=own\nredis.register_function('one', function() return 1 end)";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

function connect(url: string): Redis {
  const redis = new Redis(url).on('error', () => {});
  onTestFinished(() => redis.disconnect());
  return redis;
}

/** How many whole hours the store's clock is ahead of the test's. */
async function hoursAhead(redis: Redis): Promise<number> {
  const [seconds] = await redis.time();
  return Math.abs(Math.round((Number(seconds) * 1000 - Date.now()) / HOUR_MS));
}

function processesUsing(directory: string): string[] {
  const lines = execFileSync('ps', ['-Aww', '-o', 'stat=,args='], { encoding: 'utf8' }).split('\n');
  return lines.filter((line) => line.includes(directory));
}

describe('a single node', () => {
  it('keeps its data and URL through a crash, and leaves nothing behind', async () => {
    await using helios = await startHelios({
      password: 'p@ss/word',
      args: ['-maxmemory=20mb'],
    });
    const redis = connect(helios.url);
    await redis.set('a', '1');
    expect(await redis.info('memory')).toContain(`maxmemory:${20 * 2 ** 20}`);
    const node = await helios.killLeader();
    await expect(helios.leader()).rejects.toThrow('no quorum');
    await expect(ask(node.port, 'PING')).rejects.toThrow();
    await node.restart();
    expect(await redis.get('a')).toBe('1');
    await redis.function('LOAD', LIBRARY);
    await helios.reset();
    expect(await redis.get('a')).toBeNull();
    expect(await redis.fcall('one', 0)).toBe(1);
    expect(() => helios.smtpUrl).toThrow('mail: true');
    await expect(helios.mailbox.next()).rejects.toThrow('mail: true');
    await node.pause();
    await helios.stop();
    expect(existsSync(helios.directory)).toBe(false);
    expect(processesUsing(helios.directory)).toEqual([]);
    await expect(node.restart()).rejects.toThrow('stopped');
  });

  it('steps its clock for keys and waiting workers, also while it is down', async () => {
    await using helios = await startHelios();
    const redis = connect(helios.url);
    await redis.set('short', '1', 'PX', HOUR_MS);
    await redis.set('long', '1', 'PX', 3 * HOUR_MS);
    await redis.set('{own}:counts', 'not a queue');
    const store = await connectStore(`${helios.url}/3`);
    // Without polls, only a wake-up can tell the worker that the job is due.
    const queue = new JobQueue(Object.assign(store, { isAlone: true }), 'later');
    const payloads: unknown[] = [];
    const worker = new JobWorker(queue, ({ payload }) => void payloads.push(payload));
    await queue.enqueue({ payload: 'due', delayMs: HOUR_MS });
    await queue.enqueue({ payload: 'not due', delayMs: 2 * HOUR_MS });
    await helios.advance(HOUR_MS + 0.5);
    expect(await redis.mget('short', 'long')).toEqual([null, '1']);
    await eventually('the delayed job has run', () => payloads.length > 0);
    await worker.stop();
    queue.close();
    store.close();
    expect(payloads).toEqual(['due']);

    await helios.nodes[0]!.kill();
    await helios.advance(2 * HOUR_MS);
    await helios.nodes[0]!.restart();
    expect(await redis.get('long')).toBeNull();
    expect(await hoursAhead(redis)).toBe(3);
    for (const ms of [-1, Number.NaN, '5m', undefined, 1e13]) {
      await expect(helios.advance(ms as number)).rejects.toThrow(/expected a number|100 years/);
    }
    await helios.reset();
    expect([await hoursAhead(redis), await redis.dbsize()]).toEqual([0, 0]);
  });

  it('ends a rate limit at once by a clock step or a reset, even after a flood', async () => {
    await using helios = await startHelios();
    const store = new RedisJobStore(connect(helios.url));
    const limiter = new RateLimiter(store, 'api', { max: 1, perMs: HOUR_MS });
    const script = vi.spyOn(store, 'script');
    for (const step of [() => helios.reset(), () => helios.advance(HOUR_MS)]) {
      do {
        script.mockClear();
        await limiter.take('ann');
      } while (script.mock.calls.length > 0);
      await step();
      expect((await limiter.take('ann')).allowed).toBe(true);
    }
  });

  it('keeps job events coming after a clock step and after a reset', async () => {
    await using helios = await startHelios();
    const redis = connect(helios.url);
    // A renewal of the subscription would hide its loss.
    const queue = new JobQueue(new RedisJobStore(redis), 'q', {
      clock: { ...systemClock, every: () => ({ cancel() {} }) },
    });
    const added: string[] = [];
    queue.events.on('added', ({ id }) => added.push(id));
    await queue.events.ready();
    const steps = {
      flush: () => helios.reset(),
      advance: () => helios.advance(HOUR_MS),
      'advance-while-down': async () => {
        await helios.nodes[0]!.kill();
        await helios.advance(HOUR_MS);
        await helios.nodes[0]!.restart();
      },
      rebuild: () => helios.reset(),
    };
    for (const [id, step] of Object.entries(steps)) {
      await step();
      await queue.enqueue({ id, payload: 0 });
      await eventually(`the event after the ${id}`, () => added.includes(id));
    }
    expect(added).toEqual(Object.keys(steps));
    queue.close();
    await eventually(
      'the listener has left',
      async () => !String(await redis.client('LIST')).includes('xread'),
    );
    await helios.reset();
    expect(await redis.dbsize()).toBe(0);
  });

  it('restores its password, and rebuilds if that is the only way', async () => {
    await using helios = await startHelios({ password: 'first', fullReset: true });
    const redis = connect(helios.url);
    await redis.acl('SETUSER', 'default', '>second');
    const runId = async (): Promise<unknown> => parseInfo(await redis.info('server')).run_id;
    const before = await runId();
    await helios.reset();
    await expect(redis.auth('second')).rejects.toThrow('WRONGPASS');
    expect(await runId()).toBe(before);
    await redis.set('a', '1');
    await redis.config('SET', 'requirepass', 'third');
    await helios.reset();
    expect(await connect(helios.url).dbsize()).toBe(0);
  });

  it('starts beside others, and under fake timers', async () => {
    vi.useFakeTimers();
    const all = await Promise.all([startHelios(), startHelios(), startHelios()]);
    vi.useRealTimers();
    expect(await Promise.all(all.map(({ url }) => connect(url).incr('n')))).toEqual([1, 1, 1]);
    await Promise.all(all.map(({ stop }) => stop()));
  });

  it("rejects a failed start with the node's error, and cleans up", async () => {
    const parent = temporaryDirectory();
    vi.stubEnv('TMPDIR', parent);
    await expect(startHelios({ args: ['-maxmemory=lots'] })).rejects.toThrow(
      /node-1 exited.*-maxmemory.*lots/s,
    );
    await expect(startHelios({ nodes: 1.5 })).rejects.toThrow('nodes');
    expect(readdirSync(parent)).toEqual([]);
  });
});

describe('three nodes with mail', () => {
  let helios: HeliosCluster;
  const send = (to: string, more: object = {}): Promise<unknown> =>
    createTransport(helios.smtpUrl).sendMail({ from: 'shop@example.org', to, text: 'x', ...more });

  beforeAll(async () => {
    // Each of these settings would break the tests below.
    vi.stubEnv('REWRITE_REDIRECT_TO', 'other@example.org');
    vi.stubEnv('HELIOS_MAXMEMORY', 'invalid');
    vi.stubEnv('NODE_OPTIONS', '--require=./missing.cjs');
    helios = await startHelios({ nodes: 3, mail: true, fullReset: true });
  });
  beforeEach(() => helios.reset());
  afterAll(() => helios.stop());

  it.each(['kill', 'pause', 'kill'] as const)('serve clients after a leader %s', async (fault) => {
    const redis = connect(helios.url);
    expect(await redis.incr('n')).toBe(1);
    const old = await helios.leader();
    expect((await infoAt(old.port, 'replication')).role).toBe('master');
    await old[fault]();
    expect(await helios.leader()).not.toBe(old);
    expect(await redis.incr('n')).toBe(2);
    await send('ann@example.net', { subject: fault });
    expect((await helios.mailbox.next({ timeoutMs: 60_000 })).subject).toBe(fault);
    await (fault === 'kill' ? old.restart() : old.resume());
    expect(await connect(old.url).keys('*')).toEqual(['n']);
  });

  it('recover from the loss of all nodes', async () => {
    await connect(helios.url).set('a', '1');
    await Promise.all(helios.nodes.map((node) => node.kill()));
    await helios.nodes[0]!.restart();
    await expect(helios.killLeader()).rejects.toThrow('no quorum');
    await helios.nodes[1]!.restart();
    expect(await connect(helios.url).get('a')).toBe('1');
  });

  it('take mail over HTTP with any key, and forget its idempotency key at a reset', async () => {
    const { emails } = new Resend('re_any', { baseUrl: helios.mailApiUrl });
    const mail = { from: 'shop@example.org', to: 'ann@example.net', text: 'x' };
    const send = (subject: string) => emails.send({ ...mail, subject }, { idempotencyKey: 'a' });
    await helios.mailbox.refuseNext('451 4.3.0 Try again later');
    expect((await send('first')).error).toMatchObject({ statusCode: 503 });
    expect((await send('first')).data).toEqual((await send('first')).data);
    expect(await helios.mailbox.all()).toMatchObject([{ subject: 'first' }]);
    await helios.reset();
    expect((await send('second')).error).toBeNull();
    expect((await helios.mailbox.next()).subject).toBe('second');
  });

  it('keep the order of a batch whose first message arrives last', async () => {
    const { batch } = new Resend('re_any', { baseUrl: helios.mailApiUrl });
    const mail = { from: 'shop@example.org', to: 'ann@example.net' };
    await batch.send([
      { ...mail, subject: 'large', text: 'x'.repeat(1_500_000) },
      { ...mail, subject: 'small', text: 'x' },
    ]);
    const subjects = (await helios.mailbox.all()).map(({ subject }) => subject);
    expect(subjects).toEqual(['large', 'small']);
  });

  it('decode a message, and return it once for each recipient', async () => {
    const content = Buffer.from([0, 255, 128]);
    await send('Ann <ann@example.net>', {
      bcc: 'bob@example.net',
      subject: 'Grüße',
      text: 'Schön',
      html: '<b>Schön</b>',
      attachments: [{ filename: 'a.bin', content }],
    });
    const { mailbox } = helios;
    expect(await mailbox.next({ to: 'ANN@example.net', subject: /üß/g })).toMatchObject({
      from: 'shop@example.org',
      to: ['ann@example.net', 'bob@example.net'],
      text: expect.stringContaining('Schön'),
      html: expect.stringContaining('<b>Schön</b>'),
      headers: { subject: 'Grüße' },
      attachments: [{ filename: 'a.bin', contentType: 'application/octet-stream', content }],
    });
    for (const query of [{ to: 'ann@example.net' }, { from: 'a@b.test' }, { subject: 'Gr' }]) {
      await expect(mailbox.next({ ...query, timeoutMs: 0 })).rejects.toThrow(/no unread.*Grüße/s);
    }
    expect((await mailbox.next({ to: 'bob@example.net' })).subject).toBe('Grüße');
  });

  it('have no rate limit, and carry neither mail nor waits across a reset', async () => {
    const sendMany = (): Promise<unknown> =>
      Promise.all(Array.from({ length: 55 }, (_, n) => send(`user${n}@example.net`)));
    await sendMany();
    expect(await helios.mailbox.all()).toHaveLength(55);
    const stale = helios.mailbox.next({ to: 'eve@example.net', timeoutMs: 60_000 }).catch(String);
    await sendMany();
    await helios.reset();
    await send('eve@example.net');
    expect(await helios.mailbox.all()).toMatchObject([{ to: ['eve@example.net'] }]);
    expect(await stale).toContain('reset');
  });

  it('remove functions, users and settings without disconnecting clients', async () => {
    const clients = helios.nodes.map(({ url }) => connect(url));
    const stateOf = (redis: Redis): Promise<unknown> =>
      Promise.all([
        redis.client('ID'),
        redis.function('LIST'),
        redis.acl('LIST'),
        redis.config('GET', '*'),
      ]);
    const before = await Promise.all(clients.map(stateOf));
    const redis = clients[0]!;
    await redis.function('LOAD', LIBRARY);
    await redis.acl('SETUSER', 'ann', 'on', '>secret', '~*', '+@all');
    await redis.acl('SETUSER', 'default', '-flushall', '(~a +get)');
    await redis.config('SET', 'maxmemory-policy', 'allkeys-lru', 'notify-keyspace-events', 'KEA');
    for (const [at, each] of clients.entries()) await each.config('SET', 'slowlog-max-len', at);
    await helios.reset();
    // A read makes each follower catch up.
    await Promise.all(clients.map((each) => each.get('a')));
    expect(await Promise.all(clients.map(stateOf))).toEqual(before);
  });

  it('refuse messages as told, and accept any login', async () => {
    const { mailbox } = helios;
    await mailbox.refuseNext('451 4.7.1 Später');
    await mailbox.refuseNext('550 5.1.1 No such user');
    for (const response of ['451 4.7.1 Später', '550 5.1.1 No such user']) {
      await expect(send('ann@example.net')).rejects.toMatchObject({ response });
    }
    for (const reply of ['250 Fine', 'No', '550 a\r\n250 b', 550]) {
      await expect(mailbox.refuseNext(reply as string)).rejects.toThrow('4xx or 5xx');
    }
    await mailbox.refuseNext('554 5.7.1 Left over');
    await helios.reset();
    for (const authMethod of ['PLAIN', 'LOGIN', 'CRAM-MD5']) {
      const { host, smtpPort: port } = helios;
      const auth = { user: 'apikey', pass: authMethod };
      const mailer = createTransport({ host, port, auth, authMethod });
      await mailer.sendMail({ from: 'shop@example.org', to: 'ann@example.net', text: 'x' });
      expect((await mailbox.next()).headers.received).toContain('with ESMTPA');
    }
  });

  it('return messages in the order of acceptance, with their source', async () => {
    const { mailbox } = helios;
    const envelope = { from: 'shop@example.org', to: ['ann@example.net', 'bob@example.net'] };
    // Small messages can overtake a large one in delivery.
    const sources = [10_000, 1, 1, 1].map(
      (lines, at) => `Subject: ${at}\r\n\r\n${'.Grüße aus dem Laden\r\n'.repeat(lines)}`,
    );
    for (const raw of sources) await send('', { envelope, raw });
    for (const [at, source] of sources.entries()) {
      const { subject, raw } = await mailbox.next({ timeoutMs: 60_000 });
      expect(subject).toBe(String(at));
      expect(String(raw).startsWith('Received: ')).toBe(true);
      expect(String(raw).endsWith(source.slice(source.indexOf('\r\n\r\n')))).toBe(true);
    }
  });

  it('keep a stepped clock through a pause and a failover, until a reset', async () => {
    const old = await helios.leader();
    const others = helios.nodes.filter((node) => node !== old);
    const clients = others.map(({ url }) => connect(url));
    await clients[0]!.set('short', '1', 'PX', HOUR_MS);
    await clients[0]!.set('long', '1', 'PX', 20_000 * HOUR_MS);
    await send('ann@example.net');
    await others[1]!.pause();
    await helios.advance(10_000 * HOUR_MS);
    expect(await clients[0]!.mget('short', 'long')).toEqual([null, '1']);
    await others[1]!.resume();
    await helios.killLeader();
    for (const redis of clients) {
      await redis.incr('n');
      expect(await hoursAhead(redis)).toBe(10_000);
      expect(Math.round((await redis.pttl('long')) / HOUR_MS)).toBe(10_000);
      expect(parseInfo(await redis.info('raft')).raft_clocks_ahead_ms).toBe('0');
    }
    await send('bob@example.net');
    expect((await helios.mailbox.all()).flatMap(({ to }) => to)).toEqual([
      'ann@example.net',
      'bob@example.net',
    ]);
    await helios.reset();
    expect([await hoursAhead(clients[0]!), await clients[0]!.dbsize()]).toEqual([0, 0]);
    await send('eve@example.net');
    expect(await helios.mailbox.all()).toHaveLength(1);
  });

  it('serve a program that the test runs synchronously', () => {
    const program = `const redis = new (require('ioredis').Redis)('${helios.url}');
      redis.ping().then(console.log).then(() => redis.disconnect());`;
    expect(String(execFileSync(process.execPath, ['-e', program], { timeout: 60_000 }))).toBe(
      'PONG\n',
    );
  });
});

it.each(['is killed', 'forgets to stop'])('leaves nothing if the runner %s', async (how) => {
  const program = `require('helios-atlas/testing').startHelios().then(async (helios) => {
    await helios.nodes[0].pause();
    process.stdout.write(helios.directory);
    process.stdin.resume();
  });`;
  const runner = spawn(process.execPath, ['-e', program], { detached: true });
  const directory = String(await once(runner.stdout, 'data'));
  await eventually('a paused node', () =>
    processesUsing(directory).some((line) => line[0] === 'T'),
  );
  if (how === 'is killed') process.kill(-runner.pid!, 'SIGKILL');
  else runner.stdin.end();
  await eventually('no process is left', () => processesUsing(directory).length === 0);
  expect(existsSync(directory)).toBe(false);
});

it.each([
  ['startHelios', ['-e', "require('helios-atlas/testing').startHelios()"]],
  ['helios-cluster', ['bin/helios-cluster', '--help']],
])('%s names WSL on Windows', async (_name, args) => {
  const windows = "data:text/javascript,Object.defineProperty(process,'platform',{value:'win32'})";
  const { code, stderr } = await run(process.execPath, ['--import', windows, ...args]);
  expect(code).toBe(1);
  expect(stderr).toMatch(/Windows is not supported.*WSL/);
});
