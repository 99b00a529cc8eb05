// The deployment directory. Changes are staged in memory, so a refused command writes nothing.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { z } from 'zod';
import { CliError, withCliError } from '../../cli/frame/errors.js';

export const STATE_FILE = 'private/state.json';

export class DeploymentDirectory {
  readonly path: string;
  readonly #staged = new Map<string, Buffer>();
  readonly #removals = new Set<string>();

  constructor(path: string) {
    this.path = path;
  }

  get isEmpty(): boolean {
    return !existsSync(this.path) || withCliError(() => readdirSync(this.path)).length === 0;
  }

  /** True if the file or folder is on disk, or the file is staged. */
  has(name: string): boolean {
    return this.#staged.has(name) || existsSync(join(this.path, name));
  }

  read(name: string): string {
    return this.readBytes(name).toString();
  }

  /** `advice` says what to do about a damaged file. */
  readJson<T>(name: string, schema: z.ZodType<T>, advice = 'restore it from a copy'): T {
    const text = this.read(name);
    try {
      return schema.parse(JSON.parse(text));
    } catch {
      throw new CliError(`${this.path}/${name} is damaged; ${advice}`);
    }
  }

  readBytes(name: string): Buffer {
    return this.#staged.get(name) ?? withCliError(() => readFileSync(join(this.path, name)));
  }

  /** The files in a folder and below it, as they will be after commit(). Follows links. */
  filesIn(folder: string, isWanted = (_name: string) => true): string[] {
    const below = (name: string): string[] => {
      const path = join(this.path, name);
      if (!statSync(path).isDirectory()) return [name];
      return readdirSync(path)
        .filter(isWanted)
        .flatMap((child) => below(`${name}/${child}`));
    };
    const staged = [...this.#staged.keys()].filter((name) => name.startsWith(`${folder}/`));
    const stored = existsSync(join(this.path, folder)) ? withCliError(() => below(folder)) : [];
    const isRemoved = (name: string): boolean =>
      [...this.#removals].some((removed) => `${name}/`.startsWith(`${removed}/`));
    return [...new Set([...stored, ...staged])].filter((name) => !isRemoved(name));
  }

  stage(name: string, contents: string | Buffer): void {
    this.#staged.set(name, Buffer.from(contents));
  }

  /** The file or folder is deleted after the staged files have been written. */
  stageRemoval(name: string): void {
    this.#removals.add(name);
  }

  /** Writes the staged files in order, atomically and for the owner only. Returns the names. */
  commit(): string[] {
    const names = [...this.#staged.keys()];
    for (const [name, contents] of this.#staged) {
      const file = join(this.path, name);
      const temporary = join(dirname(file), `.new-${process.pid}`);
      const mode = name.endsWith('.sh') ? 0o700 : 0o600;
      withCliError(() => {
        mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
        writeFileSync(temporary, contents, { mode, flush: true });
        renameSync(temporary, file);
      });
    }
    for (const name of this.#removals)
      withCliError(() => rmSync(join(this.path, name), { recursive: true, force: true }));
    this.#staged.clear();
    this.#removals.clear();
    return names;
  }
}
