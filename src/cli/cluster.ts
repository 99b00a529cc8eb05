// helios-cluster: starts the nodes, waits until they are ready, prints an overview, restarts
// processes that exit, and stops all of them in order: SMTP nodes, mailbox, atlasd.

import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../base/errors.js';
import { REDACTED } from '../config/kinds.js';
import { infoText } from '../config/show.js';
import { secretWords } from '../config/sources.js';
import { hideInProcessList } from '../platform/process.js';
import { Child, type ChildEvents } from './child.js';
import {
  CLUSTER,
  clusterSettings,
  type LocalClusterOptions,
  loadClusterOptions,
} from './cluster-options.js';
import {
  atlasSpec,
  type ClusterPlan,
  type Programs,
  planCluster,
  programs,
  shardsOf,
  smtpSpec,
} from './cluster-plan.js';
import { dashboardAddress } from './dashboard-address.js';
import {
  checkLayout,
  lockDataDirectory,
  logTail,
  prepareDataDirectory,
  recordLayout,
  resetDataDirectory,
} from './data-directory.js';
import { joinPlannedShards } from './join-shards.js';
import { type Mailbox, openMailbox } from './mailbox.js';
import { leaderOf, probeSmtp, probeStore } from './probe.js';
import { readyScreen } from './screen.js';

const READY_MS = 60_000;
const POLL_MS = 50;
/** A node that has exited this often before it was ready is considered broken. */
const DEATHS_MAX = 3;

export type PrintLine = (line: string) => void;

export class LocalCluster {
  readonly plan: ClusterPlan;
  readonly #print: PrintLine;
  readonly #atlas: readonly Child[];
  readonly #smtp: readonly Child[];
  #mailbox: Mailbox | null = null;
  #broken: Child | null = null;
  #ready = false;
  #stopped: Promise<void> | null = null;

  constructor(plan: ClusterPlan, print: PrintLine, run: Programs = programs) {
    this.plan = plan;
    this.#print = print;
    const events = this.#events();
    this.#atlas = plan.atlas.map((node) => new Child(atlasSpec(plan, node, run), events));
    this.#smtp = plan.smtp.map((node) => new Child(smtpSpec(plan, node, run), events));
  }

  /** Process id by node name; 0 while it is not running. */
  get pids(): ReadonlyMap<string, number> {
    return new Map([...this.#atlas, ...this.#smtp].map((child) => [child.spec.name, child.pid]));
  }

  #events(): ChildEvents {
    return {
      onDeath: (child, reason, pauseMs) => {
        if (!this.#ready && child.deaths >= DEATHS_MAX) this.#broken = child;
        const when = `restarting in ${pauseMs / 1000} s`;
        this.#print(`${child.spec.name} exited (${reason}); ${when}; log: ${child.spec.logFile}`);
      },
      onRestart: (child) => this.#print(`${child.spec.name} is running again, pid ${child.pid}`),
    };
  }

  /**
   * Resolves with the leader of each shard when all nodes are ready. Rejects with E_START and the
   * end of the log.
   */
  async start(): Promise<readonly string[]> {
    const { mailbox, host } = this.plan;
    if (mailbox !== null) {
      this.#mailbox = await openMailbox({ host, ...mailbox }, (file) => {
        if (this.#ready) this.#print(`mail delivered: ${file}`);
      });
    }
    const deadline = performance.now() + READY_MS;
    for (const child of this.#atlas) child.start();
    const leaders = await this.#until(deadline, 'leader recognized by all nodes', () =>
      this.#leaders(),
    );
    if (leaders.length > 1) await joinPlannedShards(this.plan);
    for (const child of this.#smtp) child.start();
    await this.#until(deadline, 'greeting from every SMTP node', () => this.#smtpUp());
    this.#ready = true;
    return leaders;
  }

  async #until<T>(deadline: number, what: string, ask: () => Promise<T | null>): Promise<T> {
    for (;;) {
      const answer = await ask();
      if (answer !== null) return answer;
      if (this.#stopped !== null) throw new OperationalError('E_STOPPED', 'stopped while starting');
      const child = this.#broken;
      if (child !== null) {
        const tail = logTail(child.spec.logFile, 15);
        throw new OperationalError('E_START', `${child.spec.name} failed to start:\n${tail}`);
      }
      if (performance.now() > deadline) {
        const logs = [...this.#atlas, ...this.#smtp].map((each) => each.spec.logFile).join(' ');
        throw new OperationalError('E_START', `no ${what} in ${READY_MS / 1000} s; see ${logs}`);
      }
      await pause(POLL_MS);
    }
  }

  /** The ids of the leaders, one for each shard, if all nodes are ready. */
  async #leaders(): Promise<readonly string[] | null> {
    const { host, atlas } = this.plan;
    const problems = await Promise.all(atlas.map(({ port }) => probeStore({ host, port })));
    if (problems.some((problem) => problem !== null)) return null;
    const leaders = await Promise.all(shardsOf(this.plan).map((nodes) => leaderOf(nodes, host)));
    return leaders.every((leader) => leader !== null) ? leaders : null;
  }

  async #smtpUp(): Promise<true | null> {
    const { host, smtp } = this.plan;
    const up = await Promise.all(smtp.map((node) => probeSmtp(host, node.port)));
    return up.every((each) => each) ? true : null;
  }

  /**
   * May be called more than once. SMTP nodes stop first, because they need the store to save their
   * work.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stopInOrder();
    return this.#stopped;
  }

  async #stopInOrder(): Promise<void> {
    await Promise.all(this.#smtp.map((child) => child.stop()));
    await this.#mailbox?.close();
    await Promise.all(this.#atlas.map((child) => child.stop()));
  }
}

/** Runs helios-cluster until a signal stops it. Resolves with the exit status. */
export async function runCluster(argv: readonly string[], print: PrintLine): Promise<number> {
  let cluster: LocalCluster;
  try {
    const command = loadClusterOptions({ argv, env: process.env });
    if (command.do !== 'run') {
      print(infoText(CLUSTER, command).trimEnd());
      return 0;
    }
    for (const note of command.config.notes) print(`helios-cluster: ${note}`);
    hideInProcessList(secretWords(clusterSettings, command.config.origins), REDACTED);
    cluster = await prepare(command.config, print);
  } catch (error) {
    return report(error, print, 2);
  }
  const signalled = new Promise<void>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => {
        print(`${signal}: stopping`);
        void cluster.stop().then(resolve);
      });
    }
  });
  try {
    const leaders = await cluster.start();
    const { plan, pids } = cluster;
    recordLayout(plan.dataDir, {
      nodes: plan.atlas.length / leaders.length,
      shards: leaders.length,
    });
    print(readyScreen({ plan, leaders, dashboard: await dashboardAddress(plan), pids }));
  } catch (error) {
    await cluster.stop();
    if (error instanceof OperationalError && error.code === 'E_STOPPED') return 0;
    return report(error, print, 1);
  }
  await signalled;
  print('stopped');
  return 0;
}

async function prepare(options: LocalClusterOptions, print: PrintLine): Promise<LocalCluster> {
  prepareDataDirectory(options.dataDir);
  await lockDataDirectory(options);
  if (!options.reset) checkLayout(options.dataDir, options);
  const plan = await planCluster(options);
  if (options.reset) resetDataDirectory(options.dataDir);
  const { smtp } = options;
  print(
    `starting ${plan.atlas.length} atlasd and ${smtp} SMTP nodes, data in ${options.dataDir} ...`,
  );
  return new LocalCluster(plan, print);
}

function report(error: unknown, print: PrintLine, status: number): number {
  if (!(error instanceof OperationalError)) throw error;
  for (const line of error.message.split('\n')) print(`helios-cluster: ${line}`);
  return status;
}
