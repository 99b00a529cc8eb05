// Builds of released versions, which are made from the git history in the user's cache directory.
// Tests need only the previous release, and `npm run tool -- releases` builds it. Tests never do,
// since that needs the registry: they use `skipIf(!hasRelease(PREVIOUS_RELEASE))`.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { DaemonOptions } from './daemon.js';
import { REPOSITORY } from './repository.js';

const COMMITS = {
  '0.1.0': '718ad9e',
  '0.2.0': '9769456',
  '0.3.0': 'd5a4145',
  '0.4.0': '6af7273',
  '0.5.0': '1b58ef0',
  '0.6.0': 'fdb2248',
  '0.7.0': 'd19ef15',
  '0.8.0': '19818e9',
  '0.9.0': '41228ea',
  '0.10.0': 'e27b131',
  '0.11.0': '661a600',
  '0.12.0': '6e446e9',
  '0.13.0': '9e8076e',
} as const;

export type Release = keyof typeof COMMITS;
/** Oldest first. */
export const RELEASES = Object.keys(COMMITS) as readonly Release[];
/** The only release that may run beside this version, in a rolling upgrade or its rollback. */
export const PREVIOUS_RELEASE = RELEASES.at(-1)!;

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'helios-releases');
/** Written last, so that an interrupted build is repeated. */
const COMPLETION_MARKER = 'dist/complete';

/** The checkout of a release, with its `bin/` and `dist/`. */
export function releaseDirectory(release: Release): string {
  return join(CACHE, COMMITS[release]);
}

export function hasRelease(release: Release): boolean {
  return existsSync(join(releaseDirectory(release), COMPLETION_MARKER));
}

export function supportsShards(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf('0.3.0');
}

/** Options for `startAlone`, `Cluster.start` and `Daemon.restartAs` that select a version. */
export function versionOptions(version: Release | 'current'): DaemonOptions {
  const checkout = version === 'current' ? REPOSITORY : releaseDirectory(version);
  const listensLate = version === '0.1.0' || version === '0.2.0';
  return {
    command: [join(checkout, 'bin/helios-atlasd')],
    printsWhenOpen: listensLate ? 'Ready to accept connections' : 'Listening',
  };
}

function readJson(directory: string, name: string) {
  return JSON.parse(readFileSync(join(directory, name), 'utf8'));
}

type LockedPackages = Record<string, { integrity?: string; optional?: boolean }>;

/** Hard-links our packages if they include exactly those that the release locks. */
function linkPackages(directory: string): boolean {
  const installed: LockedPackages = readJson(
    REPOSITORY,
    'node_modules/.package-lock.json',
  ).packages;
  const locked: LockedPackages = readJson(directory, 'package-lock.json').packages;
  const areInstalled = Object.entries(locked).every(([path, { integrity, optional }]) =>
    path in installed ? installed[path]!.integrity === integrity : path === '' || optional,
  );
  if (!areInstalled) return false;
  const link =
    'mkdir node_modules && cp -RPl "$0"/node_modules/* "$0"/node_modules/.bin node_modules';
  // This fails if the cache is on another file system.
  return (
    spawnSync('sh', ['-c', link, REPOSITORY], { cwd: directory, stdio: 'ignore' }).status === 0
  );
}

/** Builds the release unless it is cached. Returns its directory. */
export function builtRelease(release: Release): string {
  const directory = releaseDirectory(release);
  if (hasRelease(release)) return directory;
  console.log(`Building ${release} in ${directory}`);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const archive = ['-C', REPOSITORY, '-c', 'core.autocrlf=false', 'archive', COMMITS[release]];
  const files = execFileSync('git', archive, { maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x', '-C', directory], { input: files });
  const env = { ...process.env, HELIOS_COMMIT: COMMITS[release] };
  const npm = (...args: string[]) =>
    execFileSync('npm', args, { cwd: directory, env, stdio: ['ignore', 'ignore', 'inherit'] });
  if (!linkPackages(directory)) {
    npm('ci', '--include=dev', '--ignore-scripts', '--prefer-offline', '--loglevel=error');
  }
  // The types were checked before the release, and the check does not change the output.
  const config = readJson(directory, 'tsconfig.build.json');
  config.compilerOptions.noCheck = true;
  writeFileSync(join(directory, 'tsconfig.build.json'), JSON.stringify(config));
  npm('run', '--silent', 'build');
  writeFileSync(join(directory, COMPLETION_MARKER), '');
  return directory;
}

/** The file that `helios-atlas/jobs` resolves to in a checkout of any version. */
export function jobsLibraryOf(checkout: string): string {
  return createRequire(join(checkout, 'package.json')).resolve('helios-atlas/jobs');
}
