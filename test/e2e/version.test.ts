// Programs report the version in package.json and the commit that they were built from.

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { startAlone } from '../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../harness/http-api.js';
import { run } from '../harness/programs.js';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

const COMMIT = '0123456789abcdef0123456789abcdef01234567';
const PROGRAMS = ['atlasd', 'smtp', 'proxy', 'cluster', 'cli'];
const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));

function git(cwd: string, ...args: string[]): string {
  const user = ['-c', 'user.name=a', '-c', 'user.email=a@b.test', '-c', 'commit.gpgsign=false'];
  return execFileSync('git', [...user, ...args], { cwd, encoding: 'utf8', stdio: 'pipe' }).trim();
}

/** Creates a minimal package that contains scripts/write-commit.mjs. */
function createPackage(name: string): string {
  const path = join(directory, name);
  mkdirSync(join(path, 'dist'), { recursive: true });
  cpSync(join(REPOSITORY, 'scripts/write-commit.mjs'), join(path, 'scripts/write-commit.mjs'));
  writeFileSync(join(path, 'package.json'), '{}');
  return path;
}

/** Returns what the build step stores, or null if it stores nothing. */
function builtCommit(cwd: string, env: Record<string, string> = {}): string | null {
  const given = { ...process.env, HELIOS_COMMIT: '', GIT_CEILING_DIRECTORIES: '', ...env };
  execFileSync(process.execPath, ['scripts/write-commit.mjs'], { cwd, env: given });
  const file = join(cwd, 'dist/commit');
  return existsSync(file) ? readFileSync(file, 'utf8') : null;
}

it('the version includes the commit of the checkout, and marks a dirty tree', () => {
  const path = createPackage('checkout');
  git(path, 'init', '-q');
  git(path, 'add', 'scripts/write-commit.mjs', 'package.json');
  git(path, 'commit', '-q', '-m', 'first');
  const commit = git(path, 'rev-parse', '--short=7', 'HEAD');
  expect(builtCommit(path, { HELIOS_COMMIT: COMMIT })).toBe(commit);

  writeFileSync(join(path, 'package.json'), '{ "version": "1.0.0" }');
  expect(builtCommit(path)).toBe(`${commit}.modified`);

  git(path, 'commit', '-q', '-a', '-m', 'second');
  const clone = join(directory, 'clone');
  git(directory, 'clone', '-q', '--depth=1', `file://${path}`, clone);
  mkdirSync(join(clone, 'dist'));
  expect(builtCommit(clone)).toBe(git(path, 'rev-parse', '--short=7', 'HEAD'));

  // A package that was unpacked inside the checkout of another project.
  expect(builtCommit(createPackage('checkout/vendor'))).toBeNull();
});

it('takes the commit from the build argument without git, never from an older build', () => {
  const path = createPackage('archive');
  expect(builtCommit(path, { HELIOS_COMMIT: COMMIT })).toBe(COMMIT.slice(0, 7));
  expect(builtCommit(path, { PATH: '' })).toBeNull();
});

it.each(PROGRAMS)('helios-%s prints the version', async (name) => {
  const expected = new RegExp(`^helios-${name} ${version}(\\+[0-9a-f]{7}(\\.modified)?)?\n$`);
  for (const flag of ['--version', '-version']) {
    const { code, output } = await run(join(REPOSITORY, `bin/helios-${name}`), [flag]);
    expect(output).toMatch(expected);
    expect(code).toBe(0);
  }
});

it('the version is in the first log line, in INFO and in the HTTP API', async () => {
  const daemon = await startAlone(join(directory, 'data'), [FREE_HTTP_PORT]);
  const [, shown = ''] = /^.*helios: Starting \[version (\S+)\]\n/.exec(daemon.output) ?? [];
  expect(shown.startsWith(version)).toBe(true);
  expect(await ask(daemon.port, 'INFO server')).toContain(`helios_version:${shown}\r\n`);
  const { body } = await http(daemon, 'GET', '/v1/cluster/members');
  expect(body).toMatchObject([{ version: shown }]);
  await daemon.kill();
});
