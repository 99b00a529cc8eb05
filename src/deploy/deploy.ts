// helios-cli deploy: makes the hosts run this package with the files of a deployment directory.
//
// It sends agent/ to each host over ssh, and calls it through protocol.ts. The agent saves an undo
// record before it changes a file, and finishes its call even if the connection is lost. survey.ts
// reads what each host has. The pure functions of release-plan.ts and data-plan.ts then decide, and
// rollout.ts acts. A step that could discard data belongs in data-plan.ts.

import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { pluralize } from '../base/text/quantities.js';
import { CliError } from '../cli/frame/errors.js';
import { readProfile } from '../cli/frame/profile.js';
import type { CliSession } from '../cli/frame/session.js';
import { type Answer, STATUS, usageError } from '../cli/frame/subcommand.js';
import type { Terminal } from '../cli/frame/terminal.js';
import { allFindings } from '../cli/monitoring/all-findings.js';
import { MAIL_CHECKS } from '../mail/diagnostics/checks.js';
import { mailSettings } from '../mail/settings/settings.js';
import { DeployBackups } from './backup/backups.js';
import { ClusterProbe, type LiveNode } from './cluster/cluster-probe.js';
import { LeavingNodes } from './cluster/leaving-nodes.js';
import { findMismatch } from './cluster/named-cluster.js';
import {
  applyReplicated,
  type ReplicatedChanges,
  refuseLowMaxmemory,
  replicatedChanges,
  runningValues,
} from './cluster/replicated-settings.js';
import { DeployTopology } from './cluster/topology.js';
import { Adoption } from './files/adoption.js';
import { type NodeFolder, readNodeFolders } from './files/node-folder.js';
import { Revisions } from './files/revisions.js';
import { HostLocks } from './hosts/locks.js';
import { checkNetwork } from './hosts/network-check.js';
import { type SurveyedNode, surveyHosts } from './hosts/survey.js';
import { Deployment } from './init/deployment.js';
import type { DeploymentDirectory } from './init/directory.js';
import { PROFILE_FILE } from './init/templates.js';
import {
  awaitFinalLevel,
  checkRollback,
  copyFallback,
  refuseOwnLevelCaps,
  runOf,
} from './release/fallback.js';
import { PackedRelease } from './release/release.js';
import { planRelease } from './release/release-plan.js';
import { checkUpgradeFloor } from './release/upgrade-floor.js';
import { discardLoadedData } from './restore/cluster-restore.js';
import { inspectHosts, prepareHosts } from './rollout/preflight.js';
import { Rollout } from './rollout/rollout.js';
import { noteClusters, Uninstallation } from './rollout/uninstall.js';
import { reportDrift, verifyNode } from './rollout/verification.js';
import {
  type DeployContext,
  type DeployOperation,
  type DeployOptions,
  type DeployRun,
  enforce,
  RolledBackError,
  type TargetNode,
} from './run.js';

const CONCLUSIONS = {
  [STATUS.failed]: 'No service was changed.',
  [STATUS.unknown]: 'The deployment is unfinished. Run it again to continue.',
  [STATUS.rolledBack]: 'The deployment stopped there. Fix the cause, and run it again.',
};

const UNVERIFIED = 'Started, but not serving clients yet. Deploy again later to verify.';

export async function deploy(
  session: CliSession,
  directory: DeploymentDirectory,
  options: DeployOptions,
): Promise<Answer> {
  const { terminal } = session;
  const deployment = Deployment.open(directory);
  const folders = readNodeFolders(directory);
  const profile = await readProfile(join(directory.path, PROFILE_FILE));
  const hosts = deployment.records.map(({ host }) => host);
  const named = { ...session.namedCluster, ambientProfile: terminal.env.HELIOS_PROFILE };
  const mismatch = await findMismatch(named, options, { path: directory.path, profile, hosts });
  const problem = mismatch?.isRefused
    ? `${mismatch.text}. Name the directory that you mean with --dir`
    : unknownNodeIn(options, folders);
  if (problem !== '') return usageError(session, problem);
  const warnings = new Set<string>();
  // Progress goes to standard error: helios-cli exits at once if its output is closed.
  const say = (text: string): void => text.split('\n').forEach(terminal.error);
  const context: DeployContext = {
    options,
    folders,
    origin: `${userName()}@${hostname()}:${directory.path}`,
    cluster: new ClusterProbe(terminal, profile, folders),
    say,
    warn(line) {
      if (!warnings.has(line)) say(`Warning: ${line.replace(/\.$/, '')}.`);
      warnings.add(line);
    },
  };
  if (mismatch !== null) context.warn(mismatch.text);
  for (const line of deployment.skippedNodes) context.warn(line);
  const localRelease = new PackedRelease();
  const locks = new HostLocks(context);
  let operation: DeployOperation | undefined;
  const report = () => ({
    version: localRelease.version,
    nodes: {},
    settings: {},
    ...operation?.changes,
    warnings: [...warnings],
  });
  try {
    operation = await prepareOperation(context, {
      terminal,
      directory,
      deployment,
      localRelease,
      locks,
    });
    const lines = await operation.run();
    return { lines: options.isDryRun ? ['Dry run: nothing was changed.'] : lines, data: report() };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const otherwise = operation?.hasChanged ? STATUS.unknown : STATUS.failed;
    const status = error instanceof RolledBackError ? STATUS.rolledBack : otherwise;
    for (const line of error.message.split('\n')) terminal.error(`helios-cli: ${line}`);
    return { lines: [CONCLUSIONS[status]], data: { ...report(), problem: error.message }, status };
  } finally {
    locks.close();
  }
}

/** Empty if the command line names only nodes of the directory. */
function unknownNodeIn({ ids }: DeployOptions, folders: readonly NodeFolder[]): string {
  const known = folders.map(({ id }) => id);
  const unknown = ids.find((id) => !known.includes(id));
  return unknown === undefined
    ? ''
    : `${unknown} is not a node's folder; expected ${known.join(', ')}`;
}

interface OperationInputs {
  readonly terminal: Terminal;
  readonly directory: DeploymentDirectory;
  readonly deployment: Deployment;
  /** The package of this program. */
  readonly localRelease: PackedRelease;
  readonly locks: HostLocks;
}

/** Locks the hosts, and reads what they have. */
async function prepareOperation(
  context: DeployContext,
  { terminal, directory, deployment, localRelease, locks }: OperationInputs,
): Promise<DeployOperation> {
  const { options } = context;
  const revisions = new Revisions(directory.path, context);
  const leaving = new LeavingNodes(context, directory);
  await locks.lockAll();
  await leaving.lock(locks);
  if (options.goal === 'adopt')
    return new Adoption(context, { terminal, directory, locks, revisions });
  await revisions.compareWith(locks.hosts);
  const survey = await surveyHosts(context, locks, leaving.folders, deployment.records);
  if (options.goal === 'uninstall')
    return new Uninstallation(context, locks, leaving.hosts, survey);
  const plan = planRelease({
    options,
    nodes: survey,
    localRelease: localRelease.id,
    recorded: revisions.fallback,
  });
  checkUpgradeFloor(plan.release, survey);
  enforce(context, [plan]);
  const run = runOf(context, plan, localRelease, [...locks.hosts, ...leaving.hosts]);
  return new DeploySteps(run, { directory, deployment, leaving, survey }, locks, revisions);
}

/** A container may run under an ID that has no name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.());
  }
}

function nextSteps(run: DeployRun): string[] {
  if (run.options.goal === 'rollback')
    return ['To stay on this version, deploy later edits with --keep-release.'];
  if (run.options.goal === 'finalize' && run.fallback === null) return ['The upgrade is final.'];
  if (run.levelCap === null) return [];
  return [
    'The upgrade is not final, so new store features are off.',
    `Deploy with --finalize to enable them, or with --rollback to return to ${run.fallback!.version}.`,
  ];
}

interface OpenDirectory {
  readonly directory: DeploymentDirectory;
  /** Opened together with the folders, whose rotation step it records as deployed. */
  readonly deployment: Deployment;
  readonly leaving: LeavingNodes;
  readonly survey: readonly SurveyedNode[];
}

class DeploySteps implements DeployOperation {
  readonly #run: DeployRun;
  readonly #directory: DeploymentDirectory;
  readonly #deployment: Deployment;
  readonly #leaving: LeavingNodes;
  readonly #survey: readonly SurveyedNode[];
  readonly #locks: HostLocks;
  readonly #revisions: Revisions;
  readonly #rollout: Rollout;
  #applied: ReplicatedChanges = new Map();

  constructor(
    run: DeployRun,
    { directory, deployment, leaving, survey }: OpenDirectory,
    locks: HostLocks,
    revisions: Revisions,
  ) {
    this.#run = run;
    this.#directory = directory;
    this.#deployment = deployment;
    this.#leaving = leaving;
    this.#survey = survey;
    this.#locks = locks;
    this.#revisions = revisions;
    this.#rollout = new Rollout(run);
  }

  get changes(): object {
    return {
      version: this.#run.release.version,
      fallback: this.#run.fallback?.version ?? null,
      nodes: this.#rollout.actions,
      settings: Object.fromEntries(this.#applied),
    };
  }

  get hasChanged(): boolean {
    return (
      !this.#run.options.isDryRun &&
      Object.keys(this.#rollout.actions).length + this.#applied.size > 0
    );
  }

  async run(): Promise<string[]> {
    const { options, release } = this.#run;
    const verified = await this.#deploy().finally(() => discardLoadedData(this.#directory.path));
    if (options.isDryRun) return [];
    this.#deployment.noteDeployed(verified);
    this.#directory.commit();
    if (verified.length === 0) return [UNVERIFIED];
    const done = options.goal === 'rollback' ? 'Rolled back' : 'Deployed';
    const result = this.hasChanged ? done : 'Nothing to change';
    return [
      `${result}: verified Helios ${release.version} on ${pluralize(verified.length, 'node')}.`,
      ...nextSteps(this.#run),
    ];
  }

  /** Returns the IDs of the verified nodes. */
  async #deploy(): Promise<string[]> {
    const run = this.#run;
    const { goal, isDryRun } = run.options;
    const { hosts } = this.#locks;
    const fallback = run.fallback?.id ?? null;
    const nodes = await prepareHosts(run, await inspectHosts(run, this.#locks));
    await checkNetwork(run, nodes, hosts);
    const stores = nodes.filter(({ isStore }) => isStore);
    const backups = new DeployBackups(run, this.#directory.path, stores);
    if (goal === 'rollback') await checkRollback(run, stores);
    if (goal === 'finalize') await refuseOwnLevelCaps(run, stores);
    const running = await runningValues(run, stores);
    const replicated = replicatedChanges(run.folders, nodes, running);
    await refuseLowMaxmemory(run, nodes, replicated);
    await backups.checkLocations();
    const topology = new DeployTopology({
      run,
      nodes,
      directory: this.#directory,
      survey: this.#survey,
      leaving: this.#leaving,
      rollout: this.#rollout,
    });
    await topology.check(backups);
    await backups.beforeUpgrade();
    if (isDryRun) {
      await this.#describe(nodes, topology, replicated);
      await backups.reportClearText();
      return [];
    }
    await copyFallback(run, hosts);
    await this.#revisions.record(hosts, fallback);
    await noteClusters(this.#locks.hosts, this.#survey);
    await topology.beforeStores();
    await this.#rollout.deployStores(stores);
    await topology.afterStores();
    // The data may have grown during the restarts.
    await refuseLowMaxmemory(run, nodes, replicated);
    this.#applied = replicated;
    await applyReplicated(run, replicated);
    // The store must know a new password before a mail node uses it.
    const members = await this.#verify(stores);
    topology.verifyData(members);
    for (const [{ link, identity }, { info }] of members)
      await link.call('noteClusters', identity, [info.get('raft_cluster_id') ?? '']);
    for (const node of nodes.filter(({ isStore }) => !isStore))
      await this.#rollout.deployMail(node);
    await topology.afterMail();
    run.say('cluster: verifying');
    const verified = await this.#verify(nodes);
    if (goal === 'finalize' && fallback === null) await awaitFinalLevel(run, stores);
    for (const { id, link } of verified.keys()) {
      for (const warning of await link.call('cleanUp', fallback)) run.warn(`${id}: ${warning}`);
    }
    const [member] = stores.flatMap((node) => verified.get(node) ?? []);
    if (member !== undefined) await backups.verify(member);
    await backups.reportClearText();
    if (verified.size > 0) await this.#reportFindings();
    return [...verified.keys()].map(({ id }) => id);
  }

  async #describe(
    nodes: readonly TargetNode[],
    topology: DeployTopology,
    replicated: ReplicatedChanges,
  ): Promise<void> {
    for (const node of nodes) {
      if (topology.stopsForRestore(node)) {
        this.#rollout.actions[node.id] = 'start';
        this.#run.say(`${node.id}: would be down during the restore, and then start`);
        continue;
      }
      await this.#rollout.describe(node);
      const status =
        node.isStore && node.previous !== null ? await this.#run.cluster.status(node) : '';
      if (typeof status !== 'string' && status.unready === '')
        await reportDrift(this.#run, node, status, replicated);
    }
    this.#applied = replicated;
    await applyReplicated(this.#run, replicated);
  }

  async #verify(nodes: readonly TargetNode[]): Promise<Map<TargetNode, LiveNode>> {
    const verified = new Map<TargetNode, LiveNode>();
    for (const node of nodes.filter((each) => !this.#rollout.waiting.has(each))) {
      verified.set(node, await verifyNode(this.#run, node, this.#applied));
      await node.link.call('updateBaseline');
    }
    return verified;
  }

  async #reportFindings(): Promise<void> {
    const { cluster, folders, warn } = this.#run;
    const view = await cluster.view(null);
    if (typeof view === 'string') return warn(`doctor: ${view}`);
    const namespace = folders
      .find(({ isStore }) => !isStore)
      ?.settings.value(mailSettings.namespace);
    const findings = await cluster.use(null, (session) =>
      allFindings(session, view, MAIL_CHECKS, namespace ?? null),
    );
    for (const { member, what } of findings) warn(`doctor: ${member}${member && ': '}${what}`);
  }
}
