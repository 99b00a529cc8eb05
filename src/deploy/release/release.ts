// Packs the running package with its dependencies, so that a host needs no registry.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { CliError } from '../../cli/frame/errors.js';
import { packagePath, packageVersion } from '../../platform/process.js';

const OWN_FOLDERS = ['bin', 'dist', 'examples'];
/** Hidden files, types, source maps and test programs. Dependencies are resolved separately. */
const OMITTED = /\/\.[^/]*$|\/node_modules$|\.(?:map|[cm]?ts)$|^dist\/test-programs$/;
/** V8's code caches differ between two builds of the same source. */
const CODE_CACHE = /^dist\/.*\.cjs\.\w+$/;

/** The contents of one node_modules folder of the release: source directories by package name. */
type Scope = Map<string, string>;

/** A package that the hosts can run. */
export interface HostRelease {
  /** The version, and a hash of the files. */
  readonly id: string;
  readonly version: string;
  /** The argument of the agent's addRelease(). */
  archive(): Promise<string>;
}

export function versionOf(releaseId: string): string {
  return releaseId.slice(0, releaseId.lastIndexOf('-'));
}

export class PackedRelease implements HostRelease {
  readonly version = packageVersion();
  /** Changes whenever the code does, even within one version. */
  readonly id: string;
  readonly #files = new Map<string, Buffer>();
  #archive: string | null = null;

  constructor() {
    const root = packagePath('');
    this.#files.set('package.json', readFileSync(join(root, 'package.json')));
    for (const folder of OWN_FOLDERS) this.#addFolder(join(root, folder), folder);
    this.#addDependencies(root, '', [new Map()]);
    const hash = createHash('sha256');
    for (const name of [...this.#files.keys()].sort()) {
      if (!CODE_CACHE.test(name)) hash.update(`\0${name}\0`).update(this.#files.get(name)!);
    }
    this.id = `${this.version}-${hash.digest('hex').slice(0, 12)}`;
  }

  async archive(): Promise<string> {
    if (this.#archive === null) {
      const files = [...this.#files].map(([name, bytes]) => [name, bytes.toString('base64')]);
      const json = JSON.stringify(Object.fromEntries(files));
      this.#archive = gzipSync(json, { level: 1 }).toString('base64');
    }
    return this.#archive;
  }

  #addFolder(source: string, target: string): void {
    for (const entry of readdirSync(source, { withFileTypes: true })) {
      const name = `${target}/${entry.name}`;
      if (OMITTED.test(name)) continue;
      if (entry.isDirectory()) this.#addFolder(join(source, entry.name), name);
      else this.#files.set(name, readFileSync(join(source, entry.name)));
    }
  }

  /** Hoists each dependency, unless another version is in the way. `scopes` begins at the root. */
  #addDependencies(source: string, target: string, scopes: readonly Scope[]): void {
    const manifest = join(source, 'package.json');
    const { dependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8'));
    const added = Object.keys(dependencies).flatMap((name) => {
      const directory = findPackage(name, manifest);
      const visible = scopes.findLast((scope) => scope.has(name))?.get(name);
      if (visible === directory) return [];
      const parents = visible === undefined ? scopes.slice(0, 1) : scopes;
      parents.at(-1)!.set(name, directory);
      const path = join(visible === undefined ? '' : target, 'node_modules', name);
      return [{ directory, path, parents }];
    });
    for (const { directory, path, parents } of added) {
      this.#addFolder(directory, path);
      this.#addDependencies(directory, path, [...parents, new Map()]);
    }
  }
}

function findPackage(name: string, from: string): string {
  // The suffix keeps a package such as "buffer" from being taken for the built-in module.
  const folders = createRequire(from).resolve.paths(`${name}/package.json`) ?? [];
  const found = folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
  if (found === undefined) throw new CliError(`the package ${name} is missing; reinstall Helios`);
  return realpathSync(found);
}
