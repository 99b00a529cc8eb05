// Answers the calls that concern one node. protocol.ts describes them.

import { existsSync, rmSync, statSync } from 'node:fs';
import {
  BACKUP_DROP_IN,
  type CallHandlers,
  type DesiredNode,
  type FileSet,
  type HostFacts,
  isSameDeployment,
  type NodeCalls,
  type PendingChanges,
  type ProgramResult,
  type RestartOptions,
  type RestartResult,
  type RollbackResult,
  SERVICES,
  type ServiceState,
  UNIT_DIRECTORY,
} from '../hosts/protocol.js';
import { ownerOf, prepareBackupDirectory } from './backup-directory.js';
import { prepareDataDirectory } from './data-access.js';
import { hasUnfinishedService, Installation, installedNode } from './installation.js';
import { removeSharedDropIn } from './migration.js';
import {
  installedVersion,
  linkOtherPrograms,
  linkTarget,
  pruneReleases,
  publishRelease,
  releasePath,
  unpackRelease,
} from './releases.js';
import { asServiceUser, createAccount, findAccount, takenUserIds } from './service-user.js';
import { Staging } from './staging.js';
import { outputOf, readBase64, runProgram } from './system.js';
import { recentLog, restartService, serviceState, systemdVersion } from './systemd.js';

/** Programs that the agent needs, with the packages that contain them. */
const REQUIRED_PROGRAMS = { systemctl: 'systemd', setpriv: 'util-linux', useradd: 'passwd' };

export class NodeAgent implements CallHandlers<NodeCalls> {
  readonly staging: Staging;
  readonly createUser = createAccount;
  readonly #node: DesiredNode;
  readonly #installation: Installation;
  #nodePath: string | undefined;

  constructor(node: DesiredNode) {
    this.#node = node;
    this.#installation = new Installation(node);
    this.staging = new Staging(node, this.#installation.obsoleteFiles);
  }

  #foreignFileProblems(): string[] {
    const { service, identity } = this.#node;
    const paths = this.#installation.foreignFiles();
    const owner = installedNode(service)?.identity ?? identity;
    if (paths.length > 0 && !isSameDeployment(owner, identity)) {
      return [
        'its host was deployed from another directory. Check --dir and hosts.yaml. If that ' +
          'directory is lost, run "helios-cli deploy --adopt"',
      ];
    }
    return paths.map(
      (path) =>
        `${path} was edited on this host, or belongs to another node. ` +
        "Copy it into the node's folder, or move it away",
    );
  }

  async inspect(): Promise<HostFacts> {
    const { service, release, backupDirectory } = this.#node;
    const problems = this.#foreignFileProblems();
    for (const [program, source] of Object.entries(REQUIRED_PROGRAMS)) {
      const { status } = await runProgram(['sh', '-c', `command -v ${program}`]);
      if (status !== 0) problems.push(`${program} is missing. Install the package ${source}`);
    }
    await this.state().catch((error: Error) => {
      problems.push(`${error.message}. The host must run systemd`);
    });
    if (this.staging.command[0] !== service) {
      problems.push(
        `the unit would not run the deployed program. Begin ExecStart with ${service}, without a path`,
      );
    }
    return {
      problems,
      systemdVersion: await systemdVersion(),
      userId: (await findAccount())?.uid ?? null,
      takenUserIds: await takenUserIds(),
      backupOwner: await ownerOf(backupDirectory),
      hasRelease: existsSync(releasePath(release)),
      version: installedVersion(service),
      previousVersion: this.#installation.undo?.version ?? installedVersion(service),
      baseline: this.#installation.baseline,
      attempts: this.#installation.attempts,
    };
  }

  async changes(): Promise<PendingChanges> {
    const runtime = await this.#hasNodeChanged();
    return { ...this.#installation.changes(await serviceGroup()), runtime };
  }

  state(): Promise<ServiceState> {
    return serviceState(this.#node.service);
  }

  async addRelease(release: string, archive: string, isTemporary: boolean): Promise<void> {
    unpackRelease(archive, this.staging.uploadDirectory);
    if (!isTemporary) await publishRelease(this.staging.uploadDirectory, release);
  }

  checkConfig(): Promise<ProgramResult> {
    return this.staging.checkConfig();
  }

  async prepareBackupDirectory(path: string, isDryRun: boolean): Promise<boolean> {
    const { backupDirectory, files } = this.#node;
    const wasMissing = path === backupDirectory && !existsSync(path);
    const hasChanged = await prepareBackupDirectory(path, isDryRun);
    // ReadWritePaths skips a directory that is missing at the start, so the service must restart.
    const isDropInCurrent = readBase64(BACKUP_DROP_IN) === files[BACKUP_DROP_IN];
    if (wasMissing && hasChanged && !isDryRun && isDropInCurrent) rmSync(BACKUP_DROP_IN);
    return hasChanged;
  }

  prepareDataDirectory(path: string, isDryRun: boolean): Promise<boolean> {
    return prepareDataDirectory(path, (name) => this.staging.words(name), isDryRun);
  }

  runCli(args: readonly string[], profile: FileSet): Promise<ProgramResult> {
    return this.staging.runCli(args, profile);
  }

  async copyData(from: string, to: string): Promise<void> {
    const copy = 'umask 077 && mkdir -p "$2.partial" && cp -RT "$1" "$2.partial"';
    const script = `${copy} && sync --file-system "$2.partial" && mv "$2.partial" "$2"`;
    const command = [...(await asServiceUser()), 'sh', '-c', script, 'sh', from, to];
    const { status, error } = await runProgram(command);
    if (status !== 0) throw new Error(`cannot copy ${from}: ${error}`);
  }

  async stop(): Promise<void> {
    // This fails if the unit is not installed yet.
    await runProgram(['systemctl', 'stop', this.#node.service]);
  }

  async reload(): Promise<number> {
    await this.#install();
    const signalledAt = Date.now();
    await outputOf('systemctl', 'reload', this.#node.service);
    return signalledAt;
  }

  async restart(options: RestartOptions): Promise<RestartResult> {
    await this.#install();
    this.#limitRollback(options);
    this.#installation.updateUndo({ needsRestart: true, hasRestarted: true });
    const { state, pid } = await restartService(this.#node.service, options.timeoutMs);
    if (state === 'stopped') return { outcome: 'failed', rollback: await this.rollBack(options) };
    this.#installation.updateUndo({ needsRestart: false });
    return { outcome: state === 'running' ? 'started' : 'loading', pid };
  }

  async rollBack(options: RestartOptions): Promise<RollbackResult> {
    const { service } = this.#node;
    const { wasRunning, hasRestarted, link, files } = this.#installation.pendingUndo;
    const log = hasRestarted ? await recentLog(service) : '';
    const isNew = files[`${UNIT_DIRECTORY}/${service}.service`] === null;
    const mustRestart = hasRestarted || (await this.state()).state === 'stopped';
    if (mustRestart) await runProgram(['systemctl', 'stop', service]);
    if (isNew) await runProgram(['systemctl', 'disable', '--quiet', service]);
    this.#limitRollback(options);
    this.#installation.restore(await serviceGroup());
    await outputOf('systemctl', 'daemon-reload');
    let isRestored = true;
    if (!mustRestart) await outputOf('systemctl', 'reload', service);
    else if (wasRunning) {
      isRestored = (await restartService(service, options.timeoutMs)).state !== 'stopped';
    }
    this.commit();
    return { log, isRestored, keptProgram: !isNew && linkTarget(service) !== link };
  }

  commit(): void {
    this.#installation.commit();
  }

  updateBaseline(): void {
    this.#installation.updateBaseline();
  }

  async cleanUp(fallback: string | null): Promise<readonly string[]> {
    // A rollback of the host's other node would need its previous release and the shared drop-in.
    if (hasUnfinishedService()) return [];
    linkOtherPrograms(this.#node.release);
    pruneReleases(fallback);
    return removeSharedDropIn();
  }

  async uninstall(): Promise<void> {
    const { service } = this.#node;
    const hasUnit = (name: string): boolean => existsSync(`${UNIT_DIRECTORY}/${name}.service`);
    if (hasUnit(service)) {
      await outputOf('systemctl', 'disable', '--quiet', service);
      await outputOf('systemctl', 'stop', service);
    }
    this.#installation.remove();
    await outputOf('systemctl', 'daemon-reload');
    if (SERVICES.some(hasUnit)) return;
    linkOtherPrograms(null);
    pruneReleases(null);
  }

  /** A package manager replaces the file, so the running process keeps the old one. */
  async #hasNodeChanged(): Promise<boolean> {
    const { state, pid } = await this.state();
    if (state !== 'running') return false;
    this.#nodePath ??= await this.staging.nodePath();
    const [running, installed] = [`/proc/${pid}/exe`, this.#nodePath].map(fileIdentityOf);
    return running !== null && installed !== null && running !== installed;
  }

  async #install(): Promise<void> {
    const { state } = await this.state();
    this.#installation.install(await serviceGroup(), state !== 'stopped');
    await outputOf('systemctl', 'daemon-reload');
    await outputOf('systemctl', 'enable', '--quiet', this.#node.service);
  }

  #limitRollback({ mayRevertProgram }: RestartOptions): void {
    if (!mayRevertProgram) this.#installation.updateUndo({ mayRevertProgram });
  }
}

/** Null if the file cannot be examined. */
function fileIdentityOf(path: string): string | null {
  try {
    const { ino, size, mtimeMs } = statSync(path);
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return null;
  }
}

async function serviceGroup(): Promise<number> {
  return (await findAccount())?.gid ?? 0;
}
