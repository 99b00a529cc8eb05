// `npm run bench -- --only growth`: does ten times the work take more than ten times as long?
// Each row of growth-rows.ts is done at one and at ten times its size, on Helios and redis-server.
// The cost is the server's CPU time, which other processes barely affect.
// `--only growth/NAME` measures one row.

import { ask } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import type { Bench, Figure, Goal } from './figure.js';
import { atMost } from './figure.js';
import { GROWTH_ROWS, type GrowthRow, type StepContext } from './growth-rows.js';
import { LatencyProbe } from './latency-probe.js';
import type { Load } from './load-client.js';
import { cpuSeconds, heliosForGrowth, redis, type Target } from './targets.js';

const SCALE_FACTOR = 10;
/** How much faster than the work the cost may grow. */
const GROWTH_MAX = 1.3;
/** CPU time has a resolution of 10 ms, so growth below this cost is not measurable. */
const SECONDS_MIN = 0.1;
/** Additional latency allowed during a snapshot, in ms. */
const EXTRA_LATENCY_MS_MAX = 50;
const QUIET_MS = 2000;

interface Cost {
  readonly seconds: number;
  /** Maximum latency of another client, in ms. */
  readonly wait: number;
  /** That client's maximum latency on an idle server. */
  readonly quiet: number;
}

export async function* growth({ load, part }: Bench): AsyncGenerator<Figure> {
  const names = part === null ? Object.keys(GROWTH_ROWS) : [part];
  for (const name of names) {
    const row = GROWTH_ROWS[name];
    if (row === undefined) {
      throw new Error(`--only growth/NAME must name one of ${Object.keys(GROWTH_ROWS).join(', ')}`);
    }
    const ours = await measure(row, await heliosForGrowth(), load);
    const base = row.onlyHelios === true ? null : await measure(row, await redis(), load);
    for (const [i, step] of row.steps.entries()) {
      const [small, large] = ours.map((costs) => costs[i]!) as [Cost, Cost];
      const theirs = base?.map((costs) => costs[i]!) as [Cost, Cost] | undefined;
      const what = `${name}, ${(SCALE_FACTOR * row.size).toLocaleString('en')}: ${step.what}`;
      yield { what, unit: 's', ours: large.seconds, base: theirs?.[1].seconds ?? 0 };
      yield {
        what: '  growth of the cost per unit of work',
        unit: 'x',
        ours: growthOf(small, large),
        base: theirs === undefined ? 0 : growthOf(...theirs),
        goal: goalOf(step.reason),
      };
      yield {
        what: `  max latency of another client (${Math.round(small.wait)} ms at 1/10 size)`,
        unit: 'ms',
        ours: large.wait,
        base: theirs?.[1].wait ?? 0,
        goal: step.isSnapshot ? latencyGoal(large.quiet) : undefined,
      };
    }
  }
}

function goalOf(reason: string | undefined): Goal {
  if (reason === undefined) return { text: `<= ${GROWTH_MAX}`, met: (ours) => ours <= GROWTH_MAX };
  return { ...atMost(GROWTH_MAX), text: reason, met: () => true };
}

function latencyGoal(quiet: number): Goal {
  const limit = Math.round(quiet + EXTRA_LATENCY_MS_MAX);
  return { text: `<= ${limit}`, met: (ours) => ours <= limit };
}

function growthOf(small: Cost, large: Cost): number {
  if (large.seconds < SECONDS_MIN) return 0;
  return large.seconds / Math.max(small.seconds, SECONDS_MIN / SCALE_FACTOR) / SCALE_FACTOR;
}

/** The costs of all steps, first at the size of the row and then at ten times that. */
async function measure(row: GrowthRow, target: Target, load: Load): Promise<Cost[][]> {
  const other = new LatencyProbe(target.port);
  const costs: Cost[][] = [];
  try {
    // V8 compiles the hot functions during the first round.
    for (const size of [row.size, row.size, SCALE_FACTOR * row.size]) {
      await ask(target.port, 'FLUSHALL');
      const context: StepContext = { load, size, target, port: target.port };
      costs.push(await measureSteps(row, context, other));
    }
  } finally {
    await other.stop();
    await target.stop();
  }
  return costs.slice(1);
}

async function measureSteps(
  row: GrowthRow,
  context: StepContext,
  other: LatencyProbe,
): Promise<Cost[]> {
  const costs: Cost[] = [];
  for (const step of row.steps) {
    await other.longestWait();
    if (step.isSnapshot) await sleep(QUIET_MS);
    const quiet = await other.longestWait();
    const before = cpuSeconds(context.target);
    await step.run(context);
    const wait = await other.longestWait();
    costs.push({ seconds: cpuSeconds(context.target) - before, wait, quiet });
  }
  return costs;
}
