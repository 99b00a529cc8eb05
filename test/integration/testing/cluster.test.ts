// `helios-atlas/testing`, as an application's tests use it.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { Redis } from 'ioredis';
import { createTransport } from 'nodemailer';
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
import { startHelios, type TestHelios } from '../../../src/testing/cluster/exports.js';
import { run } from '../../harness/programs.js';
import { ask, fieldsOf } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

function connect(url: string): Redis {
  const redis = new Redis(url).on('error', () => {});
  onTestFinished(() => redis.disconnect());
  return redis;
}

function processesUsing(directory: string): string[] {
  const lines = execFileSync('ps', ['-Aww', '-o', 'stat=,args='], { encoding: 'utf8' }).split('\n');
  return lines.filter((line) => line.includes(directory));
}

describe('a single node', () => {
  it('keeps its data and URL through a crash, and leaves nothing behind', async () => {
    await using helios = await startHelios({ password: 'p@ss/word', args: ['-maxmemory=20mb'] });
    const redis = connect(helios.url);
    await redis.set('a', '1');
    expect(await redis.info('memory')).toContain(`maxmemory:${20 * 2 ** 20}`);
    const node = await helios.killLeader();
    await expect(helios.leader()).rejects.toThrow('no quorum');
    await node.restart();
    expect(await redis.get('a')).toBe('1');
    await helios.reset();
    expect(await redis.get('a')).toBeNull();
    expect(() => helios.smtpUrl).toThrow('mail: true');
    await expect(helios.mailbox.next()).rejects.toThrow('mail: true');
    await node.pause();
    await helios.stop();
    expect(existsSync(helios.directory)).toBe(false);
    expect(processesUsing(helios.directory)).toEqual([]);
    await expect(node.restart()).rejects.toThrow('stopped');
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
  let helios: TestHelios;
  const send = (to: string, more: object = {}): Promise<unknown> =>
    createTransport(helios.smtpUrl).sendMail({ from: 'shop@example.org', to, text: 'x', ...more });

  beforeAll(async () => {
    // Each of these settings would break the tests below.
    vi.stubEnv('REWRITE_REDIRECT_TO', 'other@example.org');
    vi.stubEnv('HELIOS_MAXMEMORY', 'invalid');
    vi.stubEnv('NODE_OPTIONS', '--require=./missing.cjs');
    helios = await startHelios({ nodes: 3, mail: true });
  });
  beforeEach(() => helios.reset());
  afterAll(() => helios.stop());

  it.each(['kill', 'pause', 'kill'] as const)('serve clients after a leader %s', async (fault) => {
    const redis = connect(helios.url);
    expect(await redis.incr('n')).toBe(1);
    const old = await helios.leader();
    expect(fieldsOf(await ask(old.port, 'INFO replication')).role).toBe('master');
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
