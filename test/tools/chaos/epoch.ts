// One epoch: an empty data set, load with faults for a while, healing, a read of every key at every
// node, and a comparison of the members. The result is a history to check.

import { sleep } from '../../harness/waiting.js';
import type { History } from './check/verdict.js';
import type { ChaosCluster } from './cluster/chaos-cluster.js';
import { Nemesis, type NemesisOptions } from './faults/nemesis.js';
import { readEverything } from './workload/final-reads.js';
import { KeyGroups } from './workload/key-groups.js';
import { Load } from './workload/load.js';
import type { Recorder } from './workload/recorder.js';

export interface EpochOptions {
  readonly number: number;
  readonly seconds: number;
  readonly seed: number;
  readonly cluster: ChaosCluster;
  readonly recorder: Recorder;
  readonly workersPerNode: number;
  readonly nemesis: Pick<NemesisOptions, 'faults' | 'holdMsMax' | 'calmMsMax' | 'note' | 'gentle'>;
  readonly faultCounts: Map<string, number>;
  /** Largest difference between wall clocks, ms. */
  readonly clockError: number;
  /** Runs during the load, until the end of the epoch. Without it the epoch lasts `seconds`. */
  readonly duringLoad?: (load: Load) => Promise<void>;
}

/** Long, since a busy machine starts processes slowly. */
const HEAL_MS_MAX = 60_000;
const TIMEOUT_MS = 6000;
const PAUSE_MS = 12;

/** Makes a snapshot span several file reads and messages, as with real data. */
const FILLER = Array.from({ length: 500 }, (_, i) => [`ballast:${i}`, 'x'.repeat(1000)]).flat();

async function resetData(cluster: ChaosCluster): Promise<void> {
  await cluster.eventually('an empty data set', HEAL_MS_MAX, async () => {
    const leader = await cluster.leader();
    const replies = [await leader.ask('FLUSHALL'), await leader.ask('MSET', ...FILLER)];
    return replies.every((reply) => reply === 'OK');
  });
}

/** The result of an epoch: its history, and why the cluster did not recover, if it did not. */
export interface EpochResult {
  readonly history: History;
  readonly failure: string | null;
}

/** Heals the cluster, waits until writes succeed, compares the members and reads everything. */
async function finishEpoch(
  { cluster, recorder }: EpochOptions,
  load: Load,
  groups: KeyGroups,
): Promise<Map<string, readonly string[]>> {
  await cluster.heal();
  await cluster.ready(HEAL_MS_MAX);
  const before = recorder.writes;
  await cluster.eventually(
    'writes after healing',
    HEAL_MS_MAX,
    () => recorder.writes > before + 20,
  );
  await load.stop();
  // First, since a member that has just started may refuse clients until it has caught up.
  const digests = await cluster.digests(HEAL_MS_MAX);
  if (new Set(digests.values()).size > 1) {
    throw new Error(`members differ after healing: ${JSON.stringify([...digests])}`);
  }
  return readEverything(cluster.nodes, groups, recorder);
}

export async function runEpoch(options: EpochOptions): Promise<EpochResult> {
  const { cluster, recorder, number, seconds, seed, workersPerNode } = options;
  await resetData(cluster);
  const groups = new KeyGroups(number);
  const load = new Load(
    { recorder, groups, seed, workersPerNode, pauseMs: PAUSE_MS, timeoutMs: TIMEOUT_MS },
    cluster.nodes,
  );
  recorder.restartGap();
  const nemesis = new Nemesis(
    { ...options.nemesis, cluster, seed, writes: () => recorder.writes },
    options.faultCounts,
  );
  const rest = sleep(seconds * 1000);
  let finalLists: ReadonlyMap<string, readonly string[]> = new Map();
  let failure: string | null = null;
  try {
    await (options.duringLoad === undefined ? rest : options.duringLoad(load));
    await nemesis.stop();
    finalLists = await finishEpoch(options, load, groups);
  } catch (error) {
    failure = (error as Error).message;
    await Promise.all([nemesis.stop(), load.stop()]);
  }
  const history = { ...recorder.drain(), finalLists, clockError: options.clockError };
  return { history, failure };
}
