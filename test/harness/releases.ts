// Builds of released versions, for tests that mix them with this one. `npm run releases` builds
// them from the git history into the user's cache directory. Tests never build one, since that
// needs the registry: they use `skipIf(!hasRelease(commit))`.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { DaemonOptions } from './daemon.js';
import { REPOSITORY } from './repository.js';

/** The commits of 0.1.0, 0.2.0, 0.3.0 and 0.4.0. */
export const RELEASES = ['718ad9e', '9769456', 'd5a4145', '6af7273'] as const;
export type Release = (typeof RELEASES)[number];

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'helios-releases');
/** Written last, so that an interrupted build is repeated. */
const COMPLETE = 'dist/complete';

/** The checkout of a release, with its `bin/` and `dist/`. */
export function releaseDirectory(commit: Release): string {
  return join(CACHE, commit);
}

export function hasRelease(commit: Release): boolean {
  return existsSync(join(releaseDirectory(commit), COMPLETE));
}

export function supportsShards(commit: Release): boolean {
  return RELEASES.indexOf(commit) >= RELEASES.indexOf('d5a4145');
}

/** Options for `startAlone`, `Cluster.start` and `Daemon.restartAs` that select a version. */
export function versionOptions(version: Release | 'current'): DaemonOptions {
  const checkout = version === 'current' ? REPOSITORY : releaseDirectory(version);
  const listensLate = version === '718ad9e' || version === '9769456';
  return {
    command: [join(checkout, 'bin/helios-atlasd')],
    printsWhenOpen: listensLate ? 'Ready to accept connections' : 'Listening',
  };
}

/** Builds the release unless it is cached. Returns its directory. */
export function builtRelease(commit: Release): string {
  const directory = releaseDirectory(commit);
  if (hasRelease(commit)) return directory;
  console.log(`Building ${commit} in ${directory}`);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const archive = ['-C', REPOSITORY, '-c', 'core.autocrlf=false', 'archive', commit];
  const files = execFileSync('git', archive, { maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x', '-C', directory], { input: files });
  const env = { ...process.env, HELIOS_COMMIT: commit };
  const npm = (...args: string[]) =>
    execFileSync('npm', args, { cwd: directory, env, stdio: ['ignore', 'ignore', 'inherit'] });
  npm('ci', '--include=dev', '--ignore-scripts', '--no-progress', '--loglevel=error');
  npm('run', '--silent', 'build');
  writeFileSync(join(directory, COMPLETE), '');
  return directory;
}

/** The file that `helios-atlas/jobs` resolves to in a checkout of any version. */
export function jobsLibraryOf(checkout: string): string {
  return createRequire(join(checkout, 'package.json')).resolve('helios-atlas/jobs');
}
