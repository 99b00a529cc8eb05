// Subcommands for job queues (src/client/jobs).

import { actionText } from '../../base/reports/audit-text.js';
import { countText, formatDuration, pluralize } from '../../base/text/quantities.js';
import { JsonText } from '../../client/jobs/json-text.js';
import { JobQueue } from '../../client/jobs/queue.js';
import { displayName, statsOrProblem } from '../../client/jobs/queue-names.js';
import type { JobInfo, JobState } from '../../client/jobs/queue-view.js';
import { CliError } from '../frame/errors.js';
import type { Answer, CliCall, Flags, Subcommand, SubcommandOption } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { wholeNumber, wordListParser } from '../frame/values.js';

const PREFIX: SubcommandOption = {
  flags: '--prefix <text>',
  help: 'key prefix of the queues (default: helios:jobs:)',
};
export const JOB_STATES: readonly JobState[] = ['ready', 'delayed', 'held', 'leased', 'dead'];
const DEFAULT_LIMIT = 50;
const NAMES_SHOWN_MAX = 10;

export const JOB_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'jobs list',
    help: 'list all queues, largest dead-letter queue first',
    run: listQueues,
  },
  {
    name: 'jobs stats',
    args: '<queue>',
    help: 'print the job counts and workers of a queue',
    run: showStats,
  },
  {
    name: 'jobs show',
    args: '<queue> [id]',
    help: 'show a job, or the first jobs of a queue',
    options: [
      {
        flags: '--state <state>',
        help: `one of ${JOB_STATES.join(', ')}`,
        read: wordListParser(JOB_STATES),
      },
      {
        flags: '--limit <n>',
        help: `maximum number of jobs (default: ${DEFAULT_LIMIT})`,
        read: wholeNumber,
      },
    ],
    run: showJobs,
  },
  {
    name: 'jobs dead',
    args: '<queue>',
    help: 'list the dead-letter queue',
    options: [{ flags: '--limit <n>', help: 'maximum number of jobs', read: wholeNumber }],
    run: (call) => showJobs({ ...call, given: { ...call.given, state: ['dead'] } }),
  },
  {
    name: 'jobs replay',
    args: '<queue> [id...]',
    help: 'retry jobs in the dead-letter queue (default: all)',
    audit: ([queue, ...ids], given) => actionText(`replay jobs ${queue}`, given, ids),
    run: replayDeadJobs,
  },
  {
    name: 'jobs purge',
    args: '<queue> [id...]',
    help: 'delete jobs from the dead-letter queue (default: all)',
    audit: ([queue, ...ids], given) => actionText(`purge jobs ${queue}`, given, ids),
    run: purgeDeadJobs,
  },
  {
    name: 'jobs pause',
    args: '<queue>',
    help: 'stop handing out jobs to workers',
    run: pauseOrResumeHandler('pause'),
  },
  {
    name: 'jobs resume',
    args: '<queue>',
    help: 'resume a paused queue',
    run: pauseOrResumeHandler('resume'),
  },
];

/** Every `jobs` subcommand has this option. */
export function withPrefixOption(subcommand: Subcommand): Subcommand {
  return { ...subcommand, options: [PREFIX, ...(subcommand.options ?? [])] };
}

export function jobKeyPrefix({ prefix = 'helios:jobs:' }: Flags): string {
  return String(prefix);
}

export async function openJobQueue({ session, given }: CliCall, name: string): Promise<JobQueue> {
  return new JobQueue(await session.store(), name, { prefix: jobKeyPrefix(given) });
}

async function queueNames({ session, given }: CliCall): Promise<string[]> {
  const store = await session.store();
  const members = await store.command('smembers', `${jobKeyPrefix(given)}queues`);
  return [...(members as Iterable<string>)].sort();
}

/** Opens the queue of the first argument. Throws for an unknown name, which is probably a typo. */
export async function requireQueue(call: CliCall): Promise<JobQueue> {
  const [name = ''] = call.args;
  const known = await queueNames(call);
  if (known.includes(name)) return openJobQueue(call, name);
  const more =
    known.length > NAMES_SHOWN_MAX ? ` and ${countText(known.length - NAMES_SHOWN_MAX)} more` : '';
  const named = known.slice(0, NAMES_SHOWN_MAX).map(displayName).join(', ') + more;
  const there = known.length === 0 ? 'there are none' : `there are ${named}`;
  throw new CliError(`there is no queue ${name}; ${there}`);
}

async function listQueues(call: CliCall): Promise<Answer> {
  const found = await Promise.all(
    (await queueNames(call)).map(async (queue) => {
      const read = async () => (await openJobQueue(call, queue)).admin.stats();
      return { queue: displayName(queue), ...(await statsOrProblem(read)) };
    }),
  );
  found.sort((a, b) => b.dead - a.dead || b.ready - a.ready);
  if (found.length === 0) return { lines: ['There are no queues.'], data: [] };
  const rows = found.map((each) => {
    const { queue, ready, delayed, held, leased, dead, paused, problem, totals } = each;
    const counts = [ready, delayed, held, leased, dead, totals.acked].map(countText);
    return [queue, ...counts, problem ?? (paused ? 'paused' : '')];
  });
  const heading = ['QUEUE', ' READY', ' DELAYED', ' HELD', ' LEASED', ' DEAD', ' DONE', ''];
  return { lines: table(heading, rows), data: found };
}

async function showStats(call: CliCall): Promise<Answer> {
  const { admin } = await requireQueue(call);
  const { totals, ...now } = await admin.stats();
  const [oldest, workers] = await Promise.all([admin.oldest(), admin.workers()]);
  const limits = { queue: await admin.limits('queue'), groups: await admin.limits('groups') };
  const rows = Object.entries({ ...now, ...prefixed('total ', totals) }).map(([key, value]) => [
    key,
    typeof value === 'number' ? countText(value) : value ? 'yes' : 'no',
  ]);
  const age =
    oldest === null
      ? []
      : [`The oldest job has been waiting for ${formatDuration(Date.now() - oldest)}.`];
  const names = workers.map(
    ({ name: who, jobs }) => `${who} has ${pluralize(jobs.length, 'job')}.`,
  );
  return {
    lines: [...table(['', ' '], rows).slice(1), ...age, ...names],
    data: { ...now, totals, limits, oldest_at: oldest, workers },
  };
}

function prefixed(start: string, values: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [start + key, value]));
}

async function showJobs(call: CliCall): Promise<Answer> {
  const [name, id] = call.args;
  const { admin } = await requireQueue(call);
  if (id !== undefined) {
    const job = await admin.get(id);
    if (job === null) throw new CliError(`${name} has no job ${id}; it may be done`);
    const { payload: _, payloadText, ...more } = job;
    const lines = JSON.stringify(more, null, 2).replace(/\n}$/, ',').split('\n');
    return { lines: [...lines, `  "payload": ${payloadText}`, '}'], data: withRawPayload(job) };
  }
  const places = (call.given.state as readonly JobState[] | undefined) ?? JOB_STATES;
  const limit = Number(call.given.limit ?? DEFAULT_LIMIT);
  const jobs: JobInfo[] = [];
  for (const place of places) {
    const left = Math.min(limit - jobs.length, 1_000);
    if (left > 0) jobs.push(...(await admin.list(place, { limit: left, newestFirst: true })));
  }
  return {
    lines: jobs.length === 0 ? ['No jobs.'] : jobTable(jobs),
    data: jobs.map(withRawPayload),
  };
}

/** Keeps the payload's original JSON in --json output. */
function withRawPayload({ payloadText, ...job }: JobInfo): object {
  return { ...job, payload: new JsonText(payloadText) };
}

function jobTable(jobs: readonly JobInfo[]): string[] {
  const now = Date.now();
  const rows = jobs.map(({ id, place, tries, enqueuedAt, reason }) => [
    id,
    place,
    String(tries),
    formatDuration(now - enqueuedAt),
    reason.slice(0, 60),
  ]);
  return table(['JOB', 'STATE', ' TRIES', ' AGE', 'LAST ERROR'], rows);
}

async function replayDeadJobs(call: CliCall): Promise<Answer> {
  const ids = call.args.slice(1);
  const { admin } = await requireQueue(call);
  const count =
    ids.length === 0 ? await admin.retryDead() : requireAllChanged(await admin.retry(ids), ids);
  return {
    lines: [`${pluralize(count, 'job')} ${count === 1 ? 'runs' : 'run'} again.`],
    data: { replayed: count },
  };
}

async function purgeDeadJobs(call: CliCall): Promise<Answer> {
  const ids = call.args.slice(1);
  const { admin } = await requireQueue(call);
  const count =
    ids.length === 0 ? await admin.purgeDead() : requireAllChanged(await admin.purge(ids), ids);
  return { lines: [`${pluralize(count, 'dead job')} deleted.`], data: { purged: count } };
}

/** Returns the number of jobs, or throws if any of them was not changed. */
function requireAllChanged(done: readonly boolean[], ids: readonly string[]): number {
  const missing = ids.filter((_, at) => done[at] !== true);
  if (missing.length === 0) return ids.length;
  throw new CliError(
    `not in the dead-letter queue: ${missing.join(', ')}; any other jobs were processed`,
  );
}

function pauseOrResumeHandler(what: 'pause' | 'resume'): Subcommand['run'] {
  return async (call) => {
    const { admin } = await requireQueue(call);
    await admin[what]();
    return { lines: ['OK'], data: 'OK' };
  };
}
