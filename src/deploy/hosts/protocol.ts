// The calls from the workstation to the agent that runs as root on a host. Requests and replies are
// lines of JSON on one ssh connection.

import type { Endpoint } from '../../config/endpoint.js';
import type { StoredFile } from '../../store/backup/target.js';
import type { DataCalls } from './data-protocol.js';

export const SERVICES = ['helios-atlasd', 'helios-smtp'] as const;
export type ServiceName = (typeof SERVICES)[number];

export const SERVICE_USER = 'helios';
export const SERVICE_HOME = '/var/lib/helios';
export const CONFIG_DIRECTORY = '/etc/helios';
export const UNIT_DIRECTORY = '/etc/systemd/system';
export const BACKUP_DROP_IN = `${UNIT_DIRECTORY}/helios-atlasd.service.d/backup-to.conf`;
export const USERS_FILE = `${CONFIG_DIRECTORY}/users.acl`;
/** Where systemd looks for programs. */
export const SERVICE_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Precedes each reply, because a login script may print to the same stream. */
export const REPLY_MARK = 'helios-agent:';
/** The workstation sends an empty line this often. An agent that hears nothing exits. */
export const KEEPALIVE_MS = 5_000;

export function configFileOf(service: ServiceName): string {
  return `${CONFIG_DIRECTORY}/${service.replace('helios-', '')}.yaml`;
}

/** Sorts before the drop-in of `systemctl edit`, which therefore takes precedence. */
export function startDropInOf(service: ServiceName): string {
  return `${UNIT_DIRECTORY}/${service}.service.d/10-deploy.conf`;
}

/** Takes the identities of two nodes. */
export function isSameDeployment(identity: string, other: string): boolean {
  return identity.split('-')[0] === other.split('-')[0];
}

/** True for a file that `deploy` derives from the node's folder. */
export function isGenerated(path: string): boolean {
  return [BACKUP_DROP_IN, ...SERVICES.map(startDropInOf)].includes(path);
}

/** File contents in base64, by path. */
export type FileSet = Readonly<Record<string, string>>;

export function textIn(files: FileSet, path: string): string {
  return Buffer.from(files[path] ?? '', 'base64').toString();
}

/** What a host should run. */
export interface DesiredNode {
  readonly service: ServiceName;
  /** Unique among all deployments. */
  readonly identity: string;
  /** The package's version and a hash of its files. */
  readonly release: string;
  readonly files: FileSet;
  /** Empty unless the node writes backups to a directory. */
  readonly backupDirectory: string;
}

/** One state of the deployment directory that was deployed. */
export interface Revision {
  readonly id: string;
  readonly parent: string | null;
  readonly number: number;
  /** ISO 8601. */
  readonly at: string;
  /** The user, the workstation and the directory. */
  readonly from: string;
  /** A hash of the files of all nodes. */
  readonly contents: string;
  /** The release that a rollback returns to; null once the upgrade is final. */
  readonly fallback: string | null;
}

/** One setting, user or line of a node's files. Values are hashes, and '' stands for absence. */
export interface EntryHistory {
  readonly label: string;
  readonly value: string;
  readonly former: readonly string[];
  readonly isSecret: boolean;
  /** The ID of the revision that set the value. */
  readonly revision: string;
}

export interface FileHistory {
  readonly entries: Readonly<Record<string, EntryHistory>>;
  /** Those that the entries name. */
  readonly revisions: readonly Revision[];
}

export interface DeployedRevision {
  /** Of the node. */
  readonly identity: string;
  readonly revision: Revision;
  /** Up to the start of that revision. Missing if 0.7.0 deployed it. */
  readonly history?: FileHistory;
}

export type InstalledNode = Pick<DesiredNode, 'identity' | 'files'>;

export interface HostState {
  /** Null if only versions before 0.7.0 have deployed here. */
  readonly deployed: DeployedRevision | null;
  /** The version that the service would start now; empty if there is none. */
  readonly version: string;
  /** The release that the service would start now; empty if npm installed it, or there is none. */
  readonly release: string;
  readonly releases: readonly string[];
  /** The files that a deployment has installed, as they are now. Null if there are none. */
  readonly installed: InstalledNode | null;
  readonly service: ServiceState['state'];
}

export interface ServiceState {
  readonly state: 'running' | 'starting' | 'stopped';
  readonly pid: number;
}

export interface HostFacts {
  /** Reasons not to deploy, each with its remedy. */
  readonly problems: readonly string[];
  /** Null if it is unknown. */
  readonly systemdVersion: number | null;
  /** The ID of the service user; null if the user does not exist. */
  readonly userId: number | null;
  readonly takenUserIds: readonly number[];
  /** Null if the backup directory is missing, or belongs to root. */
  readonly backupOwner: number | null;
  readonly hasRelease: boolean;
  /** The version that the service would start now; empty if there is none. */
  readonly version: string;
  /** The version that a rollback would return to. */
  readonly previousVersion: string;
  /** The configuration and the users of the last finished deployment; empty before the first. */
  readonly baseline: FileSet;
  /** The configuration files, in base64, that unfinished or rolled-back runs have installed since. */
  readonly attempts: readonly string[];
}

export interface PendingChanges {
  readonly files: readonly string[];
  readonly program: boolean;
  /** The process runs another Node than a restart would. */
  readonly runtime: boolean;
  /** The program, a unit or an environment file differs from what the process started with. */
  readonly needsRestart: boolean;
  /** How far an interrupted deployment got; null if there is none. */
  readonly unfinished: 'installed' | 'restarted' | null;
}

export interface ProgramResult {
  readonly status: number;
  readonly out: string;
  readonly error: string;
}

export interface RestartOptions {
  readonly timeoutMs: number;
  /** False if the feature level may rise, so that the previous program could not start again. */
  readonly mayRevertProgram: boolean;
}

export interface RollbackResult {
  /** The end of the service's log. */
  readonly log: string;
  readonly keptProgram: boolean;
  /** False if the service ran before the deployment, and does not start with its previous files. */
  readonly isRestored: boolean;
}

export type RestartResult =
  | { readonly outcome: 'started' | 'loading'; readonly pid: number }
  | { readonly outcome: 'failed'; readonly rollback: RollbackResult };

export interface OwnedBackup {
  /** Relative to the backup directory. */
  readonly name: string;
  /** Empty for an unfinished backup, and for the copy of a data directory. */
  readonly cluster: string;
}

/** The calls that need a claimed node. Each runs to its end even if the connection is lost. */
export interface NodeCalls {
  inspect(): HostFacts;
  changes(): PendingChanges;
  state(): ServiceState;
  createUser(id: number): void;
  /** `archive` is a gzipped FileSet, in base64. A temporary release is removed with the agent. */
  addRelease(release: string, archive: string, isTemporary: boolean): void;
  /** Runs the new program with -check-config on a copy of the new files, as the service user. */
  checkConfig(): ProgramResult;
  /** Returns true if the directory had to be created, or given to the service user. */
  prepareBackupDirectory(path: string, isDryRun: boolean): boolean;
  /** Returns true if the directory had to be created, or given to the service user. */
  prepareDataDirectory(path: string, isDryRun: boolean): boolean;
  /** Runs the new helios-cli with the service's user and environment. */
  runCli(args: readonly string[], profile: FileSet): ProgramResult;
  copyData(from: string, to: string): void;
  /** Keeps systemd from starting a crashed service again. */
  stop(): void;
  /** Installs the files, and signals the service. Returns the host's time just before the signal. */
  reload(): number;
  /** Installs the files, and restarts the service. Rolls back if it does not start. */
  restart(options: RestartOptions): RestartResult;
  rollBack(options: RestartOptions): RollbackResult;
  /** Makes the installed files the ones that a later rollback returns to. */
  commit(): void;
  /** Records that the installed files are in effect, and forgets the attempts. */
  updateBaseline(): void;
  /** Removes what nothing uses any more, except the release `fallback`. Returns warnings. */
  cleanUp(fallback: string | null): readonly string[];
  /** Stops the service, and removes its files and its package. */
  uninstall(): void;
}

export interface HostCalls {
  now(): number;
  freeMemory(): number;
  exists(path: string): boolean;
  /** Locks the service until the agent exits. Returns null, or the holder if it is locked. */
  lock(service: ServiceName, holder: string): string | null;
  hostState(service: ServiceName): HostState;
  /** The paths of the files that the node had with exactly these contents, before its present ones. */
  olderFiles(node: InstalledNode): readonly string[];
  saveRevision(service: ServiceName, deployed: DeployedRevision): void;
  /** Says what the locked service should run. A later call replaces an earlier one. */
  claim(node: DesiredNode): void;
  /** Returns an archive for addRelease(). */
  packRelease(release: string): string;
  /** port-probe.ts describes these three. */
  openPort(at: Endpoint, greeting: string): string;
  probePort(at: Endpoint, greeting: string): string;
  closePorts(): void;
  deleteData(directory: string, backupDirectory: string): void;
  /** Adds to the clusters that the node has belonged to on this host, and returns all of them. */
  noteClusters(identity: string, clusters: readonly string[]): readonly string[];
  listBackupOwners(directory: string): readonly OwnedBackup[];
  /** The paths of the backups in `before-VERSION` folders that are not encrypted. */
  clearTextUpgradeBackups(directory: string): readonly string[];
  /** `names` are those of listBackupOwners(). */
  deleteBackups(directory: string, names: readonly string[]): void;
  /** Gives up root, which may have no access to network storage. */
  becomeServiceUser(): void;
  backupFolders(directory: string): readonly string[];
  backupFiles(directory: string): readonly StoredFile[];
  /** Returns base64. */
  read(path: string, position: number, length: number): string;
}

export interface AgentCalls extends HostCalls, DataCalls, NodeCalls {}

export type CallHandlers<Calls> = {
  [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Result | Promise<Result>
    : never;
};

export interface AgentReply {
  readonly result?: unknown;
  readonly error?: string;
}
