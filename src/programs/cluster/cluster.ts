// helios-cluster: starts the nodes, waits until they are ready, prints an overview, restarts
// processes that exit, and stops all of them in order: SMTP nodes, mailbox, atlasd.

import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../../base/errors.js';
import { withLoginCode } from '../../cli/monitoring/dashboard-address.js';
import { REDACTED } from '../../config/kinds.js';
import { infoText } from '../../config/show.js';
import { secretArguments } from '../../config/sources.js';
import { hideInProcessList } from '../../platform/process.js';
import { planCluster } from './assign-ports.js';
import { Child, type ChildEvents } from './child.js';
import {
  CLUSTER,
  clusterSettings,
  type LocalClusterOptions,
  loadClusterOptions,
} from './cluster-options.js';
import {
  addressOf,
  atlasSpec,
  type ClusterPlan,
  type Programs,
  programs,
  shardsOf,
  smtpSpec,
} from './cluster-plan.js';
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

const STARTUP_MS = 60_000;
const POLL_MS = 50;
/** A node that has exited this often before it was ready is considered broken. */
const STARTUP_CRASHES_MAX = 3;

export type PrintLine = (line: string) => void;

export class LocalCluster {
  readonly plan: ClusterPlan;
  readonly #print: PrintLine;
  readonly #atlasNodes: readonly Child[];
  readonly #smtpNodes: readonly Child[];
  #mailbox: Mailbox | null = null;
  #crashingChild: Child | null = null;
  #isReady = false;
  #shutdown: Promise<void> | null = null;

  constructor(plan: ClusterPlan, print: PrintLine, run: Programs = programs) {
    this.plan = plan;
    this.#print = print;
    const events = this.#childEventHandlers();
    this.#atlasNodes = plan.atlas.map((node) => new Child(atlasSpec(plan, node, run), events));
    this.#smtpNodes = plan.smtp.map((node) => new Child(smtpSpec(plan, node, run), events));
  }

  /** Process id by node name; 0 while it is not running. */
  get pids(): ReadonlyMap<string, number> {
    return new Map(
      [...this.#atlasNodes, ...this.#smtpNodes].map((child) => [child.spec.name, child.pid]),
    );
  }

  #childEventHandlers(): ChildEvents {
    return {
      onDeath: (child, reason, pauseMs) => {
        if (!this.#isReady && child.deaths >= STARTUP_CRASHES_MAX) this.#crashingChild = child;
        const when = `restarting in ${pauseMs / 1000} s`;
        this.#print(`${child.spec.name} exited (${reason}); ${when}; log: ${child.spec.logFile}`);
      },
      onRestart: (child) => this.#print(`${child.spec.name} is running again, pid ${child.pid}`),
    };
  }

  /** Resolves with each shard's leader once all nodes are ready, or rejects with E_START. */
  async start(): Promise<readonly string[]> {
    const { mailbox, host } = this.plan;
    if (mailbox !== null) {
      this.#mailbox = await openMailbox({ host, ...mailbox }, (file) => {
        if (this.#isReady) this.#print(`mail delivered: ${file}`);
      });
    }
    const deadline = performance.now() + STARTUP_MS;
    for (const child of this.#atlasNodes) child.start();
    const leaders = await this.#pollUntil(deadline, 'leader recognized by all nodes', () =>
      this.#leadersIfReady(),
    );
    if (leaders.length > 1) await joinPlannedShards(this.plan);
    for (const child of this.#smtpNodes) child.start();
    await this.#pollUntil(deadline, 'greeting from every SMTP node', () => this.#probeSmtpNodes());
    this.#isReady = true;
    return leaders;
  }

  async #pollUntil<T>(deadline: number, what: string, ask: () => Promise<T | null>): Promise<T> {
    for (;;) {
      const answer = await ask();
      if (answer !== null) return answer;
      if (this.#shutdown !== null)
        throw new OperationalError('E_STOPPED', 'stopped while starting');
      const child = this.#crashingChild;
      if (child !== null) {
        const tail = logTail(child.spec.logFile, 15);
        throw new OperationalError('E_START', `${child.spec.name} failed to start:\n${tail}`);
      }
      if (performance.now() > deadline) {
        const logs = [...this.#atlasNodes, ...this.#smtpNodes]
          .map((each) => each.spec.logFile)
          .join(' ');
        throw new OperationalError('E_START', `no ${what} in ${STARTUP_MS / 1000} s; see ${logs}`);
      }
      await pause(POLL_MS);
    }
  }

  /** The ids of the leaders, one for each shard, if all nodes are ready. */
  async #leadersIfReady(): Promise<readonly string[] | null> {
    const { host, atlas } = this.plan;
    const problems = await Promise.all(atlas.map(({ port }) => probeStore({ host, port })));
    if (problems.some((problem) => problem !== null)) return null;
    const leaders = await Promise.all(shardsOf(this.plan).map((nodes) => leaderOf(nodes, host)));
    return leaders.every((leader) => leader !== null) ? leaders : null;
  }

  async #probeSmtpNodes(): Promise<true | null> {
    const { host, smtp } = this.plan;
    const up = await Promise.all(smtp.map((node) => probeSmtp(host, node.port)));
    return up.every((each) => each) ? true : null;
  }

  /** Idempotent. SMTP nodes stop first, because they need the store to save their work. */
  stop(): Promise<void> {
    this.#shutdown ??= this.#stopInOrder();
    return this.#shutdown;
  }

  async #stopInOrder(): Promise<void> {
    await Promise.all(this.#smtpNodes.map((child) => child.stop()));
    await this.#mailbox?.close();
    await Promise.all(this.#atlasNodes.map((child) => child.stop()));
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
    hideInProcessList(secretArguments(clusterSettings, command.config.origins), REDACTED);
    cluster = await buildCluster(command.config, print);
  } catch (error) {
    return reportError(error, print, 2);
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
    const page = `http://${addressOf(plan.host, plan.atlas[0]!.httpPort)}/`;
    const dashboard = await withLoginCode(page, 'default', plan.password);
    print(readyScreen({ plan, leaders, dashboard, pids }));
  } catch (error) {
    await cluster.stop();
    if (error instanceof OperationalError && error.code === 'E_STOPPED') return 0;
    return reportError(error, print, 1);
  }
  await signalled;
  print('stopped');
  return 0;
}

async function buildCluster(options: LocalClusterOptions, print: PrintLine): Promise<LocalCluster> {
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

function reportError(error: unknown, print: PrintLine, status: number): number {
  if (!(error instanceof OperationalError)) throw error;
  for (const line of error.message.split('\n')) print(`helios-cluster: ${line}`);
  return status;
}
