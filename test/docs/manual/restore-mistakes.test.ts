// Runs the restore runbooks with shell functions in place of the programs, to check that a mistake
// cannot harm the production cluster.

import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../../harness/manual.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

/** Runs a section's first block as if it were pasted, and returns its standard error. */
function paste(heading: string, setup: string): string {
  const { code } = blocksOf('docs/operate/backup.md').find(({ section }) => section === heading)!;
  const stubs = 'PATH=/nonexistent; grep() { :; }; sed() { :; }; helios-atlasd() { :; }';
  const script = [stubs, 'helios-cli() { :; }', setup, code].join('\n');
  return spawnSync('bash', ['-c', script], { encoding: 'utf8', timeout: 60_000 }).stderr;
}

it.each([
  [0, 3],
  [1, 0],
])('a restore with exit status %i starts %i nodes', (status, nodes) => {
  const ssh = `ssh() { echo "$*" >&2; return ${status}; }`;
  const commands = paste('2. Restore one node and start all', ssh);
  expect(commands.match(/systemctl start/g) ?? []).toHaveLength(nodes);
});

it('the full restore is strict, and loads backup.env if it exists', () => {
  const host = temporaryDirectory();
  onTestFinished(() => rmSync(host, { recursive: true }));
  const program = (name: string, code: string): void =>
    writeFileSync(`${host}/${name}`, `#!/bin/sh\n${code}\n`, { mode: 0o755 });
  program('sudo', '[ "$1" = -u ] && shift 3 && /bin/sh "$@"');
  program('helios-cli', 'echo "region=$AWS_REGION $*" >&2');
  const ssh = `ssh() { PATH=${host} /bin/sh -c "\${2//\\/etc\\/helios/${host}}"; }`;
  const restore = () =>
    paste('2. Restore one node and start all', `unset AWS_REGION; AT=7; ${ssh}`);
  expect(restore()).toMatch(/^region= restore .* --at 7 --strict .* node-1$/m);
  writeFileSync(`${host}/backup.env`, 'AWS_REGION=test\n');
  expect(restore()).toContain('region=test restore');
});

it('the recovery of flushed mail ignores the production profile', () => {
  const setup = 'HELIOS_PROFILE=production; helios-cli() { echo "$HELIOS_PROFILE $*" >&2; }';
  const commands = paste('Recover flushed mail', setup);
  expect(commands).toContain('queue hold');
  expect(commands).not.toContain('production');
});
