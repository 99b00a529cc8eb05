// Installs a node's files. An undo record is saved before the first change and kept until the node
// is known to work, so any later run can finish the change or roll it back.

import { existsSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { assert } from '../../base/assert.js';
import { environmentFilesOf, processDirectivesOf } from '../files/units.js';
import {
  CONFIG_DIRECTORY,
  configFileOf,
  type DesiredNode,
  type FileSet,
  type InstalledNode,
  type PendingChanges,
  SERVICES,
  type ServiceName,
  textIn,
  UNIT_DIRECTORY,
  USERS_FILE,
} from '../hosts/protocol.js';
import { installedVersion, linkTarget, programIn, setLink } from './releases.js';
import {
  checksumOf,
  type FileAccess,
  listDirectory,
  readBase64,
  readText,
  replaceFile,
} from './system.js';
import { unitText } from './systemd.js';

export const RECORDS = '/var/lib/helios-deploy';
export const ROOT_ONLY: FileAccess = { mode: 0o600, group: 0 };
export const HISTORY_PREFIX = '.installed-';

type Checksums = Readonly<Record<string, string>>;

export interface UndoRecord {
  /** The previous contents; null for a file that did not exist. */
  readonly files: Readonly<Record<string, string | null>>;
  readonly checksums: Checksums;
  readonly link: string | null;
  readonly version: string;
  readonly wasRunning: boolean;
  readonly needsRestart: boolean;
  readonly hasRestarted: boolean;
  /** Once false, it stays false: an interrupted run may have raised the feature level. */
  readonly mayRevertProgram: boolean;
}

interface InstallRecord {
  /** Of the installed files, by path. */
  readonly checksums: Checksums;
  readonly baseline: FileSet;
  readonly attempts?: readonly string[];
  readonly undo: UndoRecord | null;
}

function recordOf(service: ServiceName): InstallRecord | null {
  return JSON.parse(readText(`${RECORDS}/${service}.json`) || 'null');
}

export function hasUnfinishedService(): boolean {
  return SERVICES.some((service) => recordOf(service)?.undo);
}

export function installedNode(service: ServiceName): InstalledNode | null {
  const checksums = recordOf(service)?.checksums ?? {};
  const config = checksums[configFileOf(service)];
  const history = listDirectory(CONFIG_DIRECTORY)
    .filter((name) => name.startsWith(HISTORY_PREFIX))
    .find((name) => config && readText(`${CONFIG_DIRECTORY}/${name}`).includes(config));
  if (history === undefined) return null;
  const files = Object.keys(checksums).map((path) => [path, readBase64(path)]);
  return {
    identity: history.slice(HISTORY_PREFIX.length),
    files: Object.fromEntries(files.filter(([, contents]) => contents !== null)),
  };
}

export function isConfigFile(path: string): boolean {
  return path.startsWith(`${CONFIG_DIRECTORY}/`);
}

export function accessOf(path: string, serviceGroup: number): FileAccess {
  return isConfigFile(path) ? { mode: 0o640, group: serviceGroup } : { mode: 0o644, group: 0 };
}

export class Installation {
  readonly #node: DesiredNode;
  /** Lists the checksum of every file that this node has ever installed. */
  readonly #historyFile: string;
  #record: InstallRecord;

  constructor(node: DesiredNode) {
    this.#node = node;
    this.#historyFile = `${CONFIG_DIRECTORY}/${HISTORY_PREFIX}${node.identity}`;
    this.#record = recordOf(node.service) ?? {
      checksums: {},
      baseline: this.#readBaseline(),
      undo: null,
    };
  }

  get baseline(): FileSet {
    return this.#record.baseline;
  }

  get attempts(): readonly string[] {
    return this.#record.attempts ?? [];
  }

  get undo(): UndoRecord | null {
    return this.#record.undo;
  }

  /** For the steps between install() and commit(). */
  get pendingUndo(): UndoRecord {
    assert(this.#record.undo !== null, 'a change is under way');
    return this.#record.undo;
  }

  /** Files that were deleted from the node's folder, and that the host's other node does not use. */
  get obsoleteFiles(): string[] {
    const { checksums, undo } = this.#record;
    const installed = Object.keys({ ...checksums, ...undo?.files });
    return this.#unshared(installed.filter((path) => !(path in this.#node.files)));
  }

  /** Files that would be overwritten or deleted, although this node did not install them. */
  foreignFiles(): string[] {
    const { files } = this.#node;
    const history = readText(this.#historyFile);
    return [...Object.keys(files), ...this.obsoleteFiles].filter(isConfigFile).filter((path) => {
      const found = readBase64(path);
      return found !== null && found !== files[path] && !history.includes(checksumOf(found));
    });
  }

  changes(group: number): Omit<PendingChanges, 'runtime'> {
    const { service, release, files: wanted } = this.#node;
    const { undo } = this.#record;
    const differing = Object.keys(wanted).filter((path) => !this.#isInstalled(path, group));
    const files = [...differing, ...this.obsoleteFiles];
    const program = linkTarget(service) !== programIn(release, service);
    const environmentFiles = environmentFilesOf(unitText(service, wanted));
    const changesUnit = files
      .filter((path) => !isConfigFile(path) || environmentFiles.includes(path))
      .some(
        (path) =>
          String(processDirectivesOf(readText(path))) !==
          String(processDirectivesOf(textIn(wanted, path))),
      );
    const progress = undo?.hasRestarted && !undo.needsRestart ? 'restarted' : 'installed';
    return {
      files,
      program,
      needsRestart: program || changesUnit || undo?.needsRestart === true,
      unfinished: undo === null ? null : progress,
    };
  }

  install(group: number, wasRunning: boolean): void {
    const { service, release, files: wanted } = this.#node;
    const { files, needsRestart } = this.changes(group);
    const undo = this.#record.undo ?? {
      files: {},
      checksums: this.#record.checksums,
      link: linkTarget(service),
      version: installedVersion(service),
      wasRunning,
      hasRestarted: false,
      mayRevertProgram: true,
    };
    const previous = Object.fromEntries(files.map((path) => [path, readBase64(path)]));
    const checksums = Object.fromEntries(
      Object.entries(wanted).map(([path, contents]) => [path, checksumOf(contents)]),
    );
    this.#save({
      checksums,
      attempts: [...new Set([...this.attempts, wanted[configFileOf(service)]!])],
      undo: { ...undo, files: { ...previous, ...undo.files }, needsRestart },
    });
    const isReversible = files.every((path) => path in this.pendingUndo.files);
    assert(isReversible, 'a file changes only after its undo record is saved');
    const known = readText(this.#historyFile).split('\n').filter(Boolean);
    const history = [...new Set([...known, ...Object.values(checksums)]), ''].join('\n');
    replaceFile(this.#historyFile, history, accessOf(this.#historyFile, group));
    // The program comes first, because it also accepts the previous configuration.
    setLink(service, programIn(release, service));
    for (const path of files) putFile(path, wanted[path] ?? null, group);
    // A new cluster takes its settings from these files, even if this run does not finish.
    if (!(configFileOf(service) in this.baseline)) this.#save({ baseline: this.#readBaseline() });
  }

  updateUndo(changes: Partial<UndoRecord>): void {
    this.#save({ undo: { ...this.pendingUndo, ...changes } });
  }

  /** Puts the previous files back. Call commit() once the service uses them. */
  restore(group: number): void {
    const { files, checksums, link, hasRestarted, mayRevertProgram } = this.pendingUndo;
    if (hasRestarted) this.updateUndo({ needsRestart: true });
    for (const [path, contents] of Object.entries(files)) putFile(path, contents, group);
    if (mayRevertProgram) setLink(this.#node.service, link);
    this.#save({ checksums });
    if (files[configFileOf(this.#node.service)] === null)
      this.#save({ baseline: this.#readBaseline() });
  }

  commit(): void {
    this.#save({ undo: null });
  }

  updateBaseline(): void {
    this.#save({ baseline: this.#readBaseline(), attempts: [] });
  }

  /** Removes the node's files. The record goes last, so an interrupted call can be repeated. */
  remove(): void {
    const { service, files } = this.#node;
    const paths = [...this.#unshared(Object.keys(files)), ...this.obsoleteFiles];
    for (const path of [...paths, this.#historyFile]) rmSync(path, { force: true });
    for (const folder of [...new Set(paths.map(dirname))].sort().reverse()) {
      const isUnused = existsSync(folder) && listDirectory(folder).length === 0;
      if (isUnused && folder !== UNIT_DIRECTORY) rmdirSync(folder);
    }
    rmSync(`${RECORDS}/${service}.json`, { force: true });
  }

  /** Leaves out the files that the host's other node uses. */
  #unshared(paths: readonly string[]): string[] {
    const others = SERVICES.filter((each) => each !== this.#node.service).map(recordOf);
    return paths.filter((path) => !others.some((other) => other?.checksums[path]));
  }

  #readBaseline(): FileSet {
    const { service } = this.#node;
    const paths = [configFileOf(service), ...(service === 'helios-atlasd' ? [USERS_FILE] : [])];
    const entries = paths.map((path) => [path, readBase64(path)]);
    return Object.fromEntries(entries.filter(([, contents]) => contents !== null));
  }

  #isInstalled(path: string, group: number): boolean {
    const contents = this.#node.files[path]!;
    // The host's other node may have installed the same file, without reloading this service.
    if (this.#record.checksums[path] !== checksumOf(contents)) return false;
    if (readBase64(path) !== contents) return false;
    const { mode, gid } = statSync(path);
    const access = accessOf(path, group);
    return (mode & 0o777) === access.mode && gid === access.group;
  }

  #save(changes: Partial<InstallRecord>): void {
    const record = { ...this.#record, ...changes };
    const path = `${RECORDS}/${this.#node.service}.json`;
    const text = JSON.stringify(record);
    if (text !== readText(path)) replaceFile(path, text, ROOT_ONLY);
    this.#record = record;
  }
}

function putFile(path: string, contents: string | null, group: number): void {
  if (contents === null) rmSync(path, { force: true });
  else replaceFile(path, Buffer.from(contents, 'base64'), accessOf(path, group));
}
