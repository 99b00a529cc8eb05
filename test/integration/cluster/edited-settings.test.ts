// An edit of a member's configuration file applies once to the whole cluster, at a restart or a
// reload. An unchanged file changes nothing.

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { InvalidValue } from '../../../src/config/problem.js';
import type { Setting } from '../../../src/config/setting.js';
import {
  clusterSettings,
  initialText,
  readClusterSetting,
} from '../../../src/store/settings/cluster-settings.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { addressOf } from '../../harness/shards.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';

/** The `atlas` section of a configuration file. */
type Section = Readonly<Record<string, string | number | boolean>>;

const DIFFERS = 'A setting of this node differs';
const OTHER_PASSWORD = "This node's requirepass is not the password of the cluster";

/** A node with a configuration file of its own. */
class Member {
  readonly daemon: Daemon;
  readonly #file: string;

  constructor(daemon: Daemon, file: string) {
    this.daemon = daemon;
    this.#file = file;
  }

  edit(atlas: Section): void {
    writeFileSync(this.#file, JSON.stringify({ atlas }));
  }

  /** Resolves once the node has read the file. */
  async reload(atlas: Section): Promise<void> {
    const reloads = (): number => this.daemon.output.split('Configuration reloaded').length;
    const before = reloads();
    this.edit(atlas);
    process.kill(this.daemon.pid, 'SIGHUP');
    await eventually('the reload', () => reloads() > before);
  }

  async restart(atlas?: Section): Promise<void> {
    await this.daemon.end('SIGTERM');
    if (atlas !== undefined) this.edit(atlas);
    await this.daemon.start();
  }

  /** Starts the node again on an empty disk. */
  async replace(atlas: Section): Promise<void> {
    await this.daemon.end('SIGTERM');
    rmSync(this.daemon.dataDir, { recursive: true });
    await this.restart(atlas);
  }

  /** Waits until the node's record contains the text, so that its comparison has ended. */
  async records(text = ''): Promise<void> {
    const path = join(this.daemon.dataDir, 'raft/configured-settings');
    await eventually(`a record of ${text}`, () => readFileSync(path, 'utf8').includes(text));
  }

  async value(name: string): Promise<string> {
    return /([^,]*)$/.exec(await ask(this.daemon.port, `CONFIG GET ${name}`))![1]!;
  }

  async adopts(name: string, text: string): Promise<void> {
    await eventually(`${name} is ${text}`, async () => (await this.value(name)) === text);
  }

  /** Those of the passwords that the node accepts, separated by spaces. */
  async accepted(passwords = 'pw-a pw-b pw-c'): Promise<string> {
    const all = passwords.split(' ');
    const replies = await Promise.all(all.map((each) => ask(this.daemon.port, `AUTH ${each}`)));
    return all.filter((_, index) => replies[index] === 'OK').join(' ');
  }

  async accepts(expected: string): Promise<void> {
    await eventually(`only ${expected} works`, async () => (await this.accepted()) === expected);
  }

  async run(password: string, command: string): Promise<void> {
    const client = await RespClient.connect('127.0.0.1', this.daemon.port, 30_000);
    try {
      if (password !== '') await client.call(['AUTH', password]);
      await eventually(command, async () => String(await client.call(command.split(' '))) === 'OK');
    } finally {
      client.close();
    }
  }
}

async function startMembers(size: 1, atlas: Section): Promise<[Member]>;
async function startMembers(size: 3, atlas: Section): Promise<[Member, Member, Member]>;
async function startMembers(size: number, atlas: Section): Promise<Member[]> {
  const directory = temporaryDirectory();
  const fileOf = (node: number): string => join(directory, `${node}.yaml`);
  const everyone = [1, 2, 3];
  const cluster = await Cluster.prepare(
    size === 1 ? [[]] : everyone.map(() => everyone),
    (node) => [`-config=${fileOf(node)}`, `-raft=${size > 1}`],
  );
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });
  const members = cluster.daemons.map((daemon, node) => new Member(daemon, fileOf(node)));
  for (const member of members) member.edit(atlas);
  await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
  for (const { daemon } of members) await daemon.prints('Ready to accept connections');
  for (const member of members) await member.records();
  return members;
}

const CANDIDATES = [
  '2000000',
  '2000001',
  '20000',
  '20001',
  'allkeys-lru',
  'volatile-ttl',
  'KEA',
  'Ex',
  'yes',
  'no',
];

/** A valid value of the setting other than `current`, as CONFIG GET shows it. */
function otherValue(name: string, row: Setting, current: string): string {
  const texts = CANDIDATES.map((text) => readClusterSetting(name, text))
    .filter((value) => !(value instanceof InvalidValue))
    .map((value) => row.kind.formatRedis(value));
  const other = texts.find((text) => text !== current);
  if (other === undefined) throw new Error(`add a value for ${name} to CANDIDATES`);
  return other;
}

describe.each([1, 3] as const)('on %i nodes', (size) => {
  it('an edit of each cluster setting applies at a restart, and at a reload', async () => {
    const members = size === 1 ? await startMembers(1, {}) : await startMembers(3, {});
    const values = new Map([...clusterSettings].map(([name, row]) => [name, initialText(row)]));
    expect(values.size).toBeGreaterThan(15);
    for (const operation of ['restart', 'reload'] as const) {
      const section: Record<string, string> = {};
      for (const [name, row] of clusterSettings) {
        values.set(name, otherValue(name, row, values.get(name)!));
        section[row.path.replace('atlas.', '')] = values.get(name)!;
      }
      await members[0][operation](section);
      for (const [name, text] of values) {
        for (const member of members) await member.adopts(name, text);
        await members[0].daemon.prints(`CONFIG SET ${name} ${text}`);
      }
    }
    expect(members[0].daemon.output).not.toMatch(/Reload skipped|differs/);
  });
});

describe('a single node', () => {
  it('keeps a CONFIG SET while its file is unchanged, or the setting is removed', async () => {
    const [node] = await startMembers(1, { maxmemory: 20_000_000, lfu_log_factor: 3 });
    await node.run('', 'CONFIG SET maxmemory 30000000');
    await node.restart({ maxmemory: '20m', lfu_log_factor: 4 });
    await node.daemon.prints(DIFFERS);
    expect([await node.value('maxmemory'), await node.value('lfu-log-factor')]).toEqual([
      '30000000',
      '4',
    ]);
    await node.reload({});
    await node.daemon.prints('A setting was removed');
    expect(await node.value('maxmemory')).toBe('30000000');
  });

  it('accepts only the edited password from its first connection on', async () => {
    const [node] = await startMembers(1, { requirepass: 'pw-a' });
    await node.daemon.end('SIGTERM');
    node.edit({ requirepass: 'pw-b' });
    node.daemon.launch();
    expect(await eventually('the port opens', async () => [await node.accepted()])).toEqual([
      'pw-b',
    ]);
    await node.daemon.prints('CONFIG SET requirepass (redacted)');
    await node.reload({ requirepass: 'pw-c' });
    await node.accepts('pw-c');

    await node.daemon.end('SIGTERM');
    const files = readdirSync(node.daemon.dataDir, { recursive: true, withFileTypes: true })
      .filter((file) => file.isFile())
      .map((file) => join(file.parentPath, file.name));
    const leaks = [...files, node.daemon.logFile].filter((path) =>
      /pw-[abc]/.test(readFileSync(path, 'latin1')),
    );
    expect(leaks).toEqual([]);
  });

  it('keeps its password when the file loses it, or returns to a revoked one', async () => {
    const [node] = await startMembers(1, { requirepass: 'pw-a' });
    await node.restart({ requirepass: 'pw-b' });
    await node.accepts('pw-b');
    for (const atlas of [{ requirepass: '' }, {}, { requirepass: 'pw-a' }]) {
      await node.restart(atlas);
      await node.daemon.prints('Ready to accept connections');
      expect(await node.accepted()).toBe('pw-b');
    }
    await node.daemon.prints('never restores a revoked one');
  });

  it('reports a revoked password as skipped by a reload, unless it is valid again', async () => {
    const [node] = await startMembers(1, { requirepass: 'pw-a' });
    await node.reload({ requirepass: 'pw-b' });
    await node.accepts('pw-b');
    await node.reload({ requirepass: 'pw-a' });
    await node.daemon.prints('never restores a revoked one');
    await node.run('pw-b', 'ACL SETUSER default >pw-a');
    await node.reload({ requirepass: 'pw-b' });
    await node.reload({ requirepass: 'pw-a' });
    const outcomes = node.daemon.output.match(/(reloaded|skipped).*atlas\.requirepass/g)!;
    expect(outcomes.map((line) => line.split(' ')[0])).toEqual([
      'reloaded',
      'skipped',
      'reloaded',
      'reloaded',
    ]);
  });

  it('starts with a damaged record', async () => {
    const [node] = await startMembers(1, { requirepass: 'pw-a' });
    await node.daemon.end('SIGTERM');
    writeFileSync(join(node.daemon.dataDir, 'raft/configured-settings'), '{"values":7}');
    await node.restart();
    await node.records('passwordHash');
    await node.run('pw-a', 'SET a 1');
  });
});

describe('three members', () => {
  it('apply an edit once, and no restarted or replaced member undoes a CONFIG SET', async () => {
    const [one, two, three] = await startMembers(3, { lfu_log_factor: 3 });
    await one.reload({ lfu_log_factor: 4 });
    await three.adopts('lfu-log-factor', '4');
    await three.run('', 'CONFIG SET lfu-log-factor 9');
    await one.restart();
    await one.daemon.prints(DIFFERS);
    await two.restart({ lfu_log_factor: 4 });
    await two.daemon.prints(DIFFERS);
    await three.replace({ lfu_log_factor: 5 });
    await three.daemon.prints(DIFFERS);
    expect(await three.value('lfu-log-factor')).toBe('9');
    await three.reload({ lfu_log_factor: 4 });
    await one.adopts('lfu-log-factor', '4');
  });

  it('take no setting from a new member, even if they have never changed one', async () => {
    const [, , three] = await startMembers(3, {});
    await three.replace({ maxmemory: '1mb' });
    await three.daemon.prints(DIFFERS);
    expect(await three.value('maxmemory')).toBe('0');
  });

  it('rotate the password without an outage, and a late member does not revive one', async () => {
    const [one, two, late] = await startMembers(3, { requirepass: 'pw-a' });
    await late.daemon.end('SIGTERM');
    await one.run('pw-a', 'ACL SETUSER default >pw-b');
    await one.reload({ requirepass: 'pw-b' });
    await two.restart({ requirepass: 'pw-b' });
    await two.daemon.prints('Ready to accept connections');
    await two.run('pw-a', 'SET a 1');
    expect([await one.accepted(), await two.accepted()]).toEqual(['pw-a pw-b', 'pw-a pw-b']);
    await one.run('pw-b', 'ACL SETUSER default <pw-a');

    await two.reload({ requirepass: 'pw-c' });
    await one.accepts('pw-c');
    await late.restart({ requirepass: 'pw-b' });
    await late.daemon.prints(OTHER_PASSWORD);
    expect(await late.accepted()).toBe('pw-c');
  });

  it('apply an edit that had to wait for a quorum, and end logins with the old password', async () => {
    const [one, two, three] = await startMembers(3, { requirepass: 'pw-a' });
    await eventually('the password is cached', () =>
      /"passwords":\["/.test(readFileSync(join(one.daemon.dataDir, 'raft/users'), 'latin1')),
    );
    for (const { daemon } of [one, two, three]) await daemon.kill();
    await one.restart({ requirepass: 'pw-b' });
    const intruder = await RespClient.connect('127.0.0.1', one.daemon.port, 60_000);
    onTestFinished(() => intruder.close());
    expect(String(await intruder.call(['AUTH', 'pw-a']))).toBe('OK');
    await two.daemon.start();
    await two.accepts('pw-b');
    await one.accepts('pw-b');
    await expect(intruder.call(['PING'])).rejects.toThrow();
  });

  it('with requirepass_follow add an edited password, and no member revives it', async () => {
    const chart = (requirepass: string): Section => ({ requirepass, requirepass_follow: true });
    const [one, two, three] = await startMembers(3, chart('pw-a'));
    await one.reload(chart('pw-b'));
    await two.accepts('pw-a pw-b');
    await two.run('pw-b', 'CONFIG SET requirepass pw-c');
    await one.restart();
    await one.daemon.prints(OTHER_PASSWORD);
    await two.reload(chart('pw-b'));
    await two.daemon.prints(OTHER_PASSWORD);
    await three.replace(chart('pw-a'));
    await three.daemon.prints(OTHER_PASSWORD);
    expect(await three.accepted()).toBe('pw-c');
  });
});

it('an edit in any shard applies once to all shards, when the owner of slot 0 is back', async () => {
  const [[owner], [other]] = await Promise.all([
    startMembers(1, { lfu_log_factor: 3 }),
    startMembers(1, { lfu_log_factor: 3, write_timeout: '1s' }),
  ]);
  expect((await at(owner.daemon, 'shards', 'add', addressOf(other.daemon))).error).toBe('');
  await owner.daemon.end('SIGTERM');
  await other.restart({ lfu_log_factor: 4, write_timeout: '1s' });
  await other.daemon.prints('Ready to accept connections');
  await other.daemon.prints('Configured settings not applied; retrying');
  await owner.daemon.start();
  await owner.adopts('lfu-log-factor', '4');
  await other.records('"4"');

  await other.run('', 'CONFIG SET lfu-log-factor 9');
  await owner.reload({ lfu_log_factor: 4, lfu_decay_time: 2 });
  await other.adopts('lfu-decay-time', '2');
  expect(await other.value('lfu-log-factor')).toBe('9');

  await other.restart({ requirepass: 'pw-a' });
  await owner.accepts('pw-a');
  await other.restart({ requirepass: 'pw-b' });
  await owner.accepts('pw-b');
  await other.accepts('pw-b');
});
