// A member that fell behind while stopped rejects commands until it has caught up, so no command
// has an unknown outcome. It needs at most one snapshot, even if the log keeps growing.

import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { isDefinite } from '../../harness/definite-errors.js';
import { ask, RespClient, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { replyOrError, strictClient } from './load.js';

const BIG = 'x'.repeat(1_000_000);
const KEYS = 20;
/** A member doubts its lag only after two seconds. After a shorter pause it forwards writes. */
const PAUSE_MS_MIN = 2500;
/** Members compact their logs constantly, and retain no entries for offline members. */
const COMPACTION_FLAGS = [
  '-snapshot-interval-cmds=20',
  '-snapshot-min-interval=0s',
  '-log-history-size=0',
  '-raft-snapshot-threshold=1',
  '-write-timeout=1s',
];

let cluster: Cluster;
afterEach(() => cluster?.stop());

/** Replaces large values, one after the other, until stopped. */
function writeTo({ port }: Daemon): { stop(): Promise<void> } {
  const client = strictClient(port);
  let running = true;
  const loop = async (): Promise<void> => {
    for (let n = 0; running; n++) {
      await replyOrError(client.set(`big:${n % KEYS}`, BIG));
      await sleep(5);
    }
  };
  const ended = loop();
  return {
    async stop() {
      running = false;
      await ended;
      client.disconnect();
    },
  };
}

it('a member that was stopped refuses its clients until it has caught up, with one snapshot', async () => {
  cluster = await Cluster.start(3, COMPACTION_FLAGS);
  const leader = await cluster.leader();
  const [lagging] = cluster.others(leader) as [Daemon];
  const isReady = async (): Promise<boolean> => (await ask(lagging.port, 'RAFT.READY')) === 'OK';
  const client = await RespClient.connect('127.0.0.1', lagging.port, 60_000);
  await eventually('it serves', async () => (await ask(lagging.port, 'SET n 0')) === 'OK');

  lagging.pause();
  await sleep(PAUSE_MS_MIN);
  const from = Number((await raftInfo(leader.port)).raft_commit_index);
  const load = writeTo(leader);
  await eventually('the others have dropped entries that it needs', async () => {
    const info = await raftInfo(leader.port);
    return Number(info.raft_first_log_index) > from + 2 * KEYS;
  });
  const waiting = ['INCR n', 'GET n', 'INCR n'].map((line) =>
    replyOrError(client.call(line.split(' '))),
  );
  lagging.resume();
  const replies = await Promise.all(waiting);
  const executed = replies.filter((reply) => !isDefinite(reply));
  for (const reply of executed) expect(reply).toMatch(/^\d+$/);

  await eventually('it serves again', isReady, 100_000);
  await load.stop();
  client.close();
  const writes = [replies[0]!, replies[2]!].filter((reply) => !isDefinite(reply)).length;
  await eventually('the count', async () => (await ask(lagging.port, 'GET n')) === String(writes));
  expect(lagging.output.match(/Snapshot installed/g) ?? []).toHaveLength(1);
  expect(new Set(await cluster.digests()).size).toBe(1);
});
