// Runs the new programs on a copy of the new configuration, with the user and environment of the
// service. The files that the service reads stay untouched.

import { existsSync, lstatSync, rmSync, unlinkSync } from 'node:fs';
import { decodeText } from '../../base/text/text-encoding.js';
import {
  directiveValues,
  environmentFilesOf,
  parseEnvironment,
  splitWords,
} from '../files/units.js';
import {
  CONFIG_DIRECTORY,
  configFileOf,
  type DesiredNode,
  type FileSet,
  type ProgramResult,
  SERVICE_HOME,
  SERVICE_PATH,
  textIn,
} from '../hosts/protocol.js';
import { accessOf, isConfigFile } from './installation.js';
import { releasePath } from './releases.js';
import { asServiceUser, findAccount } from './service-user.js';
import { outputOf, readText, replaceFile, runProgram } from './system.js';
import { unitText } from './systemd.js';

/** If memory runs out, the kernel kills the staged program and not the service. */
const EXPENDABLE = ['sh', '-c', 'echo 1000 >/proc/self/oom_score_adj; exec "$@"', 'sh'];

export class Staging {
  /** Where an uploaded release is unpacked. */
  readonly uploadDirectory: string;
  readonly #node: DesiredNode;
  readonly #obsoleteFiles: readonly string[];
  readonly #unit: string;
  /** Beside the real directory, so that relative links lead to the same files. */
  readonly #configCopy: string;
  readonly #profileDirectory: string;
  readonly #cancellation = new AbortController();

  constructor(node: DesiredNode, obsoleteFiles: readonly string[]) {
    const deleted = Object.fromEntries(obsoleteFiles.map((path) => [path, '']));
    this.#node = node;
    this.#obsoleteFiles = obsoleteFiles;
    this.#unit = unitText(node.service, { ...deleted, ...node.files });
    this.#configCopy = `/etc/.${node.service}-new`;
    this.#profileDirectory = `/run/.${node.service}-profile`;
    this.uploadDirectory = `/opt/helios/.${node.service}-new`;
  }

  /** The command line of the unit. */
  get command(): string[] {
    const env = this.#environment();
    const line = directiveValues(this.#unit, 'ExecStart').at(-1) ?? '';
    return splitWords(line.replace(/\$\{?(\w+)\}?/g, (_, name) => env[name] ?? ''));
  }

  /** The words of a directive in the unit. */
  words(directive: string): string[] {
    return directiveValues(this.#unit, directive).flatMap(splitWords);
  }

  async checkConfig(): Promise<ProgramResult> {
    const { service, files } = this.#node;
    const copy = this.#configCopy;
    const redirect = (text: string): string => text.replaceAll(`${CONFIG_DIRECTORY}/`, `${copy}/`);
    const group = (await findAccount())?.gid ?? 0;
    rmSync(copy, { recursive: true, force: true });
    if (existsSync(CONFIG_DIRECTORY)) await outputOf('cp', '-a', `${CONFIG_DIRECTORY}/.`, copy);
    const paths = [...Object.keys(files), ...this.#obsoleteFiles].filter(isConfigFile);
    await copyLinkedFolders(paths, copy);
    for (const path of paths) {
      const bytes = Buffer.from(files[path] ?? '', 'base64');
      const contents = path === configFileOf(service) ? redirect(decodeText(bytes)) : bytes;
      if (path in files) replaceFile(redirect(path), contents, accessOf(path, group));
      else rmSync(redirect(path), { force: true });
    }
    const args = [...this.command.slice(1).map(redirect), '-check-config'];
    const env = Object.entries(this.#environment()).map(([name, text]) => [name, redirect(text)]);
    const { status, error } = await this.#run(service, args, Object.fromEntries(env));
    rmSync(copy, { recursive: true });
    return { status, out: '', error: error.replaceAll(copy, CONFIG_DIRECTORY) };
  }

  async runCli(args: readonly string[], profile: FileSet): Promise<ProgramResult> {
    const directory = this.#profileDirectory;
    const access = { mode: 0o640, group: (await findAccount())?.gid ?? 0 };
    for (const name of Object.keys(profile)) {
      replaceFile(`${directory}/${name}`, textIn(profile, name), access);
    }
    const login = 'profile' in profile ? [`--profile=${directory}/profile`] : [];
    const result = await this.#run('helios-cli', [...login, ...args], this.#environment());
    rmSync(directory, { recursive: true, force: true });
    return result;
  }

  /** The Node binary that the service would start with now; empty if that fails. */
  async nodePath(): Promise<string> {
    const { PATH, HOME } = this.#environment();
    const command = ['sh', '-c', 'exec node -p process.execPath'];
    const user = await asServiceUser(this.words('SupplementaryGroups'));
    const env = { PATH: `${PATH}:${SERVICE_PATH}`, HOME };
    const { status, out } = await runProgram([...user, ...command], { env });
    return status === 0 ? out : '';
  }

  /** Stops a running program, whose result nobody would read. */
  cancel(): void {
    this.#cancellation.abort();
  }

  removeFiles(): void {
    for (const path of [this.#configCopy, this.#profileDirectory, this.uploadDirectory]) {
      rmSync(path, { recursive: true, force: true });
    }
  }

  async #run(
    program: string,
    args: readonly string[],
    env: NodeJS.ProcessEnv,
  ): Promise<ProgramResult> {
    const installed = releasePath(this.#node.release);
    const release = existsSync(installed) ? installed : this.uploadDirectory;
    const user = await asServiceUser(this.words('SupplementaryGroups'));
    return runProgram([...EXPENDABLE, ...user, `${release}/bin/${program}`, ...args], {
      env,
      cwd: existsSync(SERVICE_HOME) ? SERVICE_HOME : '/',
      signal: this.#cancellation.signal,
    });
  }

  #environment(): Record<string, string> {
    const { files } = this.#node;
    const fromFiles = environmentFilesOf(this.#unit).map((path) =>
      path in files ? textIn(files, path) : readText(path),
    );
    const assignments = [...this.words('Environment'), ...fromFiles].join('\n');
    return { PATH: SERVICE_PATH, HOME: SERVICE_HOME, ...parseEnvironment(assignments) };
  }
}

/** Replaces linked folders above `paths` with copies. A write there would change the real files. */
async function copyLinkedFolders(paths: readonly string[], copy: string): Promise<void> {
  for (const path of paths) {
    let folder = '';
    for (const name of path
      .slice(CONFIG_DIRECTORY.length + 1)
      .split('/')
      .slice(0, -1)) {
      folder += `/${name}`;
      if (!lstatSync(copy + folder, { throwIfNoEntry: false })?.isSymbolicLink()) continue;
      unlinkSync(copy + folder);
      await outputOf('cp', '-a', `${CONFIG_DIRECTORY}${folder}/.`, copy + folder);
    }
  }
}
