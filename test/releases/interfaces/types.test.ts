// Strict TypeScript written for a released version still compiles. The compiler compares the
// declarations of the release with the current ones: every export must be usable as before, and
// every value of an exported type that a program could build must still be accepted.

import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run } from '../../harness/programs.js';
import {
  hasRelease,
  type Release,
  releaseDirectory,
  releasesSince,
} from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { exportedModules } from './exports.js';
import { releasedList } from './released-lists.js';

type Edit = readonly [from: string | RegExp, to: string];

const COMPILE_MS_MAX = 300_000;

/** Private members and unique symbols would make two copies of one declaration incompatible. */
const STRUCTURAL_EDITS: readonly Edit[] = [
  [/^ *(?:#private;|(?:private|protected) (?!constructor).*;)$/gm, ''],
  [/const (\w+): unique symbol/g, "const $1: '$1'"],
];

/**
 * Where 0.2.0 and 0.3.0 conflict, 0.3.0 takes precedence. These edits apply exactly those changes
 * to the declarations of 0.2.0. docs/reference/older-releases.md lists each of them.
 */
const CHANGED_IN_0_3_0: readonly Edit[] = [
  [/(type Handler = .*=>) Promise<unknown>/, '$1 unknown'],
  [/interface Job .*\{/, '$& payloadText: string; keepsResult: boolean; children: number;'],
  [/type JobOutline = Omit<JobInfo,/, "$& 'payloadText' | 'keepsResult' | 'children' |"],
  ['interface WorkerOptions {', '$& name: string; leaseMsOf: (job: Job) => number;'],
  ['interface ClusterNode {', '$& isRunning: boolean; until: number;'],
  ['type Consistency =', "$& 'two' | 'three' |"],
];

/** Rewrites methods as function types, because TypeScript checks method parameters bivariantly. */
const PRELUDE = [
  'type Call<F> = F extends (...args: infer A) => infer R ? (...args: A) => R : F;',
  'type Strict<T> = { [K in keyof T]: Call<T[K]> };',
  // A queue that a program passes to a constructor is an instance of the new class.
  'type Args<A> = { [K in keyof A]: A[K] extends { enqueue: unknown } ? never : A[K] };',
];

/** Copies the declarations of a checkout, with edits. Returns their text. */
function copyDeclarations(checkout: string, target: string, edits: readonly Edit[]): string {
  const names = readdirSync(join(checkout, 'dist'), { recursive: true, encoding: 'utf8' });
  let all = '';
  for (const name of names.filter((each) => each.endsWith('.d.ts'))) {
    let text = readFileSync(join(checkout, 'dist', name), 'utf8');
    for (const [from, to] of [...STRUCTURAL_EDITS, ...edits]) text = text.replace(from, to);
    mkdirSync(dirname(join(target, 'dist', name)), { recursive: true });
    writeFileSync(join(target, 'dist', name), text);
    all += text;
  }
  return all;
}

function entryOf(checkout: string, library: string): string {
  return exportedModules(checkout).get(`.${library}`)!;
}

/** Generates one line of code per use of an export. It compiles only if that use still works. */
function compatibilityChecks(release: Release, declarations: string): string[] {
  const checkout = releaseDirectory(release);
  const list = releasedList(release).join('\n');
  const exported = [...list.matchAll(/^helios-atlas(\S+) (\w+) {2}is (\w+)/gm)];
  const assigns = (from: string, to: string): string => `(value: ${from}): ${to} => value;`;
  return exported.flatMap(([, library = '', name, kind]) => {
    const before = `import('./old/${entryOf(checkout, library)}').${name}`;
    const now = `import('../new/${entryOf(REPOSITORY, library)}').${name}`;
    if (kind === 'const' || kind === 'function') {
      return [assigns(`typeof ${now}`, `typeof ${before}`)];
    }
    const isGeneric = declarations.includes(`${kind} ${name}<`);
    return (isGeneric ? ['', '<{ id: number }>'] : ['']).flatMap((types) => {
      if (kind !== 'class') {
        return [assigns(now + types, before + types), assigns(before + types, now + types)];
      }
      const instance = assigns(now + types, `Strict<${before + types}>`);
      const values = readFileSync(join(checkout, entryOf(checkout, library)), 'utf8');
      if (!new RegExp(`\\b${name}\\b`).test(values)) return [instance];
      const args = `Args<ConstructorParameters<typeof ${before + types}>>`;
      return [instance, assigns(`typeof ${now + types}`, `(new (...args: ${args}) => unknown)`)];
    });
  });
}

/** Writes the release's declarations and the checks of them into `folder`. Returns those checks. */
function writeChecks(folder: string, release: Release, edits: readonly Edit[]): string[] {
  const old = copyDeclarations(releaseDirectory(release), join(folder, 'old'), edits);
  const lines = [...PRELUDE, ...compatibilityChecks(release, old)];
  writeFileSync(join(folder, 'checks.ts'), lines.join('\n'));
  return lines;
}

const directory = temporaryDirectory();
/** The lines of checks.ts, by its folder. */
const checks = new Map<string, string[]>();
let errors: string[];

// One run of the compiler checks all releases, and reads the current declarations only once.
beforeAll(async () => {
  copyDeclarations(REPOSITORY, join(directory, 'new'), []);
  for (const release of releasesSince('0.2.0').filter(hasRelease)) {
    checks.set(release, writeChecks(join(directory, release), release, []));
  }
  if (hasRelease('0.2.0')) {
    checks.set('edited', writeChecks(join(directory, 'edited'), '0.2.0', CHANGED_IN_0_3_0));
  }
  symlinkSync(join(REPOSITORY, 'node_modules'), join(directory, 'node_modules'));
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }');
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    module: 'nodenext',
    types: ['node'],
  };
  const config = JSON.stringify({ compilerOptions, include: ['*/checks.ts'] });
  writeFileSync(join(directory, 'tsconfig.json'), config);
  const tsc = join(REPOSITORY, 'node_modules/.bin/tsc');
  const { code, output } = await run(tsc, ['-p', directory, '--singleThreaded'], {
    msMax: COMPILE_MS_MAX,
  });
  errors = output.match(/^\S.*(?:\n .*)*/gm) ?? [];
  expect(code === 0, output).toBe(errors.length === 0);
}, COMPILE_MS_MAX);
afterAll(() => rmSync(directory, { recursive: true }));

/** An error outside all checks counts for every folder. */
function errorsIn(folder: string): string {
  const own = errors.flatMap((error) => {
    const [place, name, line] = /^.*?([^/]+)\/checks\.ts\((\d+),\d+\):/.exec(error) ?? [];
    if (place === undefined) return [error];
    return name === folder
      ? [checks.get(folder)![Number(line) - 1], error.slice(place.length)]
      : [];
  });
  return own.join('\n').replaceAll(directory, '.');
}

for (const release of releasesSince('0.3.0')) {
  it.skipIf(!hasRelease(release))(`the types of ${release} are compatible`, () => {
    expect(errorsIn(release)).toBe('');
  });
}

describe.skipIf(!hasRelease('0.2.0'))('the types of 0.2.0', () => {
  it('are compatible, except where they conflict with 0.3.0', () => {
    expect(errorsIn('edited')).toBe('');
  });

  it('fail the comparison on a new required field and a wider union', () => {
    expect(errorsIn('0.2.0')).toContain('payloadText, keepsResult, children');
    expect(errorsIn('0.2.0')).toContain(`'"three"' is not assignable`);
  });
});
