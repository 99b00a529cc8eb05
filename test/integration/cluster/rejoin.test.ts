// A member that lost or damaged its data rejoins by itself: as a learner with a new UUID until it
// has the data of the others, then as a voter. A node that runs alone refuses to start instead.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { waitForVoters } from '../../harness/membership.js';
import { freePort } from '../../harness/ports.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, doctorReports } from '../cli/run-cli.js';

/** Flips a bit of the log's byte that `locate` finds. */
function flipBit({ dataDir }: Daemon, locate: (bytes: Buffer) => number): void {
  const directory = join(dataDir, 'appendonlydir');
  const name = readdirSync(directory).find((file) => file.endsWith('.incr.aof'))!;
  const bytes = readFileSync(join(directory, name));
  bytes[locate(bytes)]! ^= 1;
  writeFileSync(join(directory, name), bytes);
}

function damageLog(daemon: Daemon): void {
  flipBit(daemon, (bytes) => bytes.length >> 1);
}

/** Damages the format version that follows the last `prefix` in the log. */
function damageVersion(prefix: string): (daemon: Daemon) => void {
  return (daemon) => flipBit(daemon, (bytes) => bytes.lastIndexOf(prefix) + prefix.length);
}

function damageVotes({ dataDir }: Daemon): void {
  writeFileSync(join(dataDir, 'raft/stable.seal'), 'x'.repeat(300));
  writeFileSync(join(dataDir, 'raft/CURRENT'), 'x\n');
}

/** The state left by a node that was killed right after it had found the damage. */
function setVotesAside({ dataDir }: Daemon): void {
  const directory = join(dataDir, 'raft');
  const aside = join(directory, 'damaged-leveldb');
  rmSync(aside, { recursive: true, force: true });
  const names = readdirSync(directory).filter((name) => name !== 'raft.lock');
  mkdirSync(aside);
  for (const name of names) renameSync(join(directory, name), join(aside, name));
}

function remove(folder: string): (daemon: Daemon) => void {
  return ({ dataDir }) => rmSync(join(dataDir, folder), { recursive: true });
}

describe('three members', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start(3, ['-snapshot-interval-cmds=0', '-disk-reserve=0']);
    for (let i = 0; i < 50; i++) await ask(cluster.ports[0]!, `SET key:${i} ${'v'.repeat(50)}`);
  });
  afterAll(() => cluster?.stop(/rejoining as a learner/));

  it.each([
    ['lost its data directory', remove(''), ''],
    ['lost its log', remove('appendonlydir'), ''],
    ['a damaged log', damageLog, 'appendonlydir.discarded'],
    ['a damaged version in a record', damageVersion('#HELIOS/'), 'appendonlydir.discarded'],
    [
      'a damaged version in a segment',
      damageVersion('#HELIOS-SEGMENT/'),
      'appendonlydir.discarded',
    ],
    ['a damaged term and vote', damageVotes, 'raft/damaged-leveldb'],
    ['a term and vote that were set aside as damaged', setVotesAside, 'raft/damaged-leveldb'],
  ] as const)('readmit a member that has %s', async (_, damage, kept) => {
    await waitForVoters(cluster.daemons[0]!, 3);
    const leader = await cluster.leader();
    const [victim, other] = cluster.others(leader) as [Daemon, Daemon];
    const { raft_node_uuid: uuid } = await raftInfo(victim.port);
    // After a crash, the commit ring would repair the last records.
    await victim.end(kept === 'appendonlydir.discarded' ? 'SIGTERM' : 'SIGKILL');
    damage(victim);
    expect(await ask(leader.port, 'SET while:away 1')).toBe('OK');
    await victim.start();
    if (kept !== '') expect(existsSync(join(victim.dataDir, kept))).toBe(true);
    await eventually('it is a voter with a new UUID', async () => {
      const info = await raftInfo(victim.port);
      return info.raft_standing === 'admitted' && info.raft_node_uuid !== uuid;
    });
    await waitForVoters(leader, 3);
    expect(new Set(await cluster.digests()).size).toBe(1);
    // Its vote and its disk count again: it forms a majority with one other member.
    await other.kill();
    await eventually(
      'a write with the member that came back',
      async () => (await ask(victim.port, 'SET after 1')) === 'OK',
    );
    await other.start();
  });

  it('name the command that restores the newest log, if all have set their logs aside', async () => {
    const { daemons } = cluster;
    const [stale, newest, last] = daemons.toSorted((a, b) => a.id.localeCompare(b.id));
    const ringOf = ({ dataDir }: Daemon): string => join(dataDir, 'appendonlydir/helios.ring');
    const startAll = () => Promise.all(daemons.map((daemon) => daemon.start()));
    const killAll = () => Promise.all(daemons.map((daemon) => daemon.kill()));
    await eventually('all members use a ring', async () => {
      await ask(last!.port, 'INCR visits');
      return daemons.every((daemon) => existsSync(ringOf(daemon)));
    });
    await stale!.kill();
    await eventually('a write', async () => (await ask(newest!.port, 'SET order 1')) === 'OK');
    await killAll();
    for (const daemon of [newest!, last!]) rmSync(ringOf(daemon));
    damageLog(last!);
    await startAll();
    const { id, dataDir } = newest!;
    const command = `restore --from ${dataDir}/appendonlydir.discarded --data-dir NEW --node-id ${id}`;
    await doctorReports(stale!.port, 1, new RegExp(`2 of 3 voters.*${command}`));
    expect((await at(stale!, 'recover', stale!.id)).error).toContain(command);

    // The second start finds damage too, in a log without entries.
    await killAll();
    damageVotes(stale!);
    writeFileSync(join(newest!.dataDir, 'appendonlydir/appendonly.aof.manifest'), 'x');
    await startAll();

    await doctorReports(last!.port, 1, new RegExp(`3 of 3 voters.*${command}`));
    expect((await at(newest!, 'recover', id)).error).toContain(command);
    await killAll();
    expect((await cli(command.replace(' NEW', ` ${dataDir}.new`).split(' '))).code).toBe(0);
    for (const daemon of daemons) remove('')(daemon);
    renameSync(`${dataDir}.new`, dataDir);
    await startAll();
    await waitForVoters(newest!, 3);
    expect(await ask(stale!.port, 'GET order')).toBe('1');
  });

  it('find a member that restarts at another address', async () => {
    const leader = await cluster.leader();
    const [old] = cluster.others(leader) as [Daemon];
    await old.end('SIGTERM');
    const { id, port, dataDir } = old;
    const place = { id, port, dataDir, raftPort: await freePort() };
    const moved = new Daemon(place, memberFlags(place));
    cluster.daemons.splice(cluster.daemons.indexOf(old), 1, moved);
    await moved.start();
    await eventually('the membership has the new address', async () => {
      const info = await raftInfo(leader.port);
      return Object.values(info).some((text) => text.includes(`:${place.raftPort},`));
    });
    await cluster.leader();
    expect(await ask(port, 'SET k v')).toBe('OK');
  });
});

it('a single node with a damaged log does not start, says where the damage is, and changes nothing', async () => {
  const cluster = await Cluster.start(1, ['-disk-reserve=0']);
  const [node] = cluster.daemons as [Daemon];
  for (let i = 0; i < 50; i++) await ask(node.port, `SET key:${i} ${'v'.repeat(50)}`);
  await node.end('SIGTERM');
  damageLog(node);
  const files = (): unknown[] =>
    readdirSync(node.dataDir, { recursive: true })
      .filter((name) => !/^raft\/|\.lock$/.test(String(name)))
      .sort();
  const before = files();
  await expect(node.start()).rejects.toThrow();
  expect(node.output).toMatch(
    /Z \[FATAL\] E_LOG_CORRUPT: the log is damaged: \S+incr\.aof at offset \d+, where record \d+/m,
  );
  expect(files()).toEqual(before);
  await cluster.stop(/E_LOG_CORRUPT/);
});
