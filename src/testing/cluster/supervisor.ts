// Runs one test cluster: starts its nodes, injects faults, and resets it. The mail libraries
// load on demand, which keeps the default start fast.
//
// It runs in a thread, out of reach of a test's fake timers. The nodes are the bundled programs
// behind store-node.ts and mail-node.ts, so the programs have no test mode. Both take their orders
// from files, which also reach a node that is paused or starts later.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../../base/errors.js';
import type { ClusterPlan } from '../../programs/cluster/cluster-plan.js';
import { isListening, probeSmtp, probeStore } from '../../programs/cluster/probe.js';
import { ReplyError } from '../../store/resp/pipeline.js';
import type { HeliosOptions, MailQuery } from './api.js';
import { writeOffset } from './clock-offset.js';
import {
  type EventSubscription,
  hasStreamReader,
  readSubscriptions,
  writeSubscriptions,
} from './event-subscriptions.js';
import type { Inbox } from './inbox.js';
import { type InitialState, readInitialState, restoreInitialState } from './initial-state.js';
import { findLeader, LeaderProxy } from './leader-proxy.js';
import { NodeProcess } from './node-process.js';
import {
  type EncodedMail,
  ERROR_CODE,
  HOST,
  NEEDS_MAIL,
  type NodeFault,
  type StartedCluster,
  type SupervisorCalls,
} from './protocol.js';
import { Reaper } from './reaper.js';
import { SmtpFiles } from './smtp-files.js';
import {
  compactLog,
  flushAll,
  isMailQueueEmpty,
  runDueWork,
  type StoreLogin,
} from './store-access.js';
import {
  offsetFileIn,
  reservePlan,
  smtpFilesIn,
  testMailSpec,
  testStoreSpec,
} from './test-plan.js';

const WAIT_MS_MAX = 60_000;
const POLL_MS = 15;
/** 100 years. Members exchange their monotonic times as safe integers of microseconds. */
const OFFSET_MS_MAX = 100 * 366 * 86_400_000;

export class Supervisor implements SupervisorCalls {
  readonly #directory = mkdtempSync(join(tmpdir(), 'helios-test-'));
  readonly #reaper = new Reaper(this.#directory);
  readonly #smtpFiles = new SmtpFiles(smtpFilesIn(this.#directory));
  #storeNodes: readonly NodeProcess[] = [];
  #mailNodes: readonly NodeProcess[] = [];
  #proxy: LeaderProxy | null = null;
  #inbox: Inbox | null = null;
  #login: StoreLogin = { port: 0, password: '' };
  /** Null if the supervisor may not read it, for example because `args` set a password. */
  #initialState: InitialState | null = null;
  #resetsFully = false;
  #clockOffsetMs = 0;
  /** The clock steps that the cluster has missed for lack of a quorum. */
  #missedStepMs = 0;
  /** Settles after all requested changes to processes, which must not interleave. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  async start(options: HeliosOptions): Promise<StartedCluster> {
    const { plan, listener, firstPort } = await reservePlan(options, this.#directory);
    const { args = [], fullReset = false } = options;
    this.#resetsFully = fullReset;
    this.#storeNodes = plan.atlas.map(
      (node) => new NodeProcess(testStoreSpec(plan, node, args), node.port, this.#reaper),
    );
    this.#mailNodes = plan.smtp.map(
      (node) => new NodeProcess(testMailSpec(plan, node), node.port, this.#reaper),
    );
    this.#proxy = new LeaderProxy(listener, this.#storeNodes);
    // Clients reach a single node directly.
    const port = plan.atlas.length === 1 ? plan.atlas[0]!.port : firstPort;
    this.#login = { port, password: plan.password };
    this.#setClockOffset(0);
    this.#smtpFiles.clear();
    await Promise.all([this.#runAllNodes(), this.#openInbox(plan)]);
    this.#initialState = await this.#readInitialState();
    return {
      directory: this.#directory,
      port,
      smtpPort: plan.smtp[0]?.port ?? null,
      apiPort: plan.smtp[0]?.apiPort ?? null,
      nodes: plan.atlas,
    };
  }

  async leader(): Promise<number> {
    const leader = await this.#waitFor('a leader', this.#storeNodes, () => {
      this.#requireQuorum();
      return findLeader(this.#storeNodes);
    });
    return this.#storeNodes.indexOf(leader);
  }

  async inject(fault: NodeFault, index: number): Promise<void> {
    const node = this.#storeNodes[index]!;
    await this.#changeProcesses(async () => {
      if (fault === 'kill' || fault === 'restart') await node.kill();
      if (fault === 'kill') node.standBy();
      if (fault === 'pause') node.pause();
      if (!node.isRunning) this.#proxy?.disconnect(node);
      if (fault === 'resume') node.resume();
      if (fault === 'restart') node.ensureRunning();
    });
    await this.#waitForStore();
    const isBack = fault === 'resume' || fault === 'restart';
    if (isBack && this.#clockOffsetMs > 0) await this.#stepClock(0);
  }

  nextMail(query: MailQuery): Promise<EncodedMail> {
    return this.#requireInbox().next(query);
  }

  async allMail(): Promise<EncodedMail[]> {
    const inbox = this.#requireInbox();
    await this.#drainMailQueue();
    return inbox.all();
  }

  async refuseNextMail(reply: string): Promise<void> {
    this.#requireInbox();
    this.#smtpFiles.addRefusal(reply);
  }

  async advance(ms: number): Promise<void> {
    // The step would expire the lease of a message in delivery, which would then arrive twice.
    if (this.#inbox !== null && this.#hasQuorum) await this.#drainMailQueue().catch(ignoreRefusal);
    if (this.#clockOffsetMs + ms > OFFSET_MS_MAX) {
      throw new OperationalError(ERROR_CODE, 'the clock can advance by at most 100 years in total');
    }
    await this.#stepClock(ms);
  }

  /** Without a quorum, the step takes effect once a node is restarted or resumed. */
  async #stepClock(ms: number): Promise<void> {
    if (!this.#hasQuorum) {
      this.#setClockOffset(this.#clockOffsetMs + ms);
      this.#missedStepMs += ms;
      return;
    }
    const subscriptions = await this.#readSubscriptions();
    await writeSubscriptions(this.#login, subscriptions, ms).catch(ignoreRefusal);
    this.#setClockOffset(this.#clockOffsetMs + ms);
    this.#missedStepMs = 0;
    // A subscriber may just have renewed its subscription by the old time.
    await writeSubscriptions(this.#login, subscriptions, 0).catch(ignoreRefusal);
    await runDueWork(this.#login).catch(ignoreRefusal);
  }

  async reset(hasSubscribers: boolean): Promise<void> {
    // A reset must also repair a cluster that cannot answer.
    const subscriptions = await this.#subscriptionsInUse(hasSubscribers).catch(() => []);
    // Cluster time never goes back.
    const isRestored = this.#clockOffsetMs === 0 && (await this.#restore());
    if (!isRestored) await this.#rebuild();
    await writeSubscriptions(this.#login, subscriptions, 0).catch(ignoreRefusal);
    this.#smtpFiles.clear();
    this.#inbox?.clear();
  }

  /** A subscription outlives its subscriber, and must then leave no key after a reset. */
  async #subscriptionsInUse(hasSubscribers: boolean): Promise<EventSubscription[]> {
    if (!hasSubscribers) {
      if (!this.#hasQuorum) return [];
      // The application may run in another process.
      const running = this.#nodeLogins.filter((_, at) => this.#storeNodes[at]!.isRunning);
      if (!(await Promise.all(running.map(hasStreamReader))).includes(true)) return [];
    }
    if (!this.#hasQuorum) await this.#runAllNodes();
    return this.#readSubscriptions();
  }

  async #readSubscriptions(): Promise<EventSubscription[]> {
    return (await readSubscriptions(this.#login, this.#missedStepMs).catch(ignoreRefusal)) ?? [];
  }

  /** Resets the running cluster. Returns false if the store refuses one of the commands. */
  async #restore(): Promise<boolean> {
    await this.#runAllNodes();
    if (this.#resetsFully && !(await this.#restoreInitialState())) return false;
    try {
      // A message that is in delivery would otherwise arrive during the next test.
      if (this.#inbox !== null) await this.#drainMailQueue();
      await flushAll(this.#login);
      // Otherwise a killed node would replay the writes of all earlier tests.
      await Promise.all(this.#nodeLogins.map((node) => compactLog(node).catch(ignoreRefusal)));
      return true;
    } catch (error) {
      ignoreRefusal(error);
      return false;
    }
  }

  async #restoreInitialState(): Promise<boolean> {
    if (this.#initialState === null) return false;
    return restoreInitialState(this.#initialState, this.#nodeLogins, this.#login).then(
      () => true,
      () => false,
    );
  }

  async #rebuild(): Promise<void> {
    await this.#changeProcesses(async () => {
      await Promise.all([...this.#mailNodes, ...this.#storeNodes].map((node) => node.erase()));
      this.#setClockOffset(0);
      this.#missedStepMs = 0;
    });
    await this.#runAllNodes();
    this.#initialState = await this.#readInitialState();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#lastChange;
    await Promise.all([...this.#mailNodes, ...this.#storeNodes].map((node) => node.kill()));
    await this.#reaper.finish();
  }

  #setClockOffset(ms: number): void {
    writeOffset(offsetFileIn(this.#directory), ms);
    this.#clockOffsetMs = ms;
  }

  get #nodeLogins(): StoreLogin[] {
    return this.#storeNodes.map(({ port }) => ({ ...this.#login, port }));
  }

  async #readInitialState(): Promise<InitialState | null> {
    const read = (): Promise<InitialState | null> => readInitialState(this.#nodeLogins);
    return this.#waitFor('the password', this.#storeNodes, read).catch(ignoreRefusal);
  }

  async #openInbox({ mailbox }: ClusterPlan): Promise<void> {
    if (mailbox === null) return;
    const { openMailbox } = await import('../../programs/cluster/mailbox.js');
    const { Inbox } = await import('./inbox.js');
    const inbox = new Inbox({
      acceptedIds: () => this.#smtpFiles.acceptedIds(),
      isQueueEmpty: () => isMailQueueEmpty(this.#login),
    });
    await openMailbox({ host: HOST, ...mailbox }, (file, to) => inbox.add(file, to));
    this.#inbox = inbox;
  }

  async #runAllNodes(): Promise<void> {
    for (const node of this.#storeNodes) await this.#changeProcesses(() => node.ensureRunning());
    await this.#waitForStore();
    for (const node of this.#mailNodes) {
      await this.#changeProcesses(() => node.ensureRunning());
      await this.#waitFor('the mail node', [node], () => probeSmtp(HOST, node.port));
    }
  }

  #changeProcesses(change: () => void | Promise<void>): Promise<void> {
    const changed = this.#lastChange.then(() => {
      if (this.#isStopped) throw new OperationalError(ERROR_CODE, 'the cluster is stopped');
      return change();
    });
    this.#lastChange = changed.catch(() => {});
    return changed;
  }

  /** Without a quorum no node can become ready, so the running nodes only have to listen. */
  async #waitForStore(): Promise<void> {
    await this.#waitFor('the store nodes', this.#storeNodes, async () => {
      const running = this.#storeNodes.filter((node) => node.isRunning);
      const targets = running.map(({ port }) => ({ host: HOST, port }));
      if (!this.#hasQuorum) return (await Promise.all(targets.map(isListening))).every(Boolean);
      const problems = await Promise.all(targets.map(probeStore));
      return problems.every((problem) => problem === null) && findLeader(running);
    });
  }

  async #drainMailQueue(): Promise<void> {
    await this.#waitFor('the delivery of queued mail', this.#mailNodes, () => {
      this.#requireQuorum();
      return isMailQueueEmpty(this.#login).catch((error: unknown) => {
        if (error instanceof ReplyError) throw error;
        // The test has killed or paused the node of this connection.
        return false;
      });
    });
  }

  /** Polls `check`. Rejects with the logs of `nodes` if one of them crashes, or on a timeout. */
  async #waitFor<T>(
    what: string,
    nodes: readonly NodeProcess[],
    check: () => Promise<T | null | false>,
  ): Promise<T> {
    const deadline = performance.now() + WAIT_MS_MAX;
    const watched = nodes.filter((node) => node.isRunning);
    while (performance.now() < deadline) {
      const found = await check();
      for (const node of watched) node.throwIfCrashed();
      if (found !== null && found !== false) return found;
      await pause(POLL_MS);
    }
    const logs = nodes.map((node) => node.recentLog).join('\n');
    throw new OperationalError(ERROR_CODE, `timed out waiting for ${what}.\n${logs}`);
  }

  get #hasQuorum(): boolean {
    return this.#storeNodes.filter((node) => node.isRunning).length > this.#storeNodes.length / 2;
  }

  #requireQuorum(): void {
    if (this.#hasQuorum) return;
    throw new OperationalError(ERROR_CODE, 'the cluster has no quorum; restart or resume a node');
  }

  #requireInbox(): Inbox {
    if (this.#inbox === null) throw new OperationalError(ERROR_CODE, NEEDS_MAIL);
    return this.#inbox;
  }
}

/** Rethrows anything but an error reply of the store, which a test's own changes can cause. */
function ignoreRefusal(error: unknown): null {
  if (error instanceof ReplyError) return null;
  throw error;
}
