// Runs seeds, scenarios and the hunt for a mutant in this process. main.mjs bundles and starts it.

import { IS_SAMPLING } from '../../harness/scale.js';
import type { MailMutant } from './mutants.js';
import { dayScenario } from './ordinary/day-run.js';
import { randomDay } from './ordinary/random-day.js';
import { ProbeCounter } from './probes.js';
import { type RunResult, runSeed } from './random-run.js';
import { COMPLAINT_SCENARIOS } from './scenarios/complaints.js';
import { DELIVERY_SCENARIOS } from './scenarios/delivery.js';
import { FATE_SCENARIOS } from './scenarios/fate.js';
import { NEIGHBOUR_SCENARIOS } from './scenarios/neighbours.js';
import { OPERATOR_SCENARIOS } from './scenarios/operator.js';
import { ORDINARY_DAY_SCENARIOS } from './scenarios/ordinary-days.js';
import { OUTAGE_SCENARIOS } from './scenarios/outage.js';
import { PACE_SCENARIOS } from './scenarios/pace.js';
import { POOL_SCENARIOS } from './scenarios/pools.js';
import { QUEUE_SCENARIOS } from './scenarios/queue.js';
import { REFUSAL_SCENARIOS } from './scenarios/refusals.js';
import { RESOLVER_SCENARIOS } from './scenarios/resolvers.js';
import { RETURN_SCENARIOS } from './scenarios/returns.js';
import type { Scenario } from './scenarios/scenario.js';
import { SICK_NODE_SCENARIOS } from './scenarios/sick-node.js';
import { SLOW_LINK_SCENARIOS } from './scenarios/slow-link.js';
import { STALLED_MAIL_SCENARIOS } from './scenarios/stalled-mail.js';
import { STORE_CALL_SCENARIOS } from './scenarios/store-calls.js';
import { SUPPRESSION_SCENARIOS } from './scenarios/suppression.js';
import { VARIANTS } from './scenarios/variants.js';
import { WAITING_SCENARIOS } from './scenarios/waiting.js';
import { WARM_UP_SCENARIOS } from './scenarios/warm-up.js';
import { WAY_OUT_SCENARIOS } from './scenarios/way-out.js';
import { failureOf, MailWorld } from './world.js';

export interface SeedsJob {
  readonly from: number;
  readonly count: number;
  readonly showsTrace: boolean;
  /** Runs each seed twice, and compares the runs. */
  readonly twice: boolean;
  /** The seeds choose ordinary days instead of faults. */
  readonly isOrdinary: boolean;
}

const SCENARIOS = [
  ...DELIVERY_SCENARIOS,
  ...QUEUE_SCENARIOS,
  ...SICK_NODE_SCENARIOS,
  ...POOL_SCENARIOS,
  ...WARM_UP_SCENARIOS,
  ...WAITING_SCENARIOS,
  ...WAY_OUT_SCENARIOS,
  ...REFUSAL_SCENARIOS,
  ...PACE_SCENARIOS,
  ...RESOLVER_SCENARIOS,
  ...SUPPRESSION_SCENARIOS,
  ...OPERATOR_SCENARIOS,
  ...OUTAGE_SCENARIOS,
  ...STALLED_MAIL_SCENARIOS,
  ...FATE_SCENARIOS,
  ...RETURN_SCENARIOS,
  ...COMPLAINT_SCENARIOS,
  ...NEIGHBOUR_SCENARIOS,
  ...STORE_CALL_SCENARIOS,
  ...SLOW_LINK_SCENARIOS,
  ...ORDINARY_DAY_SCENARIOS,
];
const PROGRESS_SEEDS = 25;
const TRACE_LINES_SHOWN = 15;

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

function runRandom({ isOrdinary }: SeedsJob, seed: number): Promise<RunResult> {
  return isOrdinary
    ? runScenario(dayScenario(`day ${seed}`, randomDay(seed)), seed)
    : runSeed(seed);
}

/** Resolves with the number of failed seeds. */
export async function runSeeds(job: SeedsJob): Promise<number> {
  const totals = new Map<string, number>();
  const probes = new ProbeCounter();
  const costs: number[] = [];
  let failures = 0;
  for (let seed = job.from; seed < job.from + job.count; seed += 1) {
    const before = cpuSeconds();
    const { world, ...result } = await runRandom(job, seed);
    costs.push(cpuSeconds() - before);
    probes.readLogs(world);
    const again = job.twice ? (await runRandom(job, seed)).world : world;
    const isSame = again.loop.fingerprint === world.loop.fingerprint;
    const failure = isSame ? result.failure : 'the second run differs from the first';
    if (job.showsTrace) console.log(world.loop.trace.join('\n'));
    if (failure !== '') console.log(`seed ${seed}: ${failure.replaceAll('\n', '\n    ')}`);
    if (failure !== '') failures += 1;
    for (const [what, count] of world.ledger.counts)
      totals.set(what, (totals.get(what) ?? 0) + count);
    if (costs.length % PROGRESS_SEEDS === 0)
      console.log(`${costs.length} seeds, ${failures} failed`);
  }
  const counts = [...totals].sort().map(([what, count]) => `${what} ${count}`);
  const mean = costs.reduce((sum, cost) => sum + cost) / costs.length;
  console.log(`occurred: ${counts.join(', ')}`);
  console.log(probes.summary());
  console.log(
    `CPU time per seed: mean ${mean.toFixed(2)} s, max ${Math.max(...costs).toFixed(2)} s`,
  );
  console.log(`${job.count} seeds, ${failures} failed`);
  return failures;
}

async function runScenario({ options, story }: Scenario, seed = 1): Promise<RunResult> {
  const world = new MailWorld(seed, options);
  const run = world.run(async () => {
    await story(world);
    if (world.checkedAt === Infinity) await world.check();
  });
  return { world, failure: await failureOf(run) };
}

function scenariosWith(text: string): Scenario[] {
  const unknown = VARIANTS.filter((variant) => !SCENARIOS.some(({ name }) => name === variant));
  if (unknown.length > 0)
    throw new Error(`variants.ts has unknown scenarios: ${unknown.join('; ')}`);
  const skipped = IS_SAMPLING ? VARIANTS : [];
  return SCENARIOS.filter(({ name }) => name.includes(text) && !skipped.includes(name));
}

/** Resolves with the number of failures. A scenario that is alone in matching prints its trace. */
export async function runScenarios(text: string): Promise<number> {
  const chosen = scenariosWith(text);
  const probes = new ProbeCounter();
  let failures = 0;
  for (const scenario of chosen) {
    const before = cpuSeconds();
    const { world, failure } = await runScenario(scenario);
    probes.readLogs(world);
    if (chosen.length === 1) console.log(world.loop.trace.join('\n'));
    const cost = `${(cpuSeconds() - before).toFixed(1)} s`;
    console.log(`${failure === '' ? 'ok' : 'FAILED'}: ${scenario.name} (${cost})`);
    if (failure === '') continue;
    console.log([...world.loop.trace.slice(-TRACE_LINES_SHOWN), failure].join('\n'));
    failures += 1;
  }
  console.log(probes.summary());
  console.log(`${chosen.length} scenarios, ${failures} failed`);
  return chosen.length === 0 ? 1 : failures;
}

/** The mutant is in this bundle. Describes the first run that fails; null if none does. */
export async function hunt({ scenario: text }: MailMutant, job: SeedsJob): Promise<string | null> {
  const firstLine = (failure: string): string => failure.split('\n')[0]!.slice(0, 90);
  for (const scenario of text === undefined ? [] : scenariosWith(text)) {
    const { failure } = await runScenario(scenario);
    if (failure !== '') return `scenario "${text}": ${firstLine(failure)}`;
  }
  for (let seed = job.from; seed < job.from + job.count; seed += 1) {
    const { failure } = await runRandom(job, seed);
    if (failure !== '') return `seed ${seed}: ${firstLine(failure)}`;
  }
  return null;
}
