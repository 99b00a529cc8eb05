// The files of a model host, in memory, behind the functions of node:fs that the agent uses.

import { basename, dirname } from 'node:path';

export interface ModelFile {
  mode: number;
  uid: number;
  gid: number;
  bytes?: Buffer;
  link?: string;
  entries?: Map<string, ModelFile>;
  /** A power cut could lose the contents of this file, or a rename in this directory. */
  isUnsynced?: boolean;
}

interface WriteOptions {
  readonly encoding?: BufferEncoding;
  readonly mode?: number;
  readonly flush?: boolean;
}

export function newDirectory(mode = 0o755, uid = 0): ModelFile {
  return { mode, uid, gid: uid, entries: new Map() };
}

function fail(code: string, path: string): never {
  throw Object.assign(new Error(`${code}: ${path}`), { code });
}

/** One process's view. The functions are bound, so the object can stand in for the module. */
export class ModelFiles {
  umask = 0o022;
  /** Runs before each change, and throws if the process has been killed. */
  beforeChange = (): void => {};
  readonly openFiles = new Set<ModelFile>();
  readonly root: ModelFile;
  uid: number;
  gid: number;

  constructor(root: ModelFile, uid = 0) {
    this.root = root;
    this.uid = uid;
    this.gid = uid;
  }

  find(path: string, followsLink = true): ModelFile | undefined {
    let file = path.startsWith('/') ? this.root : undefined;
    for (const name of path.split('/'))
      if (name !== '') file = this.#follow(file)?.entries?.get(name);
    return followsLink ? this.#follow(file) : file;
  }

  #follow(file: ModelFile | undefined): ModelFile | undefined {
    return file?.link === undefined ? file : this.find(file.link);
  }

  /** Empty if the file is missing. */
  text = (path: string): string => this.find(path)?.bytes?.toString() ?? '';
  names = (path: string): string[] => [...(this.find(path)?.entries?.keys() ?? [])].sort();

  /** Everything below a directory, by path. */
  walk(path = '', found: [string, ModelFile][] = []): [string, ModelFile][] {
    for (const [name, file] of this.find(path || '/')?.entries ?? []) {
      found.push([`${path}/${name}`, file]);
      if (file.entries) this.walk(`${path}/${name}`, found);
    }
    return found;
  }

  put(path: string, contents: string | Buffer): void {
    this.mkdirSync(dirname(path), { recursive: true });
    this.writeFileSync(path, contents, { flush: true });
  }

  remove = (path: string): void => this.rmSync(path, { recursive: true, force: true });

  copy(from: string, to: string): void {
    const { entries, ...file } = this.#get(from, false);
    this.#entriesBeside(to).set(basename(to), entries ? { ...file, entries: new Map() } : file);
    for (const name of entries?.keys() ?? []) this.copy(`${from}/${name}`, `${to}/${name}`);
  }

  existsSync = (path: string) => this.find(path) !== undefined;
  readlinkSync = (path: string) => this.#get(path, false).link;
  realpathSync = (path: string) => this.readlinkSync(path) ?? path;
  lstatSync = (path: string) => ({ isSymbolicLink: () => Boolean(this.find(path, false)?.link) });
  statSync = (path: string) => ({ ...this.#get(path), size: this.#get(path).bytes?.length });
  readFileSync = (path: string, as: BufferEncoding) => this.#get(path).bytes!.toString(as);
  unlinkSync = (path: string) => this.rmSync(path);
  closeSync = (file: ModelFile) => this.openFiles.delete(file);
  fsyncSync = (file: ModelFile) => Object.assign(file, { isUnsynced: false });
  readSync = (file: ModelFile, room: Buffer, at: number, length: number, position: number) =>
    file.bytes!.copy(room, at, position, position + length);

  openSync = (path: string) => {
    this.openFiles.add(this.#get(path));
    return this.#get(path);
  };

  readdirSync = (path: string, { withFileTypes = false } = {}) =>
    [...this.#get(path).entries!].map(([name, { entries }]) =>
      withFileTypes ? { name, isDirectory: () => entries !== undefined } : name,
    );

  chownSync = (path: string, uid: number, gid: number) => {
    this.#entriesBeside(path);
    Object.assign(this.#get(path), { uid, gid });
  };

  mkdirSync = (path: string, { recursive = false, mode = 0o777 } = {}) => {
    if (this.existsSync(path)) return recursive || fail('EEXIST', path);
    if (recursive) this.mkdirSync(dirname(path), { recursive, mode });
    return this.#create(path, mode, { entries: new Map() });
  };

  symlinkSync = (link: string, path: string) => this.#create(path, 0o777, { link });

  writeFileSync = (path: string, data: string | Buffer, options: WriteOptions = {}) => {
    delete this.find(path)?.bytes;
    this.appendFileSync(path, data, options);
  };

  appendFileSync = (path: string, data: string | Buffer, options: WriteOptions = {}) => {
    const file = this.find(path) ?? this.#create(path, options.mode ?? 0o666, {});
    const bytes = typeof data === 'string' ? Buffer.from(data, options.encoding) : data;
    file.bytes = file.bytes ? Buffer.concat([file.bytes, bytes]) : bytes;
    file.isUnsynced = options.flush !== true;
  };

  renameSync = (from: string, to: string) => {
    if (this.find(to, false)?.entries?.size) fail('ENOTEMPTY', to);
    this.#entriesBeside(to).set(basename(to), this.#get(from, false));
    this.#get(dirname(from)).entries!.delete(basename(from));
    // Hidden names are temporary, and a deletion may come back.
    if (basename(to).startsWith('.')) return;
    for (const path of basename(from).startsWith('.') ? [to] : [from, to])
      this.#get(dirname(path)).isUnsynced = true;
  };

  rmSync = (path: string, { recursive = false, force = false } = {}) => {
    if (force && this.find(path, false) === undefined) return;
    if (this.#get(path, false).entries && !recursive) fail('EISDIR', path);
    this.#entriesBeside(path).delete(basename(path));
  };

  rmdirSync = (path: string) =>
    this.#get(path).entries!.size > 0 ? fail('ENOTEMPTY', path) : this.remove(path);

  #get(path: string, followsLink = true): ModelFile {
    return this.find(path, followsLink) ?? fail('ENOENT', path);
  }

  #create(path: string, mode: number, contents: Partial<ModelFile>): ModelFile {
    if (this.find(path, false) !== undefined) fail('EEXIST', path);
    const file = { ...contents, mode: mode & ~this.umask, uid: this.uid, gid: this.gid };
    this.#entriesBeside(path).set(basename(path), file);
    return file;
  }

  #entriesBeside(path: string): Map<string, ModelFile> {
    this.beforeChange();
    const { uid, entries } = this.#get(dirname(path));
    return this.uid === 0 || uid === this.uid ? entries! : fail('EACCES', path);
  }
}
