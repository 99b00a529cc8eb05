// A checkout works with any Git line-ending setting, and missing build tools give a helpful error.

import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { hasPrograms, run } from '../harness/programs.js';
import { REPOSITORY } from '../harness/repository.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

it.skipIf(!hasPrograms('git'))(
  'a checkout keeps LF line endings with core.autocrlf=true',
  async () => {
    const origin = join(directory, 'origin');
    const checkout = join(directory, 'checkout');
    const texts = [
      'bin/helios-atlasd',
      'bin/node-with-heap',
      'src/client/jobs/lua/clock.lua',
      '.ci/run',
    ];
    for (const name of ['.gitattributes', 'package.json', 'bin', ...texts]) {
      cpSync(join(REPOSITORY, name), join(origin, name), { recursive: true });
    }
    for (const args of [
      ['init'],
      ['add', '.'],
      ['checkout-index', '-a', `--prefix=${checkout}/`],
    ]) {
      execFileSync('git', ['-c', 'core.autocrlf=true', ...args], { cwd: origin, stdio: 'pipe' });
    }
    for (const name of texts) {
      expect(readFileSync(join(checkout, name), 'utf8'), name).not.toContain('\r');
    }
    for (const name of ['dist', 'node_modules']) {
      symlinkSync(join(REPOSITORY, name), join(checkout, name));
    }
    const { output } = await run(process.execPath, [join(checkout, texts[0]!), '--version']);
    expect(output).toMatch(/^helios-atlasd \d/);
  },
);

it('says how to install when the build tools are missing', () => {
  const cwd = join(directory, 'bare');
  mkdirSync(join(cwd, 'src'), { recursive: true });
  const { scripts } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  const options = { cwd, env: { PATH: cwd }, encoding: 'utf8' } as const;
  const { status, stderr } = spawnSync('/bin/sh', ['-c', scripts.prepare], options);
  expect(stderr).toContain('npm ci && npm pack && npm install -g');
  expect(status).toBe(1);
});
