// Runs the restore runbooks with shell functions in place of the programs, to check that a mistake
// cannot harm the production cluster.

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { blocksOf } from '../../harness/manual.js';

/** Runs a block of a section as if it were pasted, and returns its standard error. */
function paste(heading: string, setup: string, block = 0): string {
  const { code } = blocksOf('docs/operate/backup.md').filter(({ section }) => section === heading)[
    block
  ]!;
  const stubs = 'PATH=/nonexistent; grep() { :; }; sed() { :; }; helios-atlasd() { :; }';
  const script = [stubs, 'helios-cli() { :; }', setup, code].join('\n');
  return spawnSync('bash', ['-c', script], { encoding: 'utf8', timeout: 60_000 }).stderr;
}

it.each([
  [0, 0, 3],
  [1, 0, 0],
  [0, 1, 0],
])('a restore with exit status %i and a copy with %i start %i nodes', (restore, copy, nodes) => {
  const cli = `helios-cli() { echo "$*" >&2; return ${restore}; }`;
  const ssh = `ssh() { echo "$*" >&2; return ${copy}; }`;
  const commands = paste('2. Restore one node and start all', `AT=7; ${cli}; ${ssh}`);
  expect(commands).toMatch(/^restore .* --at 7 --strict/m);
  expect(commands.match(/systemctl start/g) ?? []).toHaveLength(nodes);
});

it('the recovery of flushed mail ignores the production profile', () => {
  const setup = 'HELIOS_PROFILE=production; helios-cli() { echo "$HELIOS_PROFILE $*" >&2; }';
  const commands = paste('Recover flushed mail', setup, 1);
  expect(commands).toContain('queue hold');
  expect(commands).not.toContain('production');
});
