// Runs seeds one after another in this process and prints a line of JSON for each. It is started by
// test/sim/main.mjs and by the tests, always as a separate Node process.

import RedisParser from 'redis-parser';
import { AbandonedWritesRun } from './abandoned-writes.js';
import type { BaseRun } from './base-run.js';
import { ChangeFeedsRun } from './change-feeds.js';
import { CommitRingRun } from './commit-ring.js';
import { FaultCoverage } from './fault-coverage.js';
import { FollowerCommitsRun } from './follower-commits.js';
import { FormationRun } from './formation.js';
import { withoutRealIo } from './guard.js';
import { preloadLua } from './host.js';
import { ListOrderRun } from './list-order.js';
import { LostWritesRun } from './lost-writes.js';
import { MailBodiesRun } from './mail-bodies.js';
import { MixedTimeoutsRun } from './mixed-timeouts.js';
import { MovingSlotsRun } from './moving-slots.js';
import type { Outcome } from './outcome.js';
import { PopRulesRun } from './pop-rules.js';
import { PROFILE_NAMES, type ProfileName } from './profiles.js';
import { RebalancingRun } from './rebalancing.js';
import { RecoveryRun } from './recovery.js';
import { ReliablePopsRun } from './reliable-pops.js';
import { RemovalRun } from './removal.js';
import { ScanningScriptsRun } from './scanning-scripts.js';
import { Simulation } from './simulation.js';
import { StoppedScriptsRun } from './stopped-scripts.js';
import { StreamedRestartRun } from './streamed-restart.js';

interface Job {
  readonly seeds: readonly number[];
  /** Seed S runs profiles[S % length]. */
  readonly profiles: readonly ProfileName[];
  readonly durationMs: number;
  /** Print every event of the run as a line. */
  readonly verbose: boolean;
  /** Run each seed twice and compare. */
  readonly twice: boolean;
  /** Stop at the first seed that fails. */
  readonly untilFailure: boolean;
  /** Do not run a failing seed again. */
  readonly once: boolean;
  /** Run the seeds with each profile, until its faults are covered (fault-coverage.ts). */
  readonly cover?: 'each fault' | 'one fault';
}

function profileOf(seed: number, { profiles }: Job): ProfileName {
  return profiles[seed % profiles.length]!;
}

function createRun(profile: ProfileName, seed: number, durationMs: number): BaseRun | Simulation {
  if (profile === 'formation') return new FormationRun(seed, durationMs);
  if (profile === 'abandoned') return new AbandonedWritesRun(seed, profile, durationMs);
  if (profile === 'slots') return new MovingSlotsRun(seed, durationMs);
  if (profile === 'rebalance') return new RebalancingRun(seed, durationMs);
  if (profile === 'recovery') return new RecoveryRun(seed, profile, durationMs);
  if (profile === 'removal') return new RemovalRun(seed, profile, durationMs);
  if (profile === 'restart') return new StreamedRestartRun(seed, profile, durationMs);
  if (profile === 'ring') return new CommitRingRun(seed, profile, durationMs);
  if (profile === 'rollback') return new LostWritesRun(seed, profile, durationMs);
  if (profile === 'announcements') return new FollowerCommitsRun(seed, profile, durationMs);
  if (profile === 'bodies') return new MailBodiesRun(seed, profile, durationMs);
  if (profile === 'scan') return new ScanningScriptsRun(seed, durationMs);
  if (profile === 'stops') return new StoppedScriptsRun(seed, durationMs);
  if (profile === 'feeds') return new ChangeFeedsRun(seed, durationMs);
  if (profile === 'pops') return new ReliablePopsRun(seed, profile, durationMs);
  if (profile === 'pop-rules') return new PopRulesRun(seed, profile, durationMs);
  if (profile === 'order') return new ListOrderRun(seed, profile, durationMs);
  if (profile === 'timeouts') return new MixedTimeoutsRun(seed, profile, durationMs);
  return new Simulation(seed, profile, durationMs);
}

async function runSeed(seed: number, job: Job, coverage?: FaultCoverage): Promise<Outcome> {
  const profile = profileOf(seed, job);
  const simulation = createRun(profile, seed, job.durationMs);
  const lines: string[] = [];
  if (job.verbose) {
    simulation.onLine = (line) => lines.push(line);
    lines.push(JSON.stringify(simulation.options));
  }
  let escaped = '';
  const outcome = await withoutRealIo(
    () => simulation.run(),
    (functionName) => {
      escaped = functionName;
    },
  ).catch((cause: unknown) => {
    throw new Error(`the simulator crashed: --seed ${seed} --profile ${profile}`, { cause });
  });
  for (const line of lines) process.stderr.write(`${line}\n`);
  coverage?.add(job.cover === 'each fault' ? simulation.options.faults : [], outcome);
  if (escaped !== '') return { ...outcome, failure: `used the real ${escaped}` };
  return outcome;
}

/**
 * redis-parser starts a real timer, which only shrinks its buffer pool, when the pool first grows.
 * Growing the pool with a timer that never fires keeps the library off the real clock during runs.
 */
function disableParserTimer(): void {
  const real = { setInterval };
  const ignore = (): void => {};
  const parser = new RedisParser({ returnBuffers: true, returnReply: ignore, returnError: ignore });
  const length = 2 ** 16;
  Object.assign(globalThis, { setInterval: () => 0 });
  parser.execute(Buffer.from(`$${length}\r\n`));
  parser.execute(Buffer.from(`${'x'.repeat(length)}\r\n`));
  Object.assign(globalThis, real);
}

/** Runs the seed again if the job asks for that, and prints the outcome. */
async function report(outcome: Outcome, job: Job): Promise<void> {
  const { seed } = outcome;
  let same = true;
  if (job.twice || (outcome.failure !== '' && !job.once)) {
    const again = await runSeed(seed, { ...job, verbose: false });
    same = again.trace === outcome.trace && again.failure === outcome.failure;
  }
  const counts = Object.fromEntries(outcome.counts);
  process.stdout.write(
    `${JSON.stringify({ ...outcome, profile: profileOf(seed, job), counts, same })}\n`,
  );
}

/** Resolves with false at the first seed that fails. */
async function cover(profile: ProfileName, whole: Job): Promise<boolean> {
  const job = { ...whole, profiles: [profile], once: true };
  const coverage = new FaultCoverage(profile);
  // A seed draws the same network and disks in every profile, so each profile gets its own seeds.
  const seeds = job.seeds.map((seed) => seed + PROFILE_NAMES.indexOf(profile) * job.seeds.length);
  for (const seed of seeds) {
    const outcome = await runSeed(seed, job, coverage);
    const { gaps } = coverage;
    const missing =
      seed === seeds.at(-1) && gaps.length > 0 ? `never happened: ${gaps.join(', ')}` : '';
    await report({ ...outcome, failure: outcome.failure || missing }, job);
    if (outcome.failure !== '') return false;
    if (gaps.length === 0) return true;
  }
  return false;
}

async function main(job: Job): Promise<void> {
  preloadLua();
  disableParserTimer();
  if (job.cover) {
    for (const profile of job.profiles) {
      if (!(await cover(profile, job)) && job.untilFailure) return;
    }
    return;
  }
  for (const seed of job.seeds) {
    const outcome = await runSeed(seed, job);
    await report(outcome, job);
    if (outcome.failure !== '' && job.untilFailure) return;
  }
}

await main(JSON.parse(process.argv[2]!) as Job);
