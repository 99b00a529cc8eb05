// One run inside its namespaces: starts the cluster, then runs one epoch after another until the
// time is over or something is wrong.

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { FAULT_DAEMON } from '../../harness/faults.js';
import { checkInThread } from './check-thread.js';
import { ChaosCluster } from './cluster/chaos-cluster.js';
import { runEpoch } from './epoch.js';
import { expectedErrorPattern, type Fault } from './faults/fault.js';
import { CLOCK_STEP_MS_MAX } from './faults/process-faults.js';
import type { IsolatedRun, RunEnvironment } from './isolated-program.js';
import type { ChaosOptions } from './options.js';
import { addToTotals, emptyTotals, exitCodeOf, failuresOf, reportResults } from './report.js';
import { programDirectory, SABOTAGE } from './sabotage.js';
import { Recorder } from './workload/recorder.js';

/**
 * Frequent snapshots (about every 32 kB of log), a short log, and replies before the clients time
 * out.
 */
const FLAGS: readonly string[] = [
  '-snapshot-interval-cmds=500',
  '-snapshot-min-interval=0',
  '-raft-snapshot-threshold=50',
  '-write-timeout=4s',
  '-log-level=info',
];
const WORKERS_PER_NODE = 4;
/** Margin for the machine's own timing error, added to any injected clock skew. */
const CLOCK_ERROR_MS = 20;

export class Run implements IsolatedRun {
  readonly #options: ChaosOptions;
  readonly #environment: RunEnvironment;
  readonly #faults: readonly Fault[];
  readonly #recorder = new Recorder();
  readonly #counts = new Map<string, number>();
  readonly #totals = emptyTotals();
  readonly #started = performance.now();
  #cluster: ChaosCluster | null = null;

  constructor(options: ChaosOptions, environment: RunEnvironment) {
    this.#options = options;
    this.#environment = environment;
    this.#faults = options.faults.filter(
      ({ needs }) => needs !== 'network' || environment.network.cuttable,
    );
  }

  /** Runs to the end and returns the exit code. */
  async execute(): Promise<number> {
    try {
      await this.#start();
      await this.#epochs();
    } catch (error) {
      this.#totals.failures.push(error instanceof Error ? error.message : String(error));
    }
    await this.#cluster?.stop();
    this.#totals.failures.push(...this.#nodeFailures());
    const { directory } = this.#environment;
    return reportResults(this.#totals, this.#recorder, this.#counts, this.#options.seed, directory);
  }

  async stop(): Promise<void> {
    await this.#cluster?.stop();
  }

  async #start(): Promise<void> {
    const { network, directory } = this.#environment;
    const launched = this.#faults.some(({ needs }) => needs === 'launcher');
    const { sabotage } = this.#options;
    const program = programDirectory(sabotage, directory);
    this.#cluster = await ChaosCluster.start({
      directory,
      network,
      size: this.#options.nodes,
      flags: [...FLAGS, ...SABOTAGE[sabotage]!.args],
      command: launched ? FAULT_DAEMON : [join(program, 'bin', 'helios-atlasd')],
      env: { HELIOS_FAULT_PROGRAM: program },
    });
  }

  async #epochs(): Promise<void> {
    const { minutes, epochSeconds, seed, holdMsMax } = this.#options;
    const clockStep = this.#faults.some(({ name }) => name === 'clock') ? 2 * CLOCK_STEP_MS_MAX : 0;
    let left = minutes * 60;
    for (let number = 1; left > 0.5 && exitCodeOf(this.#totals) === 0; number++) {
      const seconds = Math.min(left, epochSeconds);
      left -= seconds;
      const { history, failure } = await runEpoch({
        number,
        seconds,
        seed: seed + number,
        cluster: this.#cluster!,
        recorder: this.#recorder,
        workersPerNode: WORKERS_PER_NODE,
        nemesis: {
          faults: this.#faults,
          gentle: false,
          holdMsMax: Math.min(holdMsMax, seconds * 300),
          calmMsMax: Math.min(4000, seconds * 100),
          note: (text) => this.#note(text),
        },
        faultCounts: this.#counts,
        clockError: CLOCK_ERROR_MS + clockStep,
      });
      if (failure !== null) this.#totals.failures.push(failure);
      const result = await checkInThread(history);
      addToTotals(this.#totals, result, history.transactions.length);
      const { acknowledged, unknown } = this.#recorder.counts;
      const judged = `${result.parts} parts (${result.undecided} undecided)`;
      const found = `${result.violations.length} violations`;
      this.#note(
        `epoch ${number}: ${acknowledged} acknowledged, ${unknown} unknown so far; ${judged}, ${found}`,
      );
      if (this.#nodeFailures().length + this.#recorder.unexpected.length > 0) return;
    }
  }

  #nodeFailures(): string[] {
    return failuresOf(this.#cluster?.nodes ?? [], expectedErrorPattern(this.#faults, this.#counts));
  }

  #note(text: string): void {
    const line = `${((performance.now() - this.#started) / 1000).toFixed(2).padStart(8)} ${text}`;
    appendFileSync(join(this.#environment.directory, 'run.log'), `${line}\n`);
    if (!this.#options.quiet) console.log(line);
  }
}
