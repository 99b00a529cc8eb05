// Process faults: kills, pauses, restarts, data loss, and disk and clock faults. Requested
// snapshots and leadership transfers are also scheduled as faults.

import { rmSync } from 'node:fs';
import { injectFault } from '../../../harness/faults.js';
import type { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';
import { anyNode, type Fault, type FaultContext, leaderOrAny, randomDuration } from './fault.js';

async function killAndRestart(context: FaultContext, node: ChaosNode): Promise<void> {
  context.note(`kill ${node.id}`);
  await node.kill();
  await context.sleep(randomDuration(context, 10, 5000));
  node.launch();
}

async function pauseAndResume(context: FaultContext, node: ChaosNode): Promise<void> {
  const ms = randomDuration(context, 10, 60_000);
  context.note(`pause ${node.id} for ${ms.toFixed(0)} ms`);
  node.pause();
  await context.sleep(ms);
  node.resume();
}

/** Clusters in which a member is currently without its data. */
const wiped = new WeakSet<ChaosCluster>();

/** Every member has its data and its vote, so one member may lose its data. */
async function allAreVoters(cluster: ChaosCluster): Promise<boolean> {
  const infos = await Promise.all(cluster.nodes.map((node) => node.raftInfo()));
  return infos.every((info) => {
    const voters = Number(info.raft_voters);
    return info.raft_standing === 'admitted' && voters === cluster.nodes.length;
  });
}

/**
 * A member loses its data directory. The next one may lose it only after this one is a voter again,
 * since a majority must keep acknowledged writes.
 */
async function wipeOne(context: FaultContext): Promise<void> {
  const { cluster } = context;
  if (wiped.has(cluster)) return;
  wiped.add(cluster);
  if (await allAreVoters(cluster).catch(() => false)) {
    const node = anyNode(context);
    context.note(`wipe ${node.id}`);
    await node.kill();
    rmSync(node.dataDir, { recursive: true, force: true });
    await context.sleep(randomDuration(context, 10, 2000));
    node.launch();
    // The other lane may cause faults meanwhile.
    while (!(await allAreVoters(cluster).catch(() => false)) && !(await context.over(200)));
  }
  wiped.delete(cluster);
}

/** `begin` and `end` are commands for fault-daemon.mjs. */
async function disturbDisk(
  context: FaultContext,
  what: string,
  begin: string,
  end: string,
): Promise<void> {
  const node = context.rng.below(2) === 0 ? anyNode(context) : await leaderOrAny(context);
  const ms = randomDuration(context, 50, 10_000);
  context.note(`disk of ${node.id} ${what} for ${ms.toFixed(0)} ms`);
  await injectFault(node, begin);
  await context.sleep(ms);
  await injectFault(node, end);
}

/**
 * Largest step of a clock in ms, either way. Two clocks can differ by twice as much, which the
 * checker allows for.
 */
export const CLOCK_STEP_MS_MAX = 3000;

export const processFaults: readonly Fault[] = [
  {
    name: 'kill',
    needs: 'nothing',
    fast: true,
    run: async (context) => killAndRestart(context, anyNode(context)),
  },
  {
    name: 'kill-leader',
    needs: 'nothing',
    fast: true,
    run: async (context) => killAndRestart(context, await leaderOrAny(context)),
  },
  {
    name: 'kill-all',
    needs: 'nothing',
    fast: true,
    async run(context) {
      const { nodes } = context.cluster;
      context.note('kill all');
      await Promise.all(nodes.map((node) => node.kill()));
      await context.sleep(randomDuration(context, 1, 2000));
      for (const node of nodes) node.launch();
    },
  },
  {
    name: 'pause',
    needs: 'nothing',
    fast: true,
    run: async (context) => pauseAndResume(context, anyNode(context)),
  },
  {
    name: 'pause-leader',
    needs: 'nothing',
    fast: true,
    run: async (context) => pauseAndResume(context, await leaderOrAny(context)),
  },
  {
    name: 'stop',
    needs: 'nothing',
    fast: true,
    async run(context) {
      const node = context.rng.below(2) === 0 ? anyNode(context) : await leaderOrAny(context);
      context.note(`stop ${node.id}`);
      await node.end('SIGTERM');
      await context.sleep(randomDuration(context, 10, 3000));
      node.launch();
    },
  },
  {
    name: 'snapshot',
    needs: 'nothing',
    fast: true,
    async run(context) {
      const node = anyNode(context);
      context.note(`snapshot at ${node.id}`);
      await node.ask('BGSAVE').catch(() => {});
    },
  },
  {
    name: 'transfer',
    needs: 'nothing',
    fast: true,
    async run(context) {
      const node = anyNode(context);
      context.note(`transfer asked of ${node.id}`);
      await node.ask('RAFT.TRANSFER').catch(() => {});
    },
  },
  {
    name: 'wipe',
    needs: 'nothing',
    fast: false,
    explains: /rejoining as a learner/,
    run: wipeOne,
  },
  {
    name: 'disk-full',
    needs: 'launcher',
    fast: false,
    explains: /Snapshot failed.*ENOSPC/,
    run: (context) => disturbDisk(context, 'is full', 'full', 'room'),
  },
  {
    name: 'clock',
    needs: 'launcher',
    fast: true,
    async run(context) {
      const node = context.rng.below(2) === 0 ? anyNode(context) : await leaderOrAny(context);
      const step = Math.round((context.rng.float() * 2 - 1) * CLOCK_STEP_MS_MAX);
      context.note(`clock of ${node.id} moved by ${step} ms`);
      await injectFault(node, `clock ${step}`);
      await context.sleep(randomDuration(context, 100, 10_000));
      await injectFault(node, 'clock 0');
    },
  },
  {
    name: 'stall',
    needs: 'launcher',
    fast: false,
    run: (context) => disturbDisk(context, 'stalls', 'stall', 'flow'),
  },
];
