// `npm run tool -- chaos-membership`: three nodes become five and three again, then each original
// node is replaced by a new one, under load at all of them and random kills. The history is checked
// as in a chaos run, and each step prints the longest time without a write.

import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Rng } from '../../../../src/store/base/rng.js';
import { sleep } from '../../../harness/waiting.js';
import { checkInThread } from '../check-thread.js';
import { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';
import { type EpochResult, runEpoch } from '../epoch.js';
import { allFaults } from '../faults/nemesis.js';
import { type IsolatedRun, type RunEnvironment, runIsolated } from '../isolated-program.js';
import { addToTotals, emptyTotals, failuresOf, reportResults } from '../report.js';
import type { Load } from '../workload/load.js';
import { Recorder } from '../workload/recorder.js';
import { addPeerChange, applyChange, type Change, removePeerChange } from './changes.js';

interface Options {
  readonly seed: number;
  readonly restSeconds: number;
  readonly kills: boolean;
  readonly keep: boolean;
}

const USAGE = `npm run tool -- chaos-membership [options]
  --seed S       seed for nodes, kills and load (random)
  --rest N       seconds of load between two steps (3)
  --calm         no kills
  --keep         keep data and logs even if the run passes
Exit codes are the same as for npm run tool -- chaos.`;

const SIZE = 3;
const WORKERS_PER_NODE = 3;
const KILLS: readonly string[] = ['kill', 'kill-leader'];
/** Frequent snapshots, so that a new node receives one and the log after it. */
const FLAGS: readonly string[] = [
  '-snapshot-interval-cmds=500',
  '-snapshot-min-interval=0',
  '-raft-snapshot-threshold=50',
  '-write-timeout=4s',
];

class MembershipRun implements IsolatedRun {
  readonly #options: Options;
  readonly #environment: RunEnvironment;
  readonly #rng: Rng;
  readonly #recorder = new Recorder();
  readonly #faultCounts = new Map<string, number>();
  readonly #gone: ChaosNode[] = [];
  #cluster: ChaosCluster | null = null;

  constructor(options: Options, environment: RunEnvironment) {
    this.#options = options;
    this.#environment = environment;
    this.#rng = new Rng(options.seed);
  }

  async execute(): Promise<number> {
    const { directory, network } = this.#environment;
    this.#cluster = await ChaosCluster.start({ directory, network, size: SIZE, flags: FLAGS });
    const { seed, kills } = this.#options;
    const end = await runEpoch({
      number: 1,
      seconds: 0,
      seed,
      clockError: 20,
      workersPerNode: WORKERS_PER_NODE,
      cluster: this.#cluster,
      recorder: this.#recorder,
      faultCounts: this.#faultCounts,
      nemesis: {
        faults: kills ? allFaults.filter(({ name }) => KILLS.includes(name)) : [],
        gentle: true,
        holdMsMax: 2000,
        calmMsMax: 3000,
        note: () => {},
      },
      duringLoad: (load) => this.#steps(load),
    });
    return this.#conclude(end);
  }

  async stop(): Promise<void> {
    await this.#cluster?.stop();
    await Promise.all(this.#gone.map((node) => node.kill()));
  }

  async #steps(load: Load): Promise<void> {
    const originals = [...this.#cluster!.nodes];
    const fourth = await this.#add(load);
    const fifth = await this.#add(load);
    await this.#remove(fourth, load);
    await this.#remove(fifth, load);
    for (const node of originals) {
      await this.#add(load);
      await this.#remove(node, load);
    }
  }

  async #add(load: Load): Promise<ChaosNode> {
    const node = await this.#cluster!.newNode();
    node.launch();
    await this.#step(`add ${node.id}`, addPeerChange(node), () => {
      this.#cluster!.nodes = [...this.#cluster!.nodes, node];
    });
    load.join(node);
    return node;
  }

  /** The node's clients keep running briefly, so that a removed node's replies are checked too. */
  async #remove(node: ChaosNode, load: Load): Promise<void> {
    await this.#step(`remove ${node.id}`, removePeerChange(node), () => {});
    const cluster = this.#cluster!;
    cluster.nodes = cluster.nodes.filter((each) => each !== node);
    this.#gone.push(node);
    await sleep(500);
    load.leave(node);
    await node.end('SIGTERM');
  }

  async #step(name: string, change: Change, begun: () => void): Promise<void> {
    await sleep(this.#options.restSeconds * 1000);
    this.#recorder.takeGap();
    const started = performance.now();
    begun();
    const asked = await applyChange(this.#cluster!, change, this.#rng);
    const took = performance.now() - started;
    const gap = this.#recorder.takeGap();
    const times = `${(took / 1000).toFixed(2)} s, asked ${asked} times`;
    const without = `longest without a write ${(gap.length / 1000).toFixed(2)} s`;
    console.log(`${name.padEnd(16)} ${times}, ${without}`);
  }

  async #conclude({ history, failure }: EpochResult): Promise<number> {
    const totals = emptyTotals();
    if (failure !== null) totals.failures.push(failure);
    const nodes = [...this.#cluster!.nodes, ...this.#gone];
    await this.stop();
    totals.failures.push(...failuresOf(nodes, /This node was removed from the cluster/));
    addToTotals(totals, await checkInThread(history), history.transactions.length);
    const { directory } = this.#environment;
    return reportResults(totals, this.#recorder, this.#faultCounts, this.#options.seed, directory);
  }
}

function parse(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seed: { type: 'string', default: String(Math.floor(Math.random() * 1e9)) },
      rest: { type: 'string', default: '3' },
      calm: { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
    },
  });
  const seed = Number(values.seed);
  const restSeconds = Number(values.rest);
  if (!Number.isSafeInteger(seed))
    throw new Error(`--seed takes a whole number, not ${values.seed}`);
  if (!(restSeconds >= 0 && restSeconds <= 600)) {
    throw new Error(`--rest takes seconds from 0 to 600, not ${values.rest}`);
  }
  return { seed, restSeconds, kills: !values.calm, keep: values.keep };
}

await runIsolated({
  file: fileURLToPath(import.meta.url),
  usage: USAGE,
  parse,
  argumentsOf: ({ seed }, args) => [...args, '--seed', String(seed)],
  title: ({ seed, kills }) =>
    `membership: 3 to 5 to 3 nodes, then each original replaced; ${kills ? 'with' : 'no'} kills, seed ${seed}`,
  work: (options, environment) => new MembershipRun(options, environment),
});
