// Disk faults in real daemons. A failed write or fsync is fatal, except during a snapshot. A leader
// with a stalled disk steps down, and a node with a full disk refuses writes until it has space. No
// acknowledged write is lost.

import type { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { waitForVoters } from '../../harness/membership.js';
import { raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { Load, replyOrError, strictClient, verifyWrites } from '../cluster/load.js';

const clients: Redis[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.disconnect();
});

function connect(daemon: Daemon): Redis {
  const client = strictClient(daemon.port);
  clients.push(client);
  return client;
}

function start(size: number): Promise<Cluster> {
  return Cluster.start(size, ['-disk-reserve=0'], { command: FAULT_DAEMON });
}

function waitForExit(daemon: Daemon): Promise<true> {
  return eventually(`${daemon.id} ends`, () => !daemon.running);
}

it.each([
  ['fail-sync', 'fdatasync'],
  ['fail-write', 'write'],
])('a disk error exits the process with a one-line message: %s', async (command, operation) => {
  const cluster = await start(1);
  const [daemon] = cluster.daemons as [Daemon];
  const client = connect(daemon);
  expect(await client.set('a', '1')).toBe('OK');
  await injectFault(daemon, command);
  expect(await replyOrError(client.set('b', '2'))).not.toBe('OK');
  await waitForExit(daemon);
  const text = `\\[FATAL\\] E_DISK: ${operation} of \\S+ failed: EIO\\. The device reports an error`;
  expect(daemon.errorLines).toEqual([expect.stringMatching(new RegExp(`Z ${text}`))]);
  await daemon.start();
  expect(await connect(daemon).get('a')).toBe('1');
  await cluster.stop(/E_DISK/);
});

it('a key that a single node has reported as expired does not reappear', async () => {
  const cluster = await start(1);
  const [daemon] = cluster.daemons as [Daemon];
  const holder = connect(daemon);
  const other = connect(daemon);
  const isPast = async (at: number): Promise<boolean> => Number((await other.time())[0]) > at;
  const inTwoSeconds = async (): Promise<number> => Number((await other.time())[0]) + 2;
  const end = await inTwoSeconds();
  for (const key of ['lock', 'plain']) await holder.set(key, 'mine', 'EXAT', end);
  await injectFault(daemon, 'stall');
  const renewed = holder.persist('lock');
  await eventually('the expiry time has passed', () => isPast(end));
  const seen = await other.exists('lock');
  await injectFault(daemon, 'flow');
  expect(seen).toBe(await renewed);
  expect(await other.exists('plain')).toBe(0);

  // With no write in flight, expiry does not wait for the disk.
  const next = await inTwoSeconds();
  await holder.set('plain', 'mine', 'EXAT', next);
  await injectFault(daemon, 'stall');
  await eventually('it is gone', async () => (await other.exists('plain')) === 0);
  await injectFault(daemon, 'flow');
  await cluster.stop();
});

describe('three members', () => {
  let cluster: Cluster;
  let leader: Daemon;
  let one: Daemon;
  let two: Daemon;

  beforeAll(async () => {
    cluster = await start(3);
  });
  afterAll(() => cluster?.stop(/E_DISK|Snapshot failed/));

  /** Waits for a leader and three voters, and records their current roles. */
  async function refreshRoles(): Promise<void> {
    leader = await cluster.leader();
    await waitForVoters(leader, 3);
    [one, two] = cluster.others(leader) as [Daemon, Daemon];
  }

  it('lose no acknowledged write when the disk of the leader fails', async () => {
    await refreshRoles();
    const load = new Load(cluster.ports, 1);
    await eventually('100 writes', () => load.acknowledged > 100);
    await injectFault(leader, 'fail-sync');
    await waitForExit(leader);
    await cluster.leader();
    const before = load.acknowledged;
    await eventually('50 more writes', () => load.acknowledged > before + 50);
    await leader.start();
    const tally = await load.stop();
    expect(new Set(await cluster.digests()).size).toBe(1);
    expect(await verifyWrites(leader.port, tally)).toEqual({ lost: [], doubled: [] });
  });

  it('learn why the leader exits, although an entry is queued before its report', async () => {
    await refreshRoles();
    await injectFault(leader, 'fail-write');
    expect(await replyOrError(connect(leader).set('large', 'x'.repeat(600_000)))).not.toBe('OK');
    await waitForExit(leader);
    for (const peer of [one, two]) {
      await eventually(`${peer.id} names the cause`, async () => {
        return (await raftInfo(peer.port)).raft_fault0 === `id=${leader.id},cause=disk-error`;
      });
    }
    await leader.start();
  });

  it("fail over while the leader's disk is stalled", async () => {
    await refreshRoles();
    const client = connect(one);
    await injectFault(leader, 'stall');
    // The other members commit the write, whichever of them becomes leader.
    expect(await client.set('during', '2')).toBe('OK');
    await eventually('another leader', async () => {
      const { raft_leader: id } = await raftInfo(one.port);
      return id !== '' && id !== leader.id;
    });
    expect(leader.output).toMatch(/Disk is stalled/);
    expect(await connect(leader).info('persistence')).toMatch(/helios_disk_stalled:1\r\n/);
    expect(await client.set('more', '3')).toBe('OK');
    await injectFault(leader, 'flow');
    expect(new Set(await cluster.digests()).size).toBe(1);
    const oldLeaderClient = connect(leader);
    await eventually('the old leader no longer reports the stall', async () => {
      return (await oldLeaderClient.info('persistence')).includes('helios_disk_stalled:0\r\n');
    });
  });

  it('keep their leader while the disk of a follower is stalled', async () => {
    await refreshRoles();
    const { raft_term: term } = await raftInfo(leader.port);
    await injectFault(one, 'stall');
    const client = connect(leader);
    for (let i = 0; i < 50; i++) expect(await client.set(`k${i}`, 'v')).toBe('OK');
    await eventually('the follower logs it', () => one.output.includes('stalled'));
    expect(await client.set('z', 'v')).toBe('OK');
    await injectFault(one, 'flow');
    expect(new Set(await cluster.digests()).size).toBe(1);
    expect((await raftInfo(leader.port)).raft_term).toBe(term);
  });

  it('survive a disk error during a snapshot, and the next snapshot succeeds', async () => {
    await refreshRoles();
    const client = connect(leader);
    await injectFault(leader, 'fail-snapshot');
    await client.bgsave();
    const status = async (): Promise<string> =>
      /rdb_last_bgsave_status:(\w+)/.exec(await client.info('persistence'))![1]!;
    await eventually('the snapshot fails', async () => (await status()) === 'err');
    expect(leader.output).toMatch(/Snapshot failed; the log is kept.*fdatasync of \S+ failed: EIO/);
    expect(await client.set('after', '1')).toBe('OK');
    await client.bgsave();
    await eventually('the next one works', async () => (await status()) === 'ok');
    expect(leader.running).toBe(true);
  });

  it("fail over while the leader's disk is full", async () => {
    await refreshRoles();
    const client = connect(one);
    await injectFault(leader, 'full');
    await eventually('another leader accepts writes', async () => {
      const reply = await replyOrError(client.set('during full', '2'));
      return reply === 'OK' && (await raftInfo(one.port)).raft_leader !== leader.id;
    });
    expect(leader.running).toBe(true);
    expect(await replyOrError(connect(leader).set('x', '1'))).toMatch(/^MISCONF.*not executed/);
    await injectFault(leader, 'room');
    expect(new Set(await cluster.digests()).size).toBe(1);
    const oldLeaderClient = connect(leader);
    await eventually(
      'the old leader accepts writes',
      async () => (await replyOrError(oldLeaderClient.set('after', '3'))) === 'OK',
    );
    expect(await oldLeaderClient.get('during full')).toBe('2');
  });

  it('refuse writes that need space while the disks of a majority are full', async () => {
    await refreshRoles();
    const client = connect(leader);
    await Promise.all([injectFault(one, 'full'), injectFault(two, 'full')]);
    // The write that meets the full disks may or may not be executed; those after it are refused.
    const first = replyOrError(connect(leader).set('first', '1'));
    await eventually('the leader refuses', async () =>
      (await replyOrError(client.set('x', '1', 'NX'))).startsWith('MISCONF'),
    );
    await Promise.all([injectFault(one, 'room'), injectFault(two, 'room')]);
    const reply = await first;
    expect(reply).toMatch(/^(OK|UNKNOWN|CLUSTERDOWN|MISCONF)/);
    await eventually(
      'a write',
      async () => (await replyOrError(client.set('after', '1'))) === 'OK',
    );
    if (!reply.startsWith('UNKNOWN')) {
      expect(await client.get('first')).toBe(reply === 'OK' ? '1' : null);
    }
    expect(new Set(await cluster.digests()).size).toBe(1);
    expect(cluster.daemons.every((daemon) => daemon.running)).toBe(true);
  });
});
