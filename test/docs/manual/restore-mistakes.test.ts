// Runs a restore runbook with shell functions in place of the programs, to check that a mistake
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

it('the recovery of flushed mail ignores the production profile', () => {
  const setup = 'HELIOS_PROFILE=production; helios-cli() { echo "$HELIOS_PROFILE $*" >&2; }';
  const commands = paste('Recover flushed mail', setup, 1);
  expect(commands).toContain('queue hold');
  expect(commands).not.toContain('production');
});
