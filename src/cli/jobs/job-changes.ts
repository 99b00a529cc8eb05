// Subcommands that change jobs in a queue, or delete it.

import { actionText } from '../../base/reports/audit-text.js';
import { pluralize } from '../../base/text/quantities.js';
import { JsonText } from '../../client/jobs/json-text.js';
import { moveJobs } from '../../client/jobs/move.js';
import type { JobQueue } from '../../client/jobs/queue.js';
import { ONLY_IN } from '../../client/jobs/queue-admin.js';
import type { JobState } from '../../client/jobs/queue-view.js';
import { systemClock } from '../../platform/time/clock.js';
import { CliError } from '../frame/errors.js';
import type { Answer, CliCall, Flags, Subcommand, SubcommandOption } from '../frame/subcommand.js';
import { wordListParser } from '../frame/values.js';
import { JOB_STATES, openJobQueue, requireQueue } from './jobs.js';

type JobAction = (
  ids: readonly string[],
  states?: readonly JobState[],
) => Promise<readonly boolean[]>;

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

const STATE_OPTION: SubcommandOption = {
  flags: '--state <state>',
  help: `all jobs in this state: ${JOB_STATES.join(', ')}`,
  read: wordListParser(JOB_STATES),
};

export const JOB_CHANGE_SUBCOMMANDS: readonly Subcommand[] = [
  bulkSubcommand('run', 'runNow', 'to run now', 'run delayed, held and dead jobs now'),
  bulkSubcommand('hold', 'hold', 'on hold', 'put ready and delayed jobs on hold'),
  bulkSubcommand(
    'release',
    'release',
    'released',
    'release held jobs; delayed ones keep their due time',
  ),
  bulkSubcommand('delete', 'remove', 'deleted', 'delete jobs, including leased jobs'),
  {
    name: 'jobs move',
    args: '<queue> <to> [id...]',
    options: [STATE_OPTION],
    help: 'move jobs to another queue to start over, unless their ids are taken',
    audit: ([queue, to, ...ids], given) => actionText(`move jobs ${queue}`, { to, ...given }, ids),
    run: async (call) => {
      const [name, to = '', ...ids] = call.args;
      if (name === to) throw new CliError('the target queue must differ from the source');
      const from = await requireQueue(call);
      const other = await openJobQueue(call, to);
      return stoppingBetweenBatches(
        (some, states) => moveJobs(from, other, some, states),
        (move) => changeJobs(from, ids, call.given, 'moved', move),
      );
    },
  },
  {
    name: 'jobs drop',
    args: '<queue>',
    help: 'delete a queue with its jobs and settings',
    run: dropQueue,
  },
  {
    name: 'jobs add',
    args: '<queue> <payload>',
    run: addJob,
    help: 'add a job; the payload is JSON',
  },
  {
    name: 'jobs test',
    run: runTestJob,
    help: 'enqueue, lease and acknowledge a test job',
  },
];

function bulkSubcommand(
  word: string,
  action: 'runNow' | 'hold' | 'release' | 'remove',
  done: string,
  help: string,
): Subcommand {
  return {
    name: `jobs ${word}`,
    args: '<queue> [id...]',
    help,
    options: [STATE_OPTION],
    audit: ([queue, ...ids], given) => actionText(`${word} jobs ${queue}`, given, ids),
    run: async (call) => {
      const ids = call.args.slice(1);
      const queue = await requireQueue(call);
      return changeJobs(queue, ids, call.given, done, (some, states) =>
        queue.admin[ONLY_IN](states)[action](some),
      );
    },
  };
}

/** A move that exits within a batch leaves its jobs on hold, so only a second signal does that. */
async function stoppingBetweenBatches(
  move: JobAction,
  run: (move: JobAction) => Promise<Answer>,
): Promise<Answer> {
  let isStopping = false;
  const stop = (): void => {
    isStopping = true;
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, stop);
  try {
    return await run(async (some, states) => {
      if (isStopping) throw new CliError('the move was interrupted; repeat it to move the rest');
      return move(some, states);
    });
  } finally {
    stop();
  }
}

/** Applies a change by ids or by --state. Throws if a listed job was not changed. */
async function changeJobs(
  { admin }: JobQueue,
  ids: readonly string[],
  given: Flags,
  done: string,
  run: JobAction,
): Promise<Answer> {
  const places = given.state as readonly JobState[] | undefined;
  if (ids.length > 0 === (places !== undefined)) throw new CliError('expected ids, or --state');
  let count = 0;
  const skipped = new Set<string>();
  const change: JobAction = async (some) => {
    const results = await run(some, places);
    for (const [at, id] of some.entries()) {
      if (results[at] === true) count += 1;
      else skipped.add(id);
    }
    return results;
  };
  for (const place of places ?? []) await admin.eachIn(place, change);
  if (ids.length > 0) await change(ids);
  const text = `${pluralize(count, 'job')} ${done}`;
  if (skipped.size === 0) return { lines: [`${text}.`], data: { changed: count } };
  const taken = done === 'moved' ? ', or its id is taken in the target' : '';
  const why = `not found, or in another state${taken}`;
  if (ids.length > 0) throw new CliError(`${why}: ${[...skipped].join(', ')}\n${text}`);
  const lines = [`${text}.`, `${pluralize(skipped.size, 'job')} skipped: ${why}.`];
  return { lines, data: { changed: count, skipped: skipped.size } };
}

async function dropQueue(call: CliCall): Promise<Answer> {
  await (await requireQueue(call)).delete();
  return { lines: [`${call.args[0]} was deleted.`], data: 'OK' };
}

async function addJob(call: CliCall): Promise<Answer> {
  const [name = '', payload = ''] = call.args;
  const queue = await openJobQueue(call, name);
  const id = await queue.enqueue({ payload: new JsonText(payload) });
  return { lines: [`Job ${id} was added.`], data: { id } };
}

/** The temporary queue of `jobs test`. */
const TEST_QUEUE = 'cli-test';

async function runTestJob(call: CliCall): Promise<Answer> {
  const queue = await openJobQueue(call, TEST_QUEUE);
  const started = systemClock.monotonic();
  await queue.enqueue({ payload: { sent: new Date().toISOString() } });
  const jobs = await queue.lease({ max: 1, leaseMs: 30_000 });
  for (const job of jobs) await queue.ack(job);
  const ms = Math.round(systemClock.monotonic() - started);
  // If a concurrent test has a job in the queue, that test deletes the queue.
  await queue.delete({ onlyEmpty: true });
  const text = `The test job was stored, given to a worker and acknowledged in ${ms} ms.`;
  return { lines: [text], data: { ms } };
}
