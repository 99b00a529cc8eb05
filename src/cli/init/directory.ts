// The deployment directory. Changes are staged in memory, so a refused command writes nothing.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { reasonOf } from '../../base/errors.js';
import { CliError } from '../admin/errors.js';

export const STATE_FILE = 'private/state.json';

export class DeploymentDirectory {
  readonly path: string;
  readonly #staged = new Map<string, string>();

  constructor(path: string) {
    this.path = path;
  }

  get isEmpty(): boolean {
    return !existsSync(this.path) || withCliError(() => readdirSync(this.path)).length === 0;
  }

  /** True if the file or folder is on disk. */
  has(name: string): boolean {
    return this.#staged.has(name) || existsSync(join(this.path, name));
  }

  read(name: string): string {
    const file = join(this.path, name);
    return this.#staged.get(name) ?? withCliError(() => readFileSync(file, 'utf8'));
  }

  stage(name: string, text: string): void {
    this.#staged.set(name, text);
  }

  /** Writes the staged files in order, each atomically and for the owner only. Returns the names. */
  commit(): string[] {
    for (const [name, text] of this.#staged) {
      const file = join(this.path, name);
      const temporary = join(dirname(file), `.new-${process.pid}`);
      withCliError(() => {
        mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
        writeFileSync(temporary, text, { mode: name.endsWith('.sh') ? 0o700 : 0o600, flush: true });
        renameSync(temporary, file);
      });
    }
    return [...this.#staged.keys()];
  }
}

function withCliError<T>(access: () => T): T {
  try {
    return access();
  } catch (error) {
    throw new CliError(reasonOf(error));
  }
}
