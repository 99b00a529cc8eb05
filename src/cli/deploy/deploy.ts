// helios-cli deploy: makes the hosts run this package with the files of a deployment directory.

import { join } from 'node:path';
import { pluralize } from '../../base/quantities.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { allFindings } from '../admin/all-findings.js';
import { CliError } from '../admin/errors.js';
import { readProfile } from '../admin/profile.js';
import type { CliSession } from '../admin/session.js';
import { type Answer, STATUS } from '../admin/subcommand.js';
import { Deployment, PROFILE_FILE } from '../init/deployment.js';
import type { DeploymentDirectory } from '../init/directory.js';
import { DeployBackups } from './backups.js';
import { ClusterProbe, type LiveNode } from './cluster-probe.js';
import type { HostLink } from './host-link.js';
import { readNodeFolders } from './node-folder.js';
import { connectHosts, prepareHosts } from './preflight.js';
import { PackedRelease } from './release.js';
import {
  adoptedLimit,
  applyReplicated,
  type ReplicatedChanges,
  refuseLowMaxmemory,
  replicatedChanges,
  runningValues,
} from './replicated-settings.js';
import { Rollout } from './rollout.js';
import { type DeployOptions, type DeployRun, RolledBackError, type TargetNode } from './run.js';
import { reportDrift, verifyNode } from './verification.js';

const CONCLUSIONS = {
  [STATUS.failed]: 'No service was changed.',
  [STATUS.unknown]: 'The deployment is unfinished. Run it again to continue.',
  [STATUS.rolledBack]: 'The deployment stopped there. Fix the cause, and run it again.',
};

const UNVERIFIED = 'Started, but not serving clients yet. Deploy again later to verify.';

export async function deploy(
  { terminal }: CliSession,
  directory: DeploymentDirectory,
  options: DeployOptions,
): Promise<Answer> {
  const deployment = Deployment.open(directory);
  const folders = readNodeFolders(directory);
  const unknown = options.ids.find((name) => !folders.some(({ id }) => id === name));
  if (unknown !== undefined) {
    const problem = `${unknown} is not a node's folder; expected ${folders.map(({ id }) => id).join(', ')}`;
    terminal.error(`helios-cli: ${problem}`);
    return { lines: [], data: { problem }, status: STATUS.usage };
  }
  const warnings = new Set<string>();
  const run: DeployRun = {
    options,
    folders,
    release: new PackedRelease(),
    cluster: new ClusterProbe(
      terminal,
      await readProfile(join(directory.path, PROFILE_FILE)),
      folders,
    ),
    // Progress goes to standard error: helios-cli exits at once if its output is closed.
    say: terminal.error,
    warn(line) {
      if (!warnings.has(line)) terminal.error(`Warning: ${line}.`);
      warnings.add(line);
    },
  };
  const steps = new DeploySteps(run);
  const report = () => ({
    version: run.release.version,
    ...steps.changes,
    warnings: [...warnings],
  });
  try {
    const verified = await steps.run();
    if (options.isDryRun) return { lines: ['Dry run: nothing was changed.'], data: report() };
    deployment.noteDeployed(verified);
    for (const line of deployment.upgradeScript()) run.say(line);
    directory.commit();
    const result = steps.hasChanged ? 'Deployed' : 'Nothing to change';
    const line = `${result}: verified Helios ${run.release.version} on ${pluralize(verified.length, 'node')}.`;
    return { lines: [verified.length > 0 ? line : UNVERIFIED], data: report() };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const otherwise = steps.hasChanged ? STATUS.unknown : STATUS.failed;
    const status = error instanceof RolledBackError ? STATUS.rolledBack : otherwise;
    for (const line of error.message.split('\n')) terminal.error(`helios-cli: ${line}`);
    return { lines: [CONCLUSIONS[status]], data: { ...report(), problem: error.message }, status };
  } finally {
    steps.close();
  }
}

class DeploySteps {
  readonly #run: DeployRun;
  readonly #rollout: Rollout;
  readonly #links: HostLink[] = [];
  #applied: ReplicatedChanges = new Map();

  constructor(run: DeployRun) {
    this.#run = run;
    this.#rollout = new Rollout(run);
  }

  get changes(): { readonly nodes: object; readonly settings: object } {
    return { nodes: this.#rollout.actions, settings: Object.fromEntries(this.#applied) };
  }

  get hasChanged(): boolean {
    return (
      !this.#run.options.isDryRun &&
      Object.keys(this.#rollout.actions).length + this.#applied.size > 0
    );
  }

  /** Returns the IDs of the verified nodes. */
  async run(): Promise<string[]> {
    const run = this.#run;
    const { ids, isDryRun } = run.options;
    const selected = run.folders.filter(({ id }) => ids.length === 0 || ids.includes(id));
    const nodes = await connectHosts(run, selected, this.#links);
    const stores = nodes.filter(({ isStore }) => isStore);
    const backups = new DeployBackups(run, stores);
    await prepareHosts(run, nodes);
    const running = await runningValues(run, stores);
    const replicated = replicatedChanges(run.folders, nodes, running);
    await refuseLowMaxmemory(
      run,
      nodes,
      new Map([...adoptedLimit(stores, running), ...replicated]),
    );
    await backups.checkLocations();
    await backups.beforeUpgrade();
    if (isDryRun) {
      await this.#describe(nodes, replicated);
      return [];
    }
    await this.#rollout.deployStores(stores);
    // The data may have grown during the restarts.
    await refuseLowMaxmemory(run, nodes, replicated);
    this.#applied = replicated;
    await applyReplicated(run, replicated);
    // The store must know a new password before a mail node uses it.
    await this.#verify(stores);
    for (const node of nodes.filter(({ isStore }) => !isStore))
      await this.#rollout.deployMail(node);
    run.say('cluster: verifying');
    const verified = await this.#verify(nodes);
    for (const { id, link } of verified.keys()) {
      for (const warning of await link.call('cleanUp')) run.warn(`${id}: ${warning}`);
    }
    const [member] = stores.flatMap((node) => verified.get(node) ?? []);
    if (member !== undefined) await backups.verify(member);
    if (verified.size > 0) await this.#reportFindings();
    return [...verified.keys()].map(({ id }) => id);
  }

  close(): void {
    for (const link of this.#links) link.close();
  }

  async #describe(nodes: readonly TargetNode[], replicated: ReplicatedChanges): Promise<void> {
    for (const node of nodes) {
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
      allFindings(session, view, namespace ?? null),
    );
    for (const { member, what } of findings) warn(`doctor: ${member}${member && ': '}${what}`);
  }
}
