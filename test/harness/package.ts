// Installs the package from `npm pack`, as a user would, and compiles programs against it.

import { execFile, execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { REPOSITORY } from './repository.js';

/** Installs the package with the repository's dependencies, and returns its directory. */
export function installPackage(directory: string): string {
  const packages = join(directory, 'node_modules');
  const installed = join(packages, 'helios-atlas');
  mkdirSync(installed, { recursive: true });
  const pack = ['pack', '--ignore-scripts', '--json', `--pack-destination=${directory}`];
  const [{ filename }] = JSON.parse(
    execFileSync('npm', pack, { cwd: REPOSITORY, encoding: 'utf8' }),
  ) as [{ filename: string }];
  const unpack = ['-xzf', join(directory, filename), '--strip-components=1'];
  execFileSync('tar', unpack, { cwd: installed });
  const { dependencies } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  for (const name of [...Object.keys(dependencies), '@types/node', '@types/nodemailer']) {
    mkdirSync(dirname(join(packages, name)), { recursive: true });
    symlinkSync(join(REPOSITORY, 'node_modules', name), join(packages, name));
  }
  return installed;
}

/** The library examples in `examples/` that the manual refers to. */
export const EXAMPLES = ['campaign', 'workers', 'smtp-server'] as const;

/**
 * Compiles the examples and the files in `more` into `out` as strict TypeScript. Rejects on any
 * error. `compiler` is the path of tsc.
 */
export async function compileExamples(
  compiler: string,
  directory: string,
  [module, resolution]: readonly [module: string, resolution: string],
  ...more: readonly string[]
): Promise<void> {
  const files = EXAMPLES.map((name) => {
    const file = `typed/${name}.mts`;
    cpSync(join(REPOSITORY, `examples/${name}.mjs`), join(directory, file));
    return file;
  });
  const strictFlags = ['--strict', '--skipLibCheck', '--target', 'es2022', '--types', 'node'];
  const flags = [
    ...strictFlags,
    '--module',
    module,
    '--moduleResolution',
    resolution,
    '--outDir',
    'out',
  ];
  const args = [compiler, ...flags, ...files, ...more];
  await promisify(execFile)(process.execPath, args, { cwd: directory }).catch((error) => {
    throw new Error(`${module}, ${resolution}: ${error.stdout}`);
  });
}
