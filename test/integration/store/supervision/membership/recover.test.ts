// Disaster recovery with in-process nodes: promotion rules, and the effect on other members.

import { rmSync, writeFileSync } from 'node:fs';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { parseInfo } from '../../../../../src/base/protocol/info-reply.js';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import type { StoreView } from '../../../../../src/diagnostics/cluster-view.js';
import { recoveryFindings } from '../../../../../src/diagnostics/recovery-findings.js';
import { listBackups } from '../../../../../src/store/backup/catalogue.js';
import { DESCRIPTION } from '../../../../../src/store/backup/names.js';
import { openTarget } from '../../../../../src/store/backup/open-target.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';
import { eventually } from '../../../../harness/waiting.js';
import { cli } from '../../../cli/run-cli.js';
import { PartitionedNodes } from '../../replica/partitioned-nodes.js';

const started: PartitionedNodes[] = [];
afterEach(() => Promise.all(started.splice(0).map(({ group }) => group.stop())));

/** Starts a cluster, and waits until every member has applied `SET key shared`. */
async function start(
  voters: number,
  replicas: number,
  args: string[] = [],
): Promise<PartitionedNodes> {
  const nodes = new PartitionedNodes();
  started.push(nodes);
  await nodes.start(voters, replicas, args);
  await nodes.answers(1, 'SET key shared', 'OK');
  for (let at = 1; at <= voters + replicas; at++) await nodes.answers(at, 'GET key', 'shared');
  return nodes;
}

function uuidOf(nodes: PartitionedNodes, number: number): string {
  return nodes.node(number).components.supervisor.members.status().uuid;
}

async function recoveryFinding(nodes: PartitionedNodes, number: number): Promise<string> {
  const info = new Map(Object.entries(parseInfo(await nodes.ask(number, 'INFO raft'))));
  const view = { members: [{ id: `node-${number}`, info }] } as unknown as StoreView;
  return recoveryFindings(view)[0]?.what ?? '';
}

it('promotes a replica, keeps the roles of the survivors, and fences the old site', async () => {
  const nodes = await start(3, 2);
  const uuids = [uuidOf(nodes, 3), uuidOf(nodes, 5)];
  nodes.partition([1, 2], [3, 4, 5]);
  await nodes.answers(1, 'SET key lost', 'OK');
  await eventually('the minority has no leader', () =>
    [3, 4, 5].every((at) => nodes.node(at).components.core.leader === ''),
  );
  expect(await nodes.ask(4, 'RAFT.RECOVER node-4')).toMatch(
    /last entry is \d+ of 20\S+Z, \d+\.\d s old.*members: node-3, node-5\. Lost members: node-1, node-2/,
  );
  await eventually('the surviving voter votes again', () => nodes.roles(5).voters.length === 2);
  expect(nodes.roles(5).voters).toEqual(['node-3', 'node-4']);
  expect(await nodes.ask(5, 'SET key new GET')).toBe('shared');
  expect([uuidOf(nodes, 3), uuidOf(nodes, 5)]).toEqual(uuids);

  // Contact with one recovered member fences node-2, so the old site loses its quorum.
  nodes.partition([1, 2], [3, 4, 5], [2, 5]);
  await nodes.answers(2, 'GET key', 'removed from the cluster');
  await eventually('node-1 has no leader', () => nodes.node(1).components.core.leader === '');
  expect(await recoveryFinding(nodes, 2)).toContain('from before a disaster recovery');
  nodes.heal();
  await nodes.answers(1, 'SET key old', 'removed from the cluster');
  for (const number of [1, 2]) {
    expect(await nodes.ask(number, `RAFT.RESET node-${number}`)).toContain('deletes its data');
    await nodes.answers(number, 'GET key', 'new');
  }
  await eventually('the old voters vote again', () => nodes.roles(5).voters.length === 4);
  expect(nodes.roles(5).learners).toEqual(['node-5']);
});

it('RAFT.RECOVER needs an unreachable leader and the newest log; FORCE resynchronizes a survivor that is ahead', async () => {
  const nodes = await start(1, 3);
  const ahead = uuidOf(nodes, 3);
  const behind = uuidOf(nodes, 4);
  expect(await nodes.ask(2, 'RAFT.RECOVER node-2 NOW')).toContain('syntax error');
  expect(await nodes.ask(2, 'RAFT.RECOVER node-2 FORCE')).toContain('the leader node-1 answers');
  nodes.partition([1, 2, 3]);
  await nodes.answers(2, 'SET other 1', 'OK');
  nodes.partition([1, 3], [2, 3]);
  expect(await nodes.ask(2, 'RAFT.RECOVER node-2 FORCE')).toContain('still answers node-3');
  await nodes.answers(3, 'SET key lost', 'OK');
  nodes.partition([2, 3]);
  expect(await nodes.ask(2, 'RAFT.RECOVER node-2')).toContain('node-3 has a newer log');
  expect(await nodes.ask(2, 'RAFT.RECOVER node-2 FORCE')).toContain('goes on alone');
  await nodes.answers(3, 'GET key', 'shared');
  expect(uuidOf(nodes, 3)).not.toBe(ahead);

  nodes.heal();
  await nodes.answers(4, 'MGET key other', 'shared,1');
  expect(uuidOf(nodes, 4)).toBe(behind);
  expect(nodes.roles(2).voters).toEqual(['node-2']);
  // The only voter of the old site needs no quorum to read.
  await nodes.answers(1, 'GET key', 'removed from the cluster');
});

it('keeps a lost voter fenced after a restart, even for the writes of its replica', async () => {
  const nodes = await start(1, 2, ['-write-timeout=1s']);
  nodes.partition([1, 3]);
  await nodes.answers(2, 'RAFT.RECOVER node-2', 'goes on alone');
  nodes.partition([1, 3], [1, 2]);
  await nodes.answers(1, 'GET key', 'removed from the cluster');
  await nodes.answers(1, 'RAFT.UNFENCE node-1', 'this fence is permanent');
  expect(await nodes.ask(3, 'SET lock old NX')).toMatch(/^(UNKNOWN|CLUSTERDOWN)/);

  nodes.partition();
  await nodes.group.end('node-1');
  await nodes.group.run('node-1');
  expect(await nodes.ask(1, 'SET lock old NX')).toContain('removed from the cluster');
  nodes.heal();
  expect(await nodes.ask(1, 'RAFT.RESET node-1')).toContain('deletes its data');
  await nodes.answers(1, 'SET key new', 'OK');
});

it('keeps two separately promoted replicas apart, even after a restart', async () => {
  const nodes = await start(1, 2);
  await nodes.group.end('node-1');
  const recoverBoth = () => Promise.all([2, 3].map((n) => nodes.ask(n, `RAFT.RECOVER node-${n}`)));
  nodes.partition();
  for (const reply of await recoverBoth()) expect(reply).toContain('goes on alone');
  for (const number of [2, 3]) await nodes.answers(number, `SET key side-${number}`, 'OK');
  await nodes.answers(3, 'SAVE', 'OK');
  await nodes.group.end('node-3');
  nodes.heal();
  const { dataDir } = await nodes.group.run('node-3');
  for (const number of [2, 3]) {
    await eventually('doctor reports it', async () =>
      /split brain/.test(await recoveryFinding(nodes, number)),
    );
    expect(nodes.node(number).log.lines.join()).toContain('Split brain');
    expect(await nodes.ask(number, 'GET key')).toBe(`side-${number}`);
  }
  await nodes.group.end('node-3');
  rmSync(dataDir, { recursive: true });
  await nodes.group.run('node-3');
  await nodes.answers(3, 'GET key', 'side-2');
});

it('does not serve a slot that migrated away within the lag of the replica', async () => {
  const [nodes, other] = await Promise.all([start(1, 1), start(1, 0)]);
  const target = other.node(1).components.respAddress;
  await other.ask(1, 'FLUSHALL');
  expect(await nodes.ask(1, `GROUPS ADD ${target}`)).not.toMatch(/^ERR/);
  await nodes.answers(2, 'SET kept here', 'OK');
  nodes.partition();
  await nodes.ask(1, `GROUPS MOVE ${keySlot('key')} ${target}`);
  await other.answers(1, 'SET key moved', 'OK');
  await nodes.group.end('node-1');

  const reply = await nodes.ask(2, 'RAFT.RECOVER node-2');
  expect(reply).toContain('has claimed its slots');
  expect(await nodes.ask(2, 'GET kept')).toBe('here');
  expect(await nodes.ask(2, 'GET key')).toBe(`MOVED ${keySlot('key')} ${target}`);
  await other.answers(1, 'GET kept', nodes.node(2).components.respAddress);
  expect(await other.ask(1, `GROUPS REMOVE ${reply.split(' ').at(-1)}`)).not.toMatch(/^ERR/);
});

it('recovers every shard after the loss of their common home site', async () => {
  const [one, two] = await Promise.all([start(1, 1), start(1, 1)]);
  const target = two.node(1).components.respAddress;
  await two.ask(1, 'FLUSHALL');
  await one.ask(1, `GROUPS ADD ${target}`);
  await one.answers(2, 'SET kept here', 'OK');
  one.partition();
  await one.ask(1, `GROUPS MOVE ${keySlot('key')} ${target}`);
  await two.answers(2, 'SET key moved', 'OK');
  await Promise.all([one, two].map(({ group }) => group.end('node-1')));

  for (const shard of [one, two]) {
    expect(await shard.ask(2, 'RAFT.RECOVER node-2')).toContain('serves no slots until');
  }
  const promoted = two.node(2).components.respAddress;
  expect(await one.ask(2, `GROUPS CLAIM FORCE WITH ${promoted}`)).toMatch(/^0-/);
  expect(await two.ask(2, 'GROUPS CLAIM FORCE')).toBe(String(keySlot('key')));
  expect(await one.ask(2, 'GET kept')).toBe('here');
  expect(await two.ask(2, 'GET key')).toBe('moved');
  await one.answers(2, 'GET key', promoted);
});

it("after a recovery, restore and retention prefer the recovered site's backups, even if the lost site's log is longer", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const place = `${directory}/backups`;
  const schedule = [`-backup-to=${place}`, '-backup-log-interval=200ms', '-backup-keep=3'];
  const nodes = await start(1, 1, schedule);
  const target = await openTarget(place, systemPlatform.disk, () => undefined);
  const newest = async () => (await listBackups(target)).backups.at(-1) ?? null;
  const backUp = (n: number) => cli(['-p', nodes.port(n), 'backup', '--to', place]);
  const restore = async (name: string, ...args: string[]) =>
    (await cli(['restore', '--from', place, '--data-dir', `${directory}/${name}`, ...args])).out;
  const { commitIndex } = nodes.node(1).components.core;
  await eventually(
    'a backup has the shared key',
    async () => (await newest())!.last.index >= commitIndex,
  );
  nodes.partition();
  for (let i = 0; i < 20; i++) await nodes.ask(1, `SET lost-${i} 1`);
  const lostAt = new Date().toISOString();
  await backUp(1);

  await nodes.answers(2, 'RAFT.RECOVER node-2', 'goes on alone');
  const { id } = nodes.node(2).components.core.membership.roster.timeline!;
  await eventually('there is a new backup', async () => (await newest())?.about.timeline === id);
  await nodes.group.end('node-1');
  const scheduled = (await newest())!.title;
  await nodes.answers(2, 'MSET new-1 1 new-2 1', 'OK');
  await nodes.answers(2, 'SAVE', 'OK');
  await backUp(2);
  await nodes.group.end('node-2');
  // These backups may start before the fork. Without them, --at has to use the old timeline.
  for (const { title, about } of (await listBackups(target)).backups) {
    const isEarly = about.timeline === id && about.time <= Date.parse(lostAt);
    if (isEarly || title === scheduled) rmSync(title, { recursive: true });
  }

  expect(await restore('newest')).toContain('Restored 3 keys');
  // The recovery has discarded writes from before that time.
  expect(await restore('earlier', '--at', lostAt)).toBe('');
  expect(await restore('earlier', '--at', lostAt, '--accept-older')).toContain('Restored 1 keys');
  expect((await cli(['log', 'lost-0', '--from', place])).out).toContain('contains no writes');
  expect((await cli(['backup', 'verify', '--from', place])).code).toBe(0);

  // Version 0.4.0 did not record the fork.
  for (const { title, about } of (await listBackups(target)).backups) {
    const released = { ...about, ancestors: undefined, forkIndex: undefined };
    writeFileSync(`${title}/${DESCRIPTION}`, JSON.stringify(released));
  }
  const uncertain = ['--from', place, '--data-dir', `${directory}/uncertain`, '--at', lostAt];
  expect((await cli(['restore', ...uncertain])).error).toContain('may include writes');

  nodes.group.reconfigure('node-1', { backupKeep: 1, backupInterval: 1 });
  const { log } = await nodes.group.run('node-1');
  const completed = () => log.lines.filter((line) => line.startsWith('Backup completed')).length;
  await eventually('the lost site has applied its retention', () => completed() >= 2);
  await nodes.group.end('node-1');
  expect((await newest())?.about.timeline).toBe(id);
  expect((await listBackups(target)).backups[0]!.about.timeline).toBeUndefined();
});
