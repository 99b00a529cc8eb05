// All members share one password, which never appears in data files, logs, INFO or the process
// list. Health checks need no password.

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { probeStore } from '../../../src/programs/cluster/probe.js';
import { Cluster } from '../../harness/cluster.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { runConfigure } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

let directory = '';
let cluster: Cluster | null = null;
let daemon: Daemon | null = null;
const open: Redis[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(async () => {
  for (const client of open.splice(0)) client.disconnect();
  await daemon?.kill();
  await cluster?.stop();
  cluster = null;
  daemon = null;
  rmSync(directory, { recursive: true });
});

function connect(port: number, password?: string): Redis {
  const options = { retryStrategy: () => null, maxRetriesPerRequest: 0 };
  const client = new Redis({ port, host: '127.0.0.1', password, ...options });
  client.on('error', () => {});
  open.push(client);
  return client;
}

/** True if the node requires authentication and accepts this password. */
async function requiresPassword({ port }: Daemon, password: string): Promise<boolean> {
  if (!/^NOAUTH/.test(await ask(port, 'GET a'))) return false;
  return (await ask(port, `AUTH ${password}`)) === 'OK';
}

/** Names of the files below `where` that contain one of the texts. */
function filesWith(where: string, ...texts: string[]): string[] {
  const files = readdirSync(where, { recursive: true, withFileTypes: true });
  return files
    .filter((file) => file.isFile())
    .map((file) => join(file.parentPath, file.name))
    .filter((path) => texts.some((text) => contentOf(path).includes(text)));
}

/** Empty if the file is gone: a running node renames its temporary files. */
function contentOf(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}

/** Runs the container health check. Returns the problem, or null if healthy. */
function healthProblem({ port }: Daemon): Promise<string | null> {
  return probeStore({ host: '127.0.0.1', port, tls: null });
}

describe('three members', () => {
  it('replicate and persist a password change made on one member', async () => {
    cluster = await Cluster.start(3, ['-snapshot-min-interval=0s']);
    const { daemons } = cluster;
    const [one, two, three] = daemons as [Daemon, Daemon, Daemon];
    const early = connect(three.port);
    expect(await early.set('a', '1')).toBe('OK');
    expect(await ask(one.port, 'CONFIG SET requirepass first-secret')).toBe('OK');
    expect(await requiresPassword(one, 'first-secret')).toBe(true);
    const waitForPassword = async (password: string): Promise<void> => {
      for (const each of daemons) {
        await eventually(`${each.id} demands it`, () => requiresPassword(each, password));
        await eventually(`${each.id} is healthy`, async () => (await healthProblem(each)) === null);
      }
    };
    await waitForPassword('first-secret');
    expect(await early.get('a')).toBe('1');
    const client = connect(two.port, 'first-secret');
    await client.config('SET', 'requirepass', 'second-secret');
    await waitForPassword('second-secret');
    expect(await ask(one.port, 'AUTH first-secret')).toMatch(/^WRONGPASS/);
    expect(await client.config('GET', 'requirepass')).toEqual(['requirepass', '(redacted)']);
    expect(await client.call('ACL', 'WHOAMI')).toBe('default');
    const users = await client.call('ACL', 'LIST');
    expect(users).toEqual([expect.stringMatching(/^user default on .*#[0-9a-f]{64} /)]);
    expect(await early.call('ACL', 'LIST')).toEqual(users);
    expect(await client.info()).not.toMatch(/first-secret|second-secret/);
    for (const restart of ['log', 'snapshot']) {
      if (restart === 'snapshot') {
        for (const { port } of daemons) await connect(port, 'second-secret').save();
      }
      await cluster.killAll();
      for (const each of daemons) await each.start();
      await waitForPassword('second-secret');
      expect(filesWith(cluster.directory, 'first-secret', 'second-secret')).toEqual([]);
    }
  });

  it('require the password after a restart, before they have caught up', async () => {
    cluster = await Cluster.start(3);
    const { daemons } = cluster;
    const [one] = daemons as [Daemon];
    expect(await ask(one.port, 'SET a 1')).toBe('OK');
    for (const { port } of daemons) expect(await ask(port, 'SAVE')).toBe('OK');
    expect(await ask(one.port, 'CONFIG SET requirepass secret')).toBe('OK');
    await eventually('it is saved', () =>
      /"passwords":\["/.test(readFileSync(join(one.dataDir, 'raft/users'), 'latin1')),
    );
    await cluster.killAll();
    await one.start();
    expect(await ask(one.port, 'GET a')).toMatch(/^NOAUTH/);
    const client = connect(one.port, 'secret');
    await client.readonly();
    expect(await client.get('a')).toBe('1');
    expect(await healthProblem(one)).toMatch(/LOADING|CLUSTERDOWN/);
  });

  it('keep the password of a CONFIG SET while the configured one is unchanged', async () => {
    const peers = [1, 2, 3];
    const env = { HELIOS_REQUIREPASS: 'configured-secret' };
    cluster = await Cluster.prepare([peers, peers, peers], [], { env });
    const { daemons } = cluster;
    await Promise.all(daemons.map((each) => each.start()));
    for (const each of daemons)
      expect(await requiresPassword(each, 'configured-secret')).toBe(true);
    const [one, two] = daemons as [Daemon, Daemon];
    const client = connect(one.port, 'configured-secret');
    await eventually('the password is in the log', async () => {
      const line = String(await client.call('DEBUG', 'DIGEST'));
      return line !== '' && daemons.some(({ dataDir }) => filesWith(dataDir, 'SETUSER').length > 0);
    });
    await client.config('SET', 'requirepass', 'changed-secret');
    await two.kill();
    await two.start();
    await two.prints("This node's requirepass is not the password of the cluster");
    expect(await requiresPassword(two, 'changed-secret')).toBe(true);
    expect(await ask(two.port, 'AUTH configured-secret')).toMatch(/^WRONGPASS/);
    expect(filesWith(cluster.directory, 'configured-secret', 'changed-secret')).toEqual([]);
  });
});

describe('a secret', () => {
  it('can be read from a file, which SIGHUP reloads', async () => {
    const file = join(directory, 'password');
    writeFileSync(file, 'from file\n');
    daemon = await startAlone(join(directory, 'data'), [`-requirepass-file=${file}`]);
    const { port, pid } = daemon;
    expect(await connect(port, 'from file').set('a', '1')).toBe('OK');
    writeFileSync(file, 'another\n');
    process.kill(pid, 'SIGHUP');
    await eventually('the new password works', () => requiresPassword(daemon!, 'another'));
    rmSync(file);
    process.kill(pid, 'SIGHUP');
    await daemon.prints('cannot read');
    expect(await connect(port, 'another').get('a')).toBe('1');
  });

  it('passed as a flag is hidden from the process list', async () => {
    const flags = ['-requirepass=hush-hush', '-requirepass', 'hush-hush'];
    daemon = await startAlone(join(directory, 'data'), flags);
    const line = readFileSync(`/proc/${daemon.pid}/cmdline`, 'latin1');
    expect(line).toContain('-requirepass=(redacted) -requirepass (redacted)');
    expect(line).not.toContain('hush');
    expect(daemon.output).not.toContain('hush');
  });

  it('never appears in configuration messages', () => {
    const bad = join(directory, 'bad');
    writeFileSync(bad, 'hush\nhush\n');
    mkdirSync(join(directory, 'empty'));
    writeFileSync(join(directory, 'empty/file'), '\n');
    for (const [flags, expectedError] of [
      [
        [`-requirepass-file=${bad}`],
        /-requirepass-file: has a line break or NUL; expected one line/,
      ],
      [['-requirepass-file=/nowhere'], /cannot read "\/nowhere" \(ENOENT\)/],
      [['-requirepass-file=/dev/zero'], /"\/dev\/zero" is longer than 65536 bytes/],
      [[`-requirepass-file=${directory}/empty/file`], /is empty; expected a file/],
      [['-requirepass-file=/a', '-requirepass=hush'], /expected only one|cannot read/],
    ] as const) {
      const { code, out, err } = runConfigure(flags);
      expect(err).toMatch(expectedError);
      expect(out + err).not.toContain('hush');
      expect(code).toBe(2);
    }
    const shown = runConfigure(['-check-config'], { HELIOS_REQUIREPASS: 'hush' });
    expect(shown.out).toContain('requirepass: "(redacted)" # HELIOS_REQUIREPASS');
  });
});
