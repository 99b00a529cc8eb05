// SIGTERM stops a node immediately, even without a quorum or during a snapshot. SHUTDOWN SAVE
// writes a complete final snapshot first.

import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { strictClient } from './load.js';

let cluster: Cluster;
afterEach(() => cluster?.stop());

it('a node without a quorum stops on SHUTDOWN SAVE, without a snapshot, and on SIGTERM', async () => {
  cluster = await Cluster.start(3);
  const leader = await cluster.leader();
  const client = strictClient(leader.port);
  expect(await client.set('k', 'committed')).toBe('OK');
  const before = Number((await raftInfo(leader.port)).raft_last_log_index);
  await Promise.all(cluster.others(leader).map((daemon) => daemon.kill()));
  client.set('k', 'not committed').catch(() => {});
  await eventually('the write is in the log', async () => {
    const info = await raftInfo(leader.port);
    return Number(info.raft_last_log_index) > before;
  });
  client.disconnect();
  expect(await leader.endWithSnapshot()).toBe(0);
  expect(leader.output).toMatch(/Final snapshot skipped: no quorum[\s\S]*Stopped/);
  await leader.start();
  expect(await leader.end('SIGTERM')).toBe(0);
  expect(leader.output).toMatch(/Stopped/);
});

it('a running snapshot is aborted on SIGTERM, and completed on SHUTDOWN SAVE', async () => {
  const written = /Snapshot written \[index \d+/g;
  cluster = await Cluster.start(1);
  const [daemon] = cluster.daemons as [Daemon];
  const save = async (name: string): Promise<void> => {
    const client = strictClient(daemon.port);
    await client.bgsave();
    await client.set(name, 'write');
    expect(await client.info('persistence')).toContain('rdb_bgsave_in_progress:1');
    client.disconnect();
  };
  const client = strictClient(daemon.port);
  const fill = "for i = 1, 20000 do redis.call('set', 'key:' .. ARGV[1] .. ':' .. i, i) end";
  for (let i = 0; i < 10; i++) await client.eval(fill, 0, String(i));
  client.disconnect();

  await save('late');
  expect(await daemon.end('SIGTERM')).toBe(0);
  expect(daemon.output).not.toMatch(written);
  await daemon.start();
  expect(await ask(daemon.port, 'GET late', 60_000)).toBe('write');
  expect(await ask(daemon.port, 'DBSIZE')).toBe('200001');

  await save('later');
  const last = (await raftInfo(daemon.port)).raft_last_log_index;
  expect(await daemon.endWithSnapshot()).toBe(0);
  expect(daemon.output.match(written)?.at(-1)).toBe(`Snapshot written [index ${last}`);
});
