// A temporary copy of the repository, in which mutants are planted and `npm test` runs.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { createRunDirectory } from '../../harness/run-directory.mjs';

/** The programs that a test starts inherit the name of its file. */
const SETUP = `
import { expect } from 'vitest';
process.env.HELIOS_MUTANT_TEST = expect.getState().testPath;
`;
const CONFIG = `
import config from './vitest.config.ts';
for (const { test } of config.test.projects) {
  test.setupFiles = [...(test.setupFiles ?? []), 'mutants.setup.mjs'];
  test.experimental = { fsModuleCache: true, fsModuleCachePath: 'module-cache' };
}
export { config as default };
`;

export class Checkout {
  root = createRunDirectory(tmpdir());
  #runs = 0;

  constructor() {
    const listing = execFileSync('git', ['ls-files', '-co', '--exclude-standard']);
    for (const file of String(listing).split('\n').filter(existsSync)) {
      cpSync(file, join(this.root, file), { verbatimSymlinks: true });
    }
    symlinkSync(resolve('node_modules'), join(this.root, 'node_modules'));
    this.write('mutants.setup.mjs', SETUP);
    this.write('mutants.config.mjs', CONFIG);
    // Mutants need not pass the type checker.
    const config = JSON.parse(readFileSync('tsconfig.build.json', 'utf8'));
    config.compilerOptions.noCheck = true;
    this.write('tsconfig.build.json', JSON.stringify(config));
  }

  build() {
    execFileSync('npm', ['run', '--silent', 'build'], { cwd: this.root, stdio: 'inherit' });
  }

  write(file, text) {
    writeFileSync(join(this.root, file), text);
  }

  /**
   * Resolves with the duration of each file and the failed tests. A run that hangs or crashes has
   * one failure without a name.
   */
  async test(args, env = {}, timeoutMs = 3_600_000) {
    const report = join(this.root, `report-${this.#runs++}.json`);
    const options = ['--config=mutants.config.mjs', '--reporter=json', `--outputFile=${report}`];
    const child = spawn('node_modules/.bin/vitest', ['run', ...options, ...args], {
      cwd: this.root,
      env: { ...process.env, HELIOS_TEST_TIER: 'standard', ...env },
      stdio: 'ignore',
      // A worker in an endless loop exits only if its whole process group is killed.
      detached: true,
    });
    const kill = () => process.kill(-child.pid, 'SIGKILL');
    const timer = setTimeout(kill, timeoutMs);
    process.once('exit', kill);
    const [code] = await once(child, 'exit');
    process.off('exit', kill);
    clearTimeout(timer);
    const result = this.#readReport(report);
    if (code !== 0 && result.failures.length === 0) {
      result.failures.push({ file: code === null ? 'a timeout' : 'an uncaught error', name: '' });
    }
    return result;
  }

  #readReport(path) {
    const { testResults = [] } = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {};
    rmSync(path, { force: true });
    const seconds = new Map();
    const failures = [];
    for (const { name, status, startTime, endTime, assertionResults } of testResults) {
      const file = relative(this.root, name);
      seconds.set(file, (endTime - startTime) / 1000);
      const failed = assertionResults.filter((test) => test.status === 'failed');
      failures.push(...failed.map(({ fullName }) => ({ file, name: fullName })));
      if (status === 'failed' && failed.length === 0) failures.push({ file, name: '' });
    }
    return { seconds, failures };
  }
}
