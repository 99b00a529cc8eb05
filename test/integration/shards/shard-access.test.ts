// Access across shards: users reach every shard, and a backup gives no access to a live cluster.

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { tcp } from '../../../src/platform/network/net.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { proofOf, ShardLink } from '../../../src/store/server/sharding/link.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, call, keyIn, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, jsonAt } from '../cli/run-cli.js';

const SMALL_REQUESTS = {
  env: { HELIOS_PROTO_MAX_BULK_LEN: '1mb', HELIOS_CLIENT_QUERY_BUFFER_LIMIT: '2mb' },
};
const KNOWN_SECRET = '5ec2e7'.padEnd(64, '7');

let nodes: ShardNodes;

beforeEach(() => {
  nodes = new ShardNodes();
});
afterEach(() => nodes.stop());

async function addShard(first: Daemon, second: Daemon): Promise<void> {
  expect((await at(first, 'shards', 'add', addressOf(second))).error).toBe('');
}

async function twoShards(
  ...options: Parameters<ShardNodes['start']>[1][]
): Promise<[Daemon, Daemon]> {
  const shards = await Promise.all([nodes.start('a', options[0]), nodes.start('b', options[1])]);
  await addShard(...shards);
  return shards;
}

async function waitForReply({ port }: Daemon, command: string, expected: RegExp): Promise<void> {
  await eventually(`${expected} for ${command}`, async () =>
    expected.test(await ask(port, command)),
  );
}

async function expectPropagation(owner: Daemon, other: Daemon, user: string): Promise<void> {
  expect(await ask(owner.port, `ACL SETUSER ${user} on >secret`)).toBe('OK');
  await waitForReply(other, `AUTH ${user} secret`, /^OK/);
  await ask(owner.port, `ACL DELUSER ${user}`);
  await waitForReply(other, `AUTH ${user} secret`, /^WRONGPASS/);
}

async function loadLargeLibraries(owner: Daemon): Promise<void> {
  for (const name of ['f', 'g', 'h']) {
    const code = `redis.register_function('${name}', function() return 1 end) --${'x'.repeat(800_000)}`;
    await call(owner, ['FUNCTION', 'LOAD', `#!lua name=${name}\n${code}`]);
  }
}

function connect({ port }: Daemon): ShardLink {
  const link = new ShardLink(tcp, systemClock, { host: '127.0.0.1', port }, 60_000);
  onTestFinished(() => link.close());
  return link;
}

async function isAccepted(link: ShardLink, secret: string): Promise<boolean> {
  const [nonce] = (await link.ask('GROUPS', 'HELLO', 'test', 'n')).split(' ');
  const proof = proofOf(secret, 'question', 'test', nonce!, 'n');
  return (await link.ask('GROUPS', 'PROVE', proof).catch(String)) === 'OK';
}

/** Everything in the files of a directory that looks like a secret and that `node` accepts. */
async function usableSecrets(directory: string, node: Daemon): Promise<string[]> {
  const candidates = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((file) => readFileSync(join(file.parentPath, file.name), 'latin1'))
    .flatMap((text) => text.match(/[0-9a-f]{64}/g) ?? []);
  expect(candidates).not.toEqual([]);
  const link = connect(node);
  const usable: string[] = [];
  for (const each of new Set(candidates)) if (await isAccepted(link, each)) usable.push(each);
  return usable;
}

async function backUp(node: Daemon): Promise<string[]> {
  const to = join(nodes.directory, 'backups');
  const { groups } = await jsonAt<{ groups: { backup: string }[] }>(node, 'backup', '--to', to);
  return groups.map(({ backup }) => backup);
}

async function restore(backup: string): Promise<Daemon> {
  const to = join(nodes.directory, 'restored');
  expect((await cli(['restore', '--from', backup, '--data-dir', to])).error).toBe('');
  return nodes.start('restored');
}

async function waitForFinding(node: Daemon, text: string): Promise<void> {
  await eventually(text, async () => (await at(node, '--json', 'doctor')).out.includes(text));
}

it('users and functions reach other shards when the libraries exceed the request limits', async () => {
  const [first, second] = await twoShards(SMALL_REQUESTS, SMALL_REQUESTS);
  await loadLargeLibraries(first);
  await expectPropagation(first, second, 'ann');
  await waitForReply(second, 'FCALL h 0', /^1$/);
  expect((await at(first, 'shards', 'move', '0', addressOf(second))).error).toBe('');
  await expectPropagation(second, first, 'bob');
});

it('both shards and doctor report changes that cannot arrive, until the link is repaired', async () => {
  const [first, second] = await twoShards();
  await second.kill();
  rmSync(join(second.dataDir, 'raft/shard.key'));
  await ask(first.port, 'ACL SETUSER ann on');
  await second.start();
  await first.prints('Cannot send users and settings to another shard');
  await second.prints('Users, settings or functions of this shard may be out of date');
  await waitForFinding(first, 'users and settings cannot be sent');
  await waitForFinding(first, 'users and functions do not arrive');
  await waitForFinding(first, 'does not have the shard secret');
  expect((await at(second, 'shards', 'rotate-secret')).code).toBe(0);
  await waitForReply(second, 'ACL USERS', /ann/);
  for (const node of [first, second])
    await waitForReply(node, 'GROUPS STATUS', /^secret=sealed.*$/);
});

it('doctor warns a user who may not list the shards, unless the cluster is unsharded', async () => {
  const [first, second] = await Promise.all([nodes.start('a'), nodes.start('b')]);
  await waitForReply(first, 'ACL SETUSER ann on >pw ~* &* +@all -groups|list', /^OK/);
  const asAnn = async () => (await at(first, '--user', 'ann', '-a', 'pw', 'doctor')).out;
  const warning = 'only this shard was checked';
  expect(await asAnn()).not.toContain(warning);
  await addShard(first, second);
  expect(await asAnn()).toContain(warning);
  expect((await at(first, 'doctor')).out).not.toContain(warning);
});

it('backup and feeds fail if they cannot list the shards', async () => {
  const [first] = await twoShards();
  await waitForReply(first, 'ACL SETUSER ann on >pw ~* &* +@all -groups|list', /^OK/);
  for (const words of [
    ['feeds', 'list'],
    ['backup', '--to', join(nodes.directory, 'backups')],
  ]) {
    const { code, error } = await at(first, '--user', 'ann', '-a', 'pw', ...words);
    expect(code).not.toBe(0);
    expect(error).toContain('groups|list');
  }
});

it('helios-cli reads and writes a key at the shard that owns it', async () => {
  const shards = await twoShards();
  const direct: string[] = [];
  for (const node of shards) {
    expect((await at(node, 'set', 'a', `${node.port}`)).code).toBe(0);
    expect((await at(node, 'get', 'a')).out.trim()).toBe(`${node.port}`);
    direct.push(await ask(node.port, 'GET a'));
  }
  expect(direct.join()).toContain('MOVED');
});

it('the old secret works until every shard has confirmed the new one', async () => {
  const [[first, second], third] = await Promise.all([twoShards(), nodes.start('c')]);
  await addShard(first, third);
  expect(await ask(first.port, `GROUPS SECRET 5 ${KNOWN_SECRET}`)).toBe('OK');
  const all = [first, second, third];
  for (const node of all) await waitForReply(node, 'GROUPS STATUS', /^secret=sealed generation=5/);
  await third.kill();
  await Promise.all([first, second].map(({ port }) => ask(port, 'GROUPS ROTATESECRET')));
  await expectPropagation(first, second, 'ann');
  const link = connect(first);
  expect(await isAccepted(link, KNOWN_SECRET)).toBe(true);
  await expect(link.ask('GROUPS', 'LOG', 'MULTI')).rejects.toThrow('syntax error');

  await third.start();
  for (const node of all) {
    await waitForReply(node, 'GROUPS STATUS', /^secret=sealed generation=[67]/);
    expect(await isAccepted(connect(node), KNOWN_SECRET)).toBe(false);
  }
  await eventually('the old link to close', () => link.closed);
  await expectPropagation(first, third, 'bob');
});

it('a repeated invitation does not bring back an older secret', async () => {
  const shard = await nodes.start('a');
  const older = { generation: 1, text: '1'.repeat(64) };
  const current = { generation: 2, text: KNOWN_SECRET };
  const facts = { secret: 'founding', groups: [{ id: 'A', members: [] }], owned: [] };
  for (const valid of [[current], [older, current]]) {
    const invitation = { ...facts, secrets: { acceptsFounding: false, valid } };
    await connect(shard).ask('GROUPS', 'JOIN', JSON.stringify(invitation));
  }
  expect(await isAccepted(connect(shard), current.text)).toBe(true);
  expect(await isAccepted(connect(shard), older.text)).toBe(false);
});

it('a backup holds no usable shard secret, so a restored shard needs credentials to claim its slots', async () => {
  const [first, second] = await twoShards();
  expect(await ask(first.port, 'GROUPS STATUS')).toMatch(/^secret=sealed/);
  const key = keyIn(100, 199);
  await ask(first.port, `SET ${key} kept`);
  await at(first, 'shards', 'move', '100-199', addressOf(second));
  expect((await at(first, 'shards', 'rotate-secret')).code).toBe(0);
  const [, backup] = await backUp(first);
  expect(await usableSecrets(join(nodes.directory, 'backups'), first)).toEqual([]);

  await ask(first.port, 'CONFIG SET requirepass changed-later');
  await second.kill();
  const restored = await restore(backup!);
  expect(await ask(restored.port, 'GROUPS CLAIM FORCE')).toContain('administrator (NOAUTH)');
  expect(await ask(restored.port, 'GROUPS CLAIM AUTH wrong')).toContain('(WRONGPASS)');
  const env = { HELIOS_SHARD_PASSWORD: 'changed-later' };
  const claimed = await cli(['--port', String(restored.port), 'shards', 'claim'], env);
  expect(claimed.out + claimed.error).toContain('(100-199)');
  expect(await ask(restored.port, `GET ${key}`)).toMatch(/^NOAUTH/);
  const client = connect(restored);
  await client.ask('AUTH', 'changed-later');
  expect(await client.ask('GET', key)).toBe('kept');
  expect(await usableSecrets(restored.dataDir, first)).toEqual([]);
});

it('a shard that was down during GROUPS CLAIM FORCE gets user changes from the restored owner of slot 0', async () => {
  const [first, second] = await twoShards();
  const [backup] = await backUp(first);
  await expectPropagation(first, second, 'ann');
  await Promise.all([first.kill(), second.kill()]);
  const restored = await restore(backup!);
  expect(await ask(restored.port, 'GROUPS CLAIM FORCE')).toBe('0-16383');
  await second.start();
  await waitForReply(second, 'RAFT.READY', /^OK/);
  expect(await ask(restored.port, 'GROUPS ROTATESECRET')).toMatch(/^\d+$/);
  await expectPropagation(restored, second, 'bob');
});

it('members that missed a rotation or lost their key get the secret from the others', async () => {
  const [first, cluster] = await Promise.all([nodes.start('a'), Cluster.start(3)]);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const leader = await cluster.leader();
  const [follower, absent] = cluster.others(leader) as [Daemon, Daemon];
  await addShard(first, follower);
  await absent.kill();
  rmSync(join(absent.dataDir, 'raft/shard.key'), { force: true });
  expect((await at(first, 'shards', 'rotate-secret')).code).toBe(0);
  await absent.start();
  await waitForReply(absent, 'GROUPS STATUS', /^secret=sealed generation=2/);
  await leader.kill();
  await expectPropagation(first, absent, 'ann');
});

it('a user who cannot change users cannot obtain or set a shard secret', async () => {
  const node = await nodes.start('a');
  await ask(node.port, 'ACL SETUSER limited on >secret ~cache:* +groups');
  const client = connect(node);
  await client.ask('AUTH', 'limited', 'secret');
  const commands = `ADD ${addressOf(node)},JOIN {},CLAIM,ROTATESECRET,SECRET 9 ${KNOWN_SECRET},LOG DEL k,TELL leave,PIECE 1 a 0,NEWS {}`;
  for (const command of commands.split(',')) {
    await expect(client.ask('GROUPS', ...command.split(' ')), command).rejects.toThrow(/^NOPERM/);
  }
});
