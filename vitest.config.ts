import { readdirSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { relative } from 'node:path';
import { defineConfig, type TestProjectConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import './scripts/embed-lua.mjs';
import { isBuildStale } from './scripts/stale-build.mjs';
import { COMPILED_MODULES, compiledSource } from './test/harness/compiled-source.js';
import { JIT_FLAGS } from './test/harness/jit-flags.js';
import { createRunDirectory } from './test/harness/run-directory.mjs';
import { hasTrait, isSelected } from './test/tiers.js';

/** Files that start processes follow the longest ones. The many short ones fill the end. */
const WITH_PROCESSES = /\/test\/(?:compat|docs|e2e|integration|releases|sim|tools)\//;

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      hasTrait(relative('test', moduleId), 'first') ? 0 : WITH_PROCESSES.test(moduleId) ? 1 : 2;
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

const runDirectory = createRunDirectory(dataDirectory());
const retries = process.env.CI === 'true' && process.env.HELIOS_TEST_RETRY !== 'no' ? 1 : 0;
// Every start of Node would read this machine's extra certificates. Only the tests that install from
// the registry need them, behind a proxy.
const certificates = process.env.HELIOS_TEST_MANUAL === 'all' ? {} : { NODE_EXTRA_CA_CERTS: '' };
const tier = process.env.HELIOS_TEST_TIER;
// test/tools/clients has its own configuration and packages.
const files = readdirSync('test', { recursive: true, encoding: 'utf8' }).filter(
  (file) =>
    file.endsWith('.test.ts') && !file.startsWith('tools/clients/') && isSelected(file, tier),
);
const sharing = files.filter(
  (file) => !hasTrait(file, 'own-process') && !hasTrait(file, 'isolated'),
);
// Coverage and watch mode need Vitest's own loader.
const usesCompiled =
  tier !== undefined &&
  process.argv.includes('run') &&
  !process.argv.includes('--coverage') &&
  !isBuildStale();

function project(
  name: string,
  selected: readonly string[],
  { retry = 0, isolate = false, needsLoader = false } = {},
): TestProjectConfiguration {
  return {
    plugins: usesCompiled && !needsLoader ? [compiledSource] : [],
    test: {
      name,
      include: selected.map((file) => `test/${file}`),
      retry,
      setupFiles: ['test/harness/property-seed.ts'],
      // A new process for each file would take longer than most of the files.
      isolate,
      server: { deps: { external: [COMPILED_MODULES] } },
      pool: 'forks',
      execArgv: [...JIT_FLAGS],
      env: { TMPDIR: runDirectory, ...certificates },
      // Tests take long on a busy machine.
      testTimeout: 120_000,
      hookTimeout: 120_000,
    },
  };
}

export default defineConfig({
  test: {
    projects: [
      // On a busy CI machine a real process may miss a timeout. The summary names each retry.
      project(
        'processes',
        sharing.filter((file) => !hasTrait(file, 'in-process')),
        { retry: retries },
      ),
      project(
        'in-process',
        sharing.filter((file) => hasTrait(file, 'in-process')),
      ),
      project(
        'own-process',
        files.filter((file) => hasTrait(file, 'own-process')),
        { isolate: true },
      ),
      project(
        'isolated',
        files.filter((file) => hasTrait(file, 'isolated')),
        { isolate: true, needsLoader: true },
      ),
    ],
    // Tests with processes spend some of their time waiting, so two cores have work for three.
    maxWorkers: 3,
    isolate: false,
    globalSetup: ['test/harness/fresh-build.ts'],
    sequence: { sequencer: LongFirst },
    coverage: { include: ['src/**/*.ts'], reporter: ['text-summary', 'html'] },
  },
});
