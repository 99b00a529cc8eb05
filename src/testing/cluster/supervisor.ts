// Runs one test cluster: starts its nodes, injects faults, and resets it. The mail and Redis
// libraries load on demand, which keeps the default start fast.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../../base/errors.js';
import type { ClusterPlan } from '../../cli/cluster-plan.js';
import { isListening, probeSmtp, probeStore } from '../../cli/probe.js';
import type { HeliosOptions, MailQuery } from './api.js';
import type { Inbox } from './inbox.js';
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
import type { StoreLogin } from './store-access.js';
import { reservePlan, testMailSpec, testStoreSpec } from './test-plan.js';

const WAIT_MS_MAX = 60_000;
const POLL_MS = 15;

export class Supervisor implements SupervisorCalls {
  readonly #directory = mkdtempSync(join(tmpdir(), 'helios-test-'));
  readonly #reaper = new Reaper(this.#directory);
  #storeNodes: readonly NodeProcess[] = [];
  #mailNodes: readonly NodeProcess[] = [];
  #proxy: LeaderProxy | null = null;
  #inbox: Inbox | null = null;
  #login: StoreLogin = { port: 0, password: '' };
  /** Settles after all requested changes to processes, which must not interleave. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  async start(options: HeliosOptions): Promise<StartedCluster> {
    const { plan, listener, firstPort } = await reservePlan(options, this.#directory);
    const { args = [] } = options;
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
    await Promise.all([this.#runAllNodes(), this.#openInbox(plan)]);
    return {
      directory: this.#directory,
      port,
      smtpPort: plan.smtp[0]?.port ?? null,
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
      if (fault === 'pause') node.pause();
      if (!node.isRunning) this.#proxy?.disconnect(node);
      if (fault === 'resume') node.resume();
      if (fault === 'restart') node.ensureRunning();
    });
    await this.#waitForStore();
  }

  nextMail(query: MailQuery): Promise<EncodedMail> {
    return this.#requireInbox().next(query);
  }

  async allMail(): Promise<EncodedMail[]> {
    const inbox = this.#requireInbox();
    await this.#drainMailQueue();
    return inbox.all();
  }

  async reset(): Promise<void> {
    await this.#runAllNodes();
    // A message that is in delivery would otherwise arrive during the next test.
    if (this.#inbox !== null) await this.#drainMailQueue();
    const { flushAll } = await import('./store-access.js');
    await flushAll(this.#login);
    this.#inbox?.clear();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#lastChange;
    await Promise.all([...this.#mailNodes, ...this.#storeNodes].map((node) => node.kill()));
    await this.#reaper.finish();
  }

  async #openInbox({ mailbox }: ClusterPlan): Promise<void> {
    if (mailbox === null) return;
    const { openMailbox } = await import('../../cli/mailbox.js');
    const { Inbox } = await import('./inbox.js');
    const inbox = new Inbox();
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
    const { isMailQueueEmpty } = await import('./store-access.js');
    await this.#waitFor('the delivery of queued mail', this.#mailNodes, () => {
      this.#requireQuorum();
      return isMailQueueEmpty(this.#login);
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
