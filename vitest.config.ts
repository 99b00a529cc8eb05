import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import './.lua.mjs';

/** The longest files are started first, so that no core is idle while the other finishes them. */
const LONG = /\/(?:e2e\/(?:dashboard|web-nodes)|process\/formation)\.test\.ts$/;
/** Then the others that start processes; the many short ones fill the end. */
const WITH_PROCESSES = /\/test\/(?:abuse|chaos|documents|e2e|manual|offers|process|sim)\//;

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      LONG.test(moduleId) ? 0 : WITH_PROCESSES.test(moduleId) ? 1 : 2;
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

/** Tests sync thousands of files, which costs nothing where these are in memory. */
function dataDirectory(): string {
  try {
    const { bavail, bsize } = statfsSync('/dev/shm');
    return bavail * bsize > 2 ** 31 ? '/dev/shm' : tmpdir();
  } catch {
    return tmpdir();
  }
}

export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    // They have a configuration and packages of their own.
    exclude: ['test/clients/**'],
    // Tests with processes spend half of their time waiting, so two cores have work for four.
    maxWorkers: 4,
    globalSetup: ['test/harness/fresh-build.ts'],
    sequence: { sequencer: LongFirst },
    // A new process for each file would take longer than most of the files.
    isolate: false,
    pool: 'forks',
    // Every start of Node would read the additional certificates of this machine. No test needs them.
    env: { TMPDIR: dataDirectory(), NODE_EXTRA_CA_CERTS: '' },
    // Tests with real processes take long on a busy machine.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    // On a busy CI machine a test with real processes may fail for lack of time. Vitest prints the
    // retry.
    retry: process.env.CI === 'true' ? 1 : 0,
  },
});
