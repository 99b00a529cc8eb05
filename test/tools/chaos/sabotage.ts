// Ways to break the daemons on purpose, to test the checkers: flags with weaker guarantees, and
// one-line changes in a copy of the built program.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';

interface Sabotage {
  /** Daemon flags. */
  readonly args: readonly string[];
  /** Changes to files below dist/. `from` must occur there exactly once. */
  readonly patches: ReadonlyArray<{
    readonly file: string;
    readonly from: string;
    readonly to: string;
  }>;
}

export const SABOTAGE: Readonly<Record<string, Sabotage>> = {
  none: { args: [], patches: [] },
  /** Reads are answered without asking the leader. */
  'local-reads': { args: ['-read-level=local'], patches: [] },
  /** A write that its node repeats to a new leader is executed again. */
  repeats: {
    args: [],
    patches: [
      {
        file: 'store/machine/machine.js',
        from: 'this.#applyWrite(run, fresh && !isGone)',
        to: 'this.#applyWrite(run, !isGone)',
      },
      {
        file: 'store/replica/writes/sequencer.js',
        from: 'end.firstSeq + end.count - 1 <= last',
        to: 'end.firstSeq + end.count < 0',
      },
    ],
  },
  /** An entry counts as committed when one member has it. */
  'no-majority': {
    args: [],
    patches: [
      {
        file: 'store/raft/quorum.js',
        from: 'return values[size - majority(size)]',
        to: 'return values[size - 1]',
      },
    ],
  },
};

/** Directory of the program to run: this repository, or a patched copy below `directory`. */
export function programDirectory(name: string, directory: string): string {
  const { patches } = SABOTAGE[name]!;
  if (patches.length === 0) return REPOSITORY;
  const copy = join(directory, 'program');
  mkdirSync(copy, { recursive: true });
  for (const part of ['bin', 'dist', 'package.json', 'scripts']) {
    cpSync(join(REPOSITORY, part), join(copy, part), { recursive: true });
  }
  symlinkSync(join(REPOSITORY, 'node_modules'), join(copy, 'node_modules'));
  for (const { file, from, to } of patches) {
    const path = join(copy, 'dist', file);
    const parts = readFileSync(path, 'utf8').split(from);
    if (parts.length !== 2)
      throw new Error(`sabotage ${name}: "${from}" does not occur exactly once in ${file}`);
    writeFileSync(path, parts.join(to));
  }
  execFileSync('npm', ['run', '--silent', 'build', '--', 'bundle'], { cwd: copy });
  return copy;
}
