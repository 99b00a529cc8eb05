// A failed startup prints one line with the cause and the setting to change, and modifies nothing.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { raft, waitForVoters } from '../harness/membership.js';
import { freePort } from '../harness/ports.js';
import { atlasd, findStackTrace, type ProcessResult, run } from '../harness/programs.js';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';

let directory = '';
let dataDir = '';
let daemon: Daemon | null = null;

beforeEach(() => {
  directory = temporaryDirectory();
  dataDir = join(directory, 'data');
});
afterEach(async () => {
  await daemon?.kill();
  daemon = null;
  rmSync(directory, { recursive: true, force: true });
});

async function start(...flags: string[]): Promise<Daemon> {
  daemon = await startAlone(dataDir, flags);
  return daemon;
}

/** Expects a start on `dataDir` to exit with `status` and no stack trace. Returns stderr. */
async function expectStartFailure(status: number, ...flags: string[]): Promise<string> {
  const base = [`-data-dir=${dataDir}`, `-listen=127.0.0.1:${await freePort()}`];
  const { code, stderr, output }: ProcessResult = await atlasd([...base, ...flags]);
  expect(code, output).toBe(status);
  expect(findStackTrace(output)).toBeNull();
  return stderr;
}

describe('invalid settings', () => {
  it.each([
    [['-no-such-flag=1'], /-no-such-flag/],
    [['-config=/no/such/file.yaml'], /no\/such\/file.*ENOENT/],
    [['-maxmemory=lots', '-maxclients=0'], /-maxmemory[\s\S]*-maxclients/],
  ])('%j exit with status 2 and leave nothing on disk', async (flags, message) => {
    expect(await expectStartFailure(2, ...flags)).toMatch(message);
    expect(readdirSync(directory)).toEqual([]);
  });

  it('are not reported for redis-server options such as --appendonly and --maxmemory', async () => {
    const { port } = await start(
      '--appendonly',
      'yes',
      '--appendfsync',
      'everysec',
      '--maxmemory',
      '512mb',
      '--maxmemory-policy',
      'allkeys-lru',
      '--requirepass',
      'pw',
    );
    expect(await ask(port, 'GET a')).toMatch(/^NOAUTH/);
    expect(await ask(port, 'AUTH pw')).toBe('OK');
  });
});

it.each([
  ['-listen', []],
  ['-raft-addr', ['-raft=true', '-raft-node-id=node-1', '-raft-peers=node-2:127.0.0.1:1']],
  ['-metrics-port', []],
])('a port in use is named with its setting %s', async (flag, more) => {
  const server = createServer();
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const { port } = server.address() as AddressInfo;
  try {
    expect(await expectStartFailure(1, ...more, `${flag}=127.0.0.1:${port}`)).toMatch(
      new RegExp(`E_LISTEN: .*:${port} .${flag}.: another process`),
    );
  } finally {
    server.close();
  }
});

it.each([
  ['-data-dir=/proc/helios', /E_DISK: mkdir of \/proc\/helios failed: ENOENT/],
  ['-log-file=/proc/helios/log', /E_LOG_FILE: -log-file: mkdir of \/proc\/helios failed/],
  ['-log-file=/tmp', /E_LOG_FILE: -log-file: open of \/tmp failed: EISDIR\. It is a directory/],
])('an unwritable path fails startup immediately: %s', async (flag, message) => {
  expect(await expectStartFailure(1, flag)).toMatch(message);
});

it('helios-cluster reports a data directory that it cannot create', async () => {
  const launcher = join(REPOSITORY, 'bin/helios-cluster');
  const args = ['--data-dir=/proc/helios', '--ports-from=0'];
  const { code, output } = await run(launcher, args);
  expect(output).toMatch(/^helios-cluster: mkdir of \/proc\/helios failed: ENOENT/);
  expect(code).toBe(2);
});

it('the fatal error goes to the log file and stderr, in the log format', async () => {
  const logFile = join(directory, 'logs/node.log');
  const path = join(directory, 'file');
  writeFileSync(path, '');
  const stderr = await expectStartFailure(
    1,
    '-log-format=json',
    `-log-file=${logFile}`,
    `-data-dir=${path}`,
  );
  const last = readFileSync(logFile, 'utf8').trimEnd().split('\n').at(-1)!;
  expect(stderr).toBe(`${last}\n`);
  expect(JSON.parse(last)).toEqual({
    level: 'fatal',
    time: expect.stringMatching(/^\d{4}-.*Z$/),
    scope: 'E_DISK',
    event: expect.stringMatching(/^stat of .*file.* failed: ENOTDIR/),
  });
});

describe('a data directory', () => {
  it('in use is refused, with the process that holds it', async () => {
    const { port, pid } = await start('-disk-reserve=0');
    const other = join(directory, 'other');
    for (const [flags, lock] of [
      [[], `${dataDir}/raft/raft.lock`],
      [[`-raft-data-dir=${other}`], `${dataDir}/helios.lock`],
      [[`-data-dir=${other}`, `-raft-data-dir=${dataDir}/raft`], `${dataDir}/raft/raft.lock`],
    ] as const) {
      const message = `[FATAL] E_LOCKED: ${lock} is held by process ${pid}:`;
      expect(await expectStartFailure(1, '-disk-reserve=0', ...flags)).toContain(message);
      expect(await ask(port, 'SET a 1')).toBe('OK');
    }
    // Stale locks of a killed daemon are ignored.
    await daemon!.kill();
    await daemon!.start();
    expect(await ask(port, 'GET a')).toBe('1');
  });

  it('of a member is refused with -raft=false, since the node would never answer', async () => {
    const cluster = await Cluster.start(3);
    const [member] = cluster.daemons as [Daemon];
    expect(await ask(member.port, 'SET kept 1')).toBe('OK');
    await cluster.killAll();
    cpSync(member.dataDir, dataDir, { recursive: true });
    await cluster.stop();
    expect(await expectStartFailure(1, '-raft=false')).toMatch(
      /E_MEMBERS: .*node-1, node-2, node-3.*-raft=true.*helios-cli restore --from/,
    );
  });

  it('with a copied appendonlydir is refused, with the command that restores it', async () => {
    const node = await start();
    expect(await ask(node.port, 'SET kept 1')).toBe('OK');
    await node.kill();
    const copy = join(directory, 'copy');
    cpSync(join(dataDir, 'appendonlydir'), join(copy, 'appendonlydir'), { recursive: true });
    expect(await expectStartFailure(1, `-data-dir=${copy}`)).toMatch(
      /E_FOREIGN_DATA: .*helios-cli restore --from \S*copy --data-dir NEW/,
    );
  });

  it('of another node is refused', async () => {
    const node = await start('-raft-node-id=node-5');
    expect(await ask(node.port, 'SET mine 1')).toBe('OK');
    await node.end('SIGTERM');
    const message = await expectStartFailure(1, '-raft-node-id=node-7');
    expect(message).toMatch(/E_FOREIGN_DATA.*node-5.*node-7/);
  });

  it.each([
    ['text', (path: string) => writeFileSync(path, 'garbage')],
    ['nothing', (path: string) => writeFileSync(path, '')],
    ['a pipe', (path: string) => void execFileSync('mkfifo', [path])],
  ])('whose dump.rdb is %s does not start as an empty database', async (_, make) => {
    mkdirSync(dataDir);
    make(join(dataDir, 'dump.rdb'));
    expect(await expectStartFailure(1)).toMatch(/E_(?:RDB|DISK): .*dump\.rdb/);
  });

  it('that is a file, or is below a file, is reported by path', async () => {
    writeFileSync(dataDir, 'x');
    expect(await expectStartFailure(1)).toMatch(/E_[A-Z]+: .*data/);
    expect(await expectStartFailure(1, `-data-dir=${dataDir}/below`)).toMatch(/E_[A-Z]+: .*data/);
  });

  it('of the last member keeps its membership if the peers list only removed members', async () => {
    const cluster = await Cluster.start(3);
    const [first, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
    await waitForVoters(first, 3);
    expect(await ask(first.port, 'SET kept 1')).toBe('OK');
    for (const { id } of others) {
      await eventually(`${id} is removed`, async () =>
        /^OK|is not a member/.test(await raft(first, `REMOVEPEER ${id}`)),
      );
    }
    await waitForVoters(first, 1);
    await Promise.all(others.map((other) => other.kill()));
    await first.end('SIGTERM');
    await first.start();
    expect(first.output).toMatch(/the log takes precedence.*node-2,node-3/);
    await waitForVoters(first, 1);
    expect(await ask(first.port, 'GET kept')).toBe('1');
    expect(await ask(first.port, 'SET after 1')).toBe('OK');
    await cluster.stop(/This node was removed from the cluster/);
  });
});
