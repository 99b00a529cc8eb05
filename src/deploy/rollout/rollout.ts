// Brings the nodes up to date, one at a time. Each step follows from what the host and the daemon
// report, so a run continues wherever an earlier one stopped.

import { assert } from '../../base/assert.js';
import { CliError } from '../../cli/frame/errors.js';
import { isTimeout } from '../../cli/frame/session.js';
import { checkJoinRequest } from '../../diagnostics/member-findings.js';
import type { LiveNode } from '../cluster/cluster-probe.js';
import type { RestartOptions, RollbackResult } from '../hosts/protocol.js';
import { levelOf } from '../release/release-plan.js';
import { type DeployRun, RolledBackError, settleMsOf, type TargetNode, waitOut } from '../run.js';
import { hasMemberUpTo, memberIdOf } from './preflight.js';
import { type RestartVerdict, restartVerdict } from './restart-gate.js';

/** Much longer than an election. */
const QUORUM_WAIT_MS = 10_000;

interface NodePlan {
  readonly action: 'start' | 'restart' | 'reload' | 'none';
  readonly reason: string;
  /** Null if the node did not answer. */
  readonly live: LiveNode | null;
}

/** A node that has received its change, and must now prove that it works. */
interface ChangedNode {
  readonly node: TargetNode;
  readonly pid: number;
  /** On the host's clock. An older status describes the previous configuration. */
  readonly changedAt: number;
  /** If the node never answered this machine, its silence says nothing about the change. */
  readonly hasAnswered: boolean;
}

export class Rollout {
  /** What was done to each node. */
  readonly actions: Record<string, string> = {};
  /** Nodes that run, but wait for a quorum or for `addpeer`. */
  readonly waiting = new Set<TargetNode>();
  readonly #run: DeployRun;
  /** The node that the cluster can spare now. Any restart ends its turn. */
  #turn: TargetNode | null = null;

  constructor(run: DeployRun) {
    this.#run = run;
  }

  /** For a dry run. */
  async describe(node: TargetNode): Promise<void> {
    const plan = await this.#plan(node);
    const settings =
      plan.action === 'reload' && node.previous ? node.settings.restartsSince(node.previous) : [];
    const action = settings.length > 0 ? 'restart' : plan.action;
    const reason = settings.join(', ') || plan.reason;
    this.#run.say(
      `${node.id}: ${action === 'none' ? 'up to date' : `would ${action} (${reason})`}`,
    );
    if (action !== 'none') this.actions[node.id] = action;
    if (action !== 'restart' || !node.isStore) return;
    const verdict = await this.#verdict(node);
    if (verdict.kind === 'blocked') this.#run.warn(`${node.id}: ${verdict.reason}`);
    if (verdict.kind === 'outage') this.#announceOutage(node);
  }

  /** Starts the stopped nodes first, because the quorum may need all of them. The leader is last. */
  async deployStores(nodes: readonly TargetNode[]): Promise<void> {
    const unconfirmed: ChangedNode[] = [];
    const remaining = new Set(nodes);
    for (const node of nodes) {
      await this.#awaitLoading(node);
      if ((await node.link.call('state')).state !== 'stopped') continue;
      remaining.delete(node);
      unconfirmed.push(await this.#restart(node, this.#startPlan));
    }
    while (remaining.size > 0) {
      if (unconfirmed.length > 0 && (await this.#awaitQuorum()))
        await this.#confirmAll(unconfirmed.splice(0));
      const node = await this.#nextOf([...remaining]);
      remaining.delete(node);
      const wasServing = await this.#run.cluster.isServing();
      const changed = await this.#update(node);
      if (changed === null) continue;
      // A cluster that is down may need the change on several nodes.
      if (wasServing) await this.#confirmAll([changed]);
      else unconfirmed.push(changed);
    }
    await this.#confirmIfPossible(unconfirmed);
  }

  /** Starts a stopped node. deployStores() confirms it later. */
  async start(node: TargetNode): Promise<void> {
    await this.#awaitLoading(node);
    const plan = await this.#plan(node);
    if (plan.action === 'start') await this.#restart(node, plan);
  }

  async deployMail(node: TargetNode): Promise<void> {
    const run = this.#run;
    await this.#awaitLoading(node);
    const isStopped = (await node.link.call('state')).state === 'stopped';
    if (await this.#awaitQuorum()) {
      const problem = await waitOut(run, node.id, settleMsOf(run), () =>
        run.cluster.loginProblem(node),
      );
      if (problem !== '') {
        throw new CliError(
          `${node.id}: its store login fails: ${problem}. Correct its files, or deploy the store nodes first`,
        );
      }
    } else if (!isStopped) {
      throw new CliError(`${node.id}: a change cannot be verified while the store is unavailable`);
    }
    const changed = await this.#update(node);
    if (changed !== null) await this.#confirmIfPossible([changed]);
  }

  get #startPlan(): NodePlan {
    return { action: 'start', reason: `Helios ${this.#run.release.version}`, live: null };
  }

  async #plan(node: TargetNode): Promise<NodePlan> {
    const { cluster, release, options } = this.#run;
    if ((await node.link.call('state')).state === 'stopped') return this.#startPlan;
    const { files, program, runtime, needsRestart, unfinished } = await node.link.call('changes');
    const status = await cluster.status(node);
    const live = typeof status === 'string' ? null : status;
    const names = files.map((path) => path.split('/').at(-1)).join(', ');
    const reason = names || 'an earlier change is not confirmed';
    if (program || (live !== null && live.version !== release.version)) {
      return { action: 'restart', reason: `Helios ${release.version}`, live };
    }
    if (needsRestart) return { action: 'restart', reason, live };
    if (runtime) return { action: 'restart', reason: 'Node has changed', live };
    if (options.restartsAll) return { action: 'restart', reason: names || 'as requested', live };
    const isCurrent =
      files.length === 0 && unfinished === null && (live === null || staleConfig(live) === '');
    if (isCurrent) return { action: 'none', reason, live };
    // A mail node reports its reload through the store, which it may no longer reach.
    const { isStore, settings, previous } = node;
    const hasMoved = !isStore && previous !== null && settings.hasOtherStoreAddress(previous);
    return { action: hasMoved ? 'restart' : 'reload', reason, live };
  }

  /** Returns null if the node is up to date. */
  async #update(node: TargetNode): Promise<ChangedNode | null> {
    const { id, link } = node;
    let plan = await this.#plan(node);
    // The restart of an interrupted run has worked, so a later failure must not undo it.
    if (plan.live?.unready === '' && (await link.call('changes')).unfinished === 'restarted') {
      await link.call('commit');
      plan = await this.#plan(node);
    }
    if (plan.action === 'none') {
      this.#run.say(`${id}: up to date`);
      return null;
    }
    if (plan.action === 'reload') return this.#reload(node, plan);
    return plan.action === 'start' ? this.#restart(node, plan) : this.#restartInTurn(node, plan);
  }

  async #restartInTurn(node: TargetNode, plan: NodePlan): Promise<ChangedNode> {
    const obstacle = await this.#awaitTurn(node);
    if (obstacle !== '') throw new CliError(`${node.id}: ${obstacle}`);
    return this.#restart(node, plan);
  }

  async #reload(node: TargetNode, plan: NodePlan): Promise<ChangedNode> {
    const run = this.#run;
    const { id, link } = node;
    assert(!run.options.isDryRun, 'a dry run reloads no node');
    run.say(`${id}: reloading (${plan.reason})`);
    this.actions[id] = 'reload';
    const { pid } = await link.call('state');
    const changedAt = await link.call('reload');
    let live!: LiveNode;
    let hasTimedOut = false;
    const silence = await waitOut(run, id, settleMsOf(run), async () => {
      const status = await run.cluster.statusOrError(node);
      hasTimedOut = isTimeout(status);
      if (status instanceof Error) return status.message;
      live = status;
      return status.config.readAt >= changedAt ? '' : 'it has not reloaded';
    });
    // A node that is busy loading causes timeouts too.
    if (hasTimedOut) throw stillLoadingError(node, silence);
    // The node was silent before too, so the change that repairs it may need a restart.
    if (silence !== '' && plan.live === null) {
      return this.#restartInTurn(node, { action: 'restart', reason: silence, live: null });
    }
    const failure = silence || live.config.reloadError;
    if (failure !== '') await this.#rollBack(node, `the reload failed: ${failure}`);
    const reason = live.config.needsRestart.join(', ');
    if (reason === '') return { node, pid, changedAt, hasAnswered: true };
    const obstacle = await this.#awaitTurn(node);
    if (obstacle !== '') await this.#rollBack(node, obstacle);
    return this.#restart(node, { action: 'restart', reason, live });
  }

  async #restart(node: TargetNode, { action, reason, live }: NodePlan): Promise<ChangedNode> {
    const { id, link } = node;
    assert(!this.#run.options.isDryRun, 'a dry run starts no node');
    const needsTurn = node.isStore && action !== 'start';
    assert(!needsTurn || this.#turn === node, 'a running member restarts only in its turn');
    this.#turn = null;
    const options = await this.#restartOptions(node);
    const changedAt = await link.call('now');
    this.actions[id] = action;
    const restarted = link.call('restart', options);
    this.#run.say(`${id}: ${action}ing (${reason})`);
    const result = await restarted;
    if (result.outcome === 'failed')
      throw rollbackError(node, 'it failed to start', result.rollback);
    if (result.outcome === 'loading') throw stillLoadingError(node, 'it is still starting');
    return { node, pid: result.pid, changedAt, hasAnswered: live !== null };
  }

  async #restartOptions(node: TargetNode): Promise<RestartOptions> {
    const { release, levelCap, options } = this.#run;
    const { previousVersion: version } = node.facts;
    const mayRevertProgram =
      !node.isStore ||
      version === '' ||
      levelOf(version) >= (levelCap ?? levelOf(release.version)) ||
      (await hasMemberUpTo(this.#run, node, version));
    return { timeoutMs: options.timeoutMs, mayRevertProgram };
  }

  async #rollBack(node: TargetNode, why: string): Promise<never> {
    this.#run.say(`${node.id}: rolling back`);
    throw rollbackError(
      node,
      why,
      await node.link.call('rollBack', await this.#restartOptions(node)),
    );
  }

  /** Named nodes may be deployed while the other members are down. */
  async #confirmIfPossible(changed: readonly ChangedNode[]): Promise<void> {
    if (changed.length === 0) return;
    if (this.#run.options.ids.length === 0 || (await this.#awaitQuorum()))
      return this.#confirmAll(changed);
    for (const { node, pid } of changed) {
      if ((await node.link.call('state')).pid !== pid) await this.#rollBack(node, 'it crashed');
      this.#run.warn(`${node.id} runs, but the store has no quorum or is unreachable from here`);
      this.waiting.add(node);
    }
  }

  async #confirmAll(changed: readonly ChangedNode[]): Promise<void> {
    for (const each of changed) {
      assert(each.node.id in this.actions, 'the result lists every changed node');
      await this.#awaitReady(each);
      await each.node.link.call('commit');
    }
  }

  /** Waits until the node has caught up. Rolls back a node that crashes or is cut off. */
  async #awaitReady({ node, pid, changedAt, hasAnswered }: ChangedNode): Promise<void> {
    const run = this.#run;
    let lastHopeAt = performance.now();
    const obstacle = await waitOut(run, node.id, run.options.timeoutMs, async () => {
      if ((await node.link.call('state')).pid !== pid) await this.#rollBack(node, 'it crashed');
      const status = await run.cluster.statusOrError(node);
      const isSilent = status instanceof Error;
      if (!isSilent && status.config.readAt < changedAt) return 'it has not reported yet';
      const unready = isSilent ? status.message : status.unready;
      if (unready === '' || (!isSilent && (await this.#asksToJoin(node)))) return '';
      const isCutOff = isSilent
        ? !(hasAnswered && isTimeout(status))
        : !status.info.get('raft_leader');
      if (!isCutOff) lastHopeAt = performance.now();
      if (performance.now() - lastHopeAt < settleMsOf(run)) return unready;
      const why = isSilent ? `it does not answer: ${unready}` : 'it finds no leader';
      // A node without a cluster ID may be loading its data again.
      if (hasAnswered && (isSilent || status.info.get('raft_cluster_id')))
        await this.#rollBack(node, why);
      throw new CliError(
        `${node.id}: ${why}. Check the firewall for the client and Raft ports, and: journalctl -u ${node.service}`,
      );
    });
    if (obstacle !== '') throw stillLoadingError(node, `it has not caught up (${obstacle})`);
  }

  async #asksToJoin(node: TargetNode): Promise<boolean> {
    const { cluster, warn } = this.#run;
    const view = (await cluster.isServing()) ? await cluster.view(null) : '';
    const id = memberIdOf(node);
    if (typeof view === 'string' || view.members.some((member) => member.id === id)) return false;
    const request = checkJoinRequest(view, id);
    if (request === null) return false;
    warn(request.what);
    this.waiting.add(node);
    return true;
  }

  /** Waits for a start that began before this run. Afterwards, the service runs or stays stopped. */
  async #awaitLoading(node: TargetNode): Promise<void> {
    const run = this.#run;
    const obstacle = await waitOut(run, node.id, run.options.timeoutMs, async () => {
      const { state } = await node.link.call('state');
      // systemd would start a crashing service again, between this run's steps.
      if (state === 'stopped') await node.link.call('stop');
      return state === 'starting' ? 'it is still starting' : '';
    });
    if (obstacle !== '') throw stillLoadingError(node, obstacle);
  }

  async #awaitQuorum(): Promise<boolean> {
    const run = this.#run;
    const obstacle = async (): Promise<string> =>
      (await run.cluster.isServing()) ? '' : 'no quorum';
    return (
      (await waitOut(run, 'cluster', Math.min(QUORUM_WAIT_MS, run.options.timeoutMs), obstacle)) ===
      ''
    );
  }

  /** Waits until the node may restart. Returns the obstacle, or ''. */
  async #awaitTurn(node: TargetNode): Promise<string> {
    if (!node.isStore) return '';
    let lastLeaderAt = performance.now();
    const obstacle = await waitOut(this.#run, node.id, settleMsOf(this.#run), async () => {
      const verdict = await this.#verdict(node);
      if (verdict.kind === 'leaderless') {
        return performance.now() - lastLeaderAt < QUORUM_WAIT_MS ? 'there is no leader' : '';
      }
      lastLeaderAt = performance.now();
      if (verdict.kind === 'outage') this.#announceOutage(node);
      return verdict.kind === 'blocked' ? verdict.reason : '';
    });
    this.#turn = obstacle === '' ? node : null;
    return obstacle;
  }

  async #verdict(node: TargetNode): Promise<RestartVerdict> {
    const { cluster } = this.#run;
    const id = memberIdOf(node);
    const nodeView = await cluster.view(node);
    if (typeof nodeView !== 'string') return restartVerdict(nodeView, id);
    const view = await cluster.view(null);
    if (
      typeof view !== 'string' &&
      view.leader !== '' &&
      view.members.some((member) => member.id === id)
    ) {
      return restartVerdict(view, id);
    }
    return {
      kind: 'blocked',
      reason: `the quorum cannot be checked: ${nodeView}. To deploy anyway, stop ${node.service} on its host`,
    };
  }

  #announceOutage({ id }: TargetNode): void {
    this.#run.warn(`with fewer than three voters, the cluster is unavailable while ${id} restarts`);
  }

  /** A node that serves no clients comes first, because the change may repair it. */
  async #nextOf(nodes: readonly TargetNode[]): Promise<TargetNode> {
    const ranks: number[] = await Promise.all(
      nodes.map(async (node) => {
        const status = await this.#run.cluster.status(node);
        if (typeof status === 'string' || status.unready !== '') return 0;
        return status.info.get('raft_state') === 'Leader' ? 2 : 1;
      }),
    );
    return nodes[ranks.indexOf(Math.min(...ranks))]!;
  }
}

/** Why the daemon does not run its files; empty if it does. */
export function staleConfig({ config }: LiveNode): string {
  const unapplied = [...config.needsRestart, ...config.needsReload].join(', ');
  if (config.reloadError !== '') return `its last reload failed: ${config.reloadError}`;
  return unapplied && `not in effect: ${unapplied}`;
}

function stillLoadingError({ id }: TargetNode, what: string): CliError {
  return new CliError(
    `${id}: ${what}. It keeps running with its new files; --timeout waits longer`,
  );
}

function rollbackError({ id, service }: TargetNode, why: string, result: RollbackResult): CliError {
  const { log, keptProgram, isRestored } = result;
  const lines = [
    `${id}: ${why}`,
    ...log
      .split('\n')
      .filter(Boolean)
      .map((line) => `  ${line}`),
    `${id} has its previous files again.`,
    ...(keptProgram ? ['It keeps the new program, because the feature level may have risen.'] : []),
  ];
  if (isRestored) return new RolledBackError(lines.join('\n'));
  return new CliError(
    [...lines, `It still does not start. See: journalctl -u ${service}`].join('\n'),
  );
}
