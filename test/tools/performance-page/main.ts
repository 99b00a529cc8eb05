// `npm run tool -- performance-page`: measures the chart and the tables of
// docs/reference/performance.md, writes them there, and updates the README's headline figures.
// --only A,B selects tables, or `chart`. It needs root on an idle Debian machine, and Valkey in
// HELIOS_REDIS_SERVER.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { IS_VALKEY, REDIS_VERSION } from '../../harness/redis-server.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';
import { readChartData } from '../bench/chart.js';
import type { Figure } from '../bench/figure.js';
import { compileLoad } from '../bench/load-client.js';
import { stopTargets } from '../bench/targets.js';
import { PACKAGES } from '../mail-programs/packages.js';
import { withHeadlines } from './headlines.js';
import type { Measurements } from './measurements.js';
import { withTable } from './page.js';
import { TABLES } from './tables.js';

const PAGE = join(REPOSITORY, 'docs/reference/performance.md');
const README = join(REPOSITORY, 'README.md');
const PARTS = ['chart', ...Object.keys(TABLES)];
const IDLE_CHECK_MS = 5000;
const BUSY_SHARE_MAX = 0.15;

function programFile(path: string): string {
  return fileURLToPath(new URL(`../${path}.js`, import.meta.url));
}

/** The exit code is ignored, because these programs also fail when they miss a goal. */
async function runProgram(path: string, ...args: string[]): Promise<string> {
  const child = spawn(process.execPath, [programFile(path), ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  await once(child, 'close');
  return output;
}

function measurementsIn(directory: string): Measurements {
  const load = compileLoad(directory);
  return {
    async benchmark(run, rounds) {
      const figures: Figure[] = [];
      try {
        for await (const figure of run({ load, rounds, part: null })) figures.push(figure);
      } finally {
        await stopTargets();
      }
      return figures;
    },
    program: runProgram,
    mailPackages() {
      execFileSync('apt-get', ['download', ...PACKAGES], { cwd: directory, stdio: 'inherit' });
      return directory;
    },
  };
}

function stamp(): string {
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  const machine = `${cpus().length} cores (${cpus()[0]!.model})`;
  return `*Helios ${version}, Node ${process.versions.node}, Valkey ${REDIS_VERSION}, ${machine}.*`;
}

async function measurePart(name: string, measurements: Measurements): Promise<void> {
  if (name === 'chart') {
    execFileSync(process.execPath, [programFile('bench/main'), '--chart'], { stdio: 'inherit' });
    return;
  }
  const table = await TABLES[name]!(measurements);
  writeFileSync(PAGE, withTable(readFileSync(PAGE, 'utf8'), name, table, stamp()));
}

/** The load average would still count the build, or an earlier run of this tool. */
async function busyShare(): Promise<number> {
  const busyMs = (): number =>
    cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0);
  const before = busyMs();
  await sleep(IDLE_CHECK_MS);
  return (busyMs() - before) / (IDLE_CHECK_MS * cpus().length);
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { only: { type: 'string' } } });
  const names = values.only?.split(',') ?? PARTS;
  const unknown = names.find((name) => !PARTS.includes(name));
  if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${PARTS.join(', ')}`);
  if (!IS_VALKEY) throw new Error('the page compares with Valkey; set HELIOS_REDIS_SERVER');
  const busy = await busyShare();
  if (busy > BUSY_SHARE_MAX)
    throw new Error(`the machine is busy: ${Math.round(100 * busy)}% of its CPU time is in use`);
  const directory = temporaryDirectory();
  try {
    const measurements = measurementsIn(directory);
    // The chart comes first, or it would take the load of an earlier part for a busy machine.
    for (const name of PARTS.filter((part) => names.includes(part))) {
      console.log(`measuring ${name}`);
      // The other parts still run, and this one keeps its earlier figures.
      await measurePart(name, measurements).catch((error) => reportFailure(error, `${name}: `));
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
  const page = readFileSync(PAGE, 'utf8');
  writeFileSync(README, withHeadlines(readFileSync(README, 'utf8'), readChartData(), page));
}

function reportFailure(error: unknown, prefix = ''): void {
  console.error(`performance-page: ${prefix}${(error as Error).message}`);
  process.exitCode = 1;
}

await main().catch(reportFailure);
