// `npm run bench -- --only test-cluster`: what startHelios() costs a test runner, from loading the
// library to a ready node.

import { execFileSync } from 'node:child_process';
import { REPOSITORY } from '../../harness/repository.js';
import { atMost, type Bench, type Figure, median } from './figure.js';

interface StartCost {
  readonly ms: number;
  readonly megabytes: number;
}

/** Memory is the resident size of all new processes, plus the growth of the runner. */
const RUNNER = `
  const { execFileSync } = require('node:child_process');
  const before = process.memoryUsage.rss();
  const startedAt = performance.now();
  require('helios-atlas/testing').startHelios().then((helios) => {
    const ms = performance.now() - startedAt;
    let bytes = process.memoryUsage.rss() - before;
    for (const line of String(execFileSync('ps', ['-Aww', '-o', 'rss=,args='])).split('\\n')) {
      if (line.includes(helios.directory)) bytes += Number.parseInt(line) * 1024;
    }
    console.log(JSON.stringify({ ms, megabytes: bytes / 2 ** 20 }));
    return helios.stop();
  });`;

export async function* testCluster({ rounds }: Bench): AsyncGenerator<Figure> {
  const costs = Array.from(
    { length: rounds },
    (): StartCost =>
      JSON.parse(String(execFileSync(process.execPath, ['-e', RUNNER], { cwd: REPOSITORY }))),
  );
  const medianOf = (key: keyof StartCost): number => median(costs.map((cost) => cost[key]));
  const goal = atMost(1);
  yield { what: 'time until ready', unit: 'ms', ours: medianOf('ms'), base: 1_000, goal };
  yield { what: 'resident memory', unit: 'MB', ours: medianOf('megabytes'), base: 100, goal };
}
