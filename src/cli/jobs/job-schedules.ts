// Subcommands for job schedules and job results.

import { NoResultError } from '../../client/jobs/results.js';
import { nextRunAt, serverSidePlan } from '../../client/jobs/schedule.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { CliError } from '../frame/errors.js';
import type { Answer, CliCall, Subcommand } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { parseDurationMs, wholeNumber } from '../frame/values.js';
import { openJobQueue, requireQueue } from './jobs.js';

export const JOB_SCHEDULE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'jobs schedules',
    args: '<queue>',
    help: 'list cron and interval jobs with their next run',
    run: listSchedules,
  },
  {
    name: 'jobs schedule',
    args: '<queue> <name> <payload>',
    audit: ([queue, name]) => `set schedule ${queue} ${name}`,
    run: addSchedule,
    help: 'schedule a cron or interval job; the payload is JSON',
    options: [
      { flags: '--cron <times>', help: 'minute hour day month weekday, such as "0 3 * * *"' },
      {
        flags: '--time-zone <name>',
        help: 'time zone of --cron, such as Europe/Berlin (default: UTC)',
      },
      {
        flags: '--every <time>',
        help: 'interval instead of --cron, such as 10m',
        read: parseDurationMs,
      },
      { flags: '--skip-overlap', help: 'skip a run while the previous job is unfinished' },
      {
        flags: '--attempts <n>',
        help: 'maximum attempts per job (default: 20)',
        read: wholeNumber,
      },
    ],
  },
  {
    name: 'jobs unschedule',
    args: '<queue> <name>',
    help: 'delete a schedule',
    audit: ([queue, name]) => `delete schedule ${queue} ${name}`,
    run: deleteSchedule,
  },
  {
    name: 'jobs result',
    args: '<queue> <id>',
    run: showResult,
    help: 'print the stored result of a job, or its progress',
    options: [
      {
        flags: '--wait <time>',
        help: 'how long to wait for the result, such as 30s',
        read: parseDurationMs,
      },
    ],
  },
];

async function listSchedules(call: CliCall): Promise<Answer> {
  const queue = await requireQueue(call);
  const all = await queue.slots.all();
  const now = await queue.admin.now();
  const found = all.map((each) => ({ ...each, next: nextRunAt(each, now) }));
  if (found.length === 0) return { lines: [`${queue.name} has no schedules.`], data: [] };
  const timeText = (ms: number | null): string => (ms === null ? 'never' : isoTime(ms));
  const rows = found.map(({ name: schedule, plan, last, lastRun, next }) => {
    const { cron, timeZone = 'UTC', everyMs, job } = plan;
    const times = cron === undefined ? `every ${everyMs} ms` : `${cron} ${timeZone}`;
    return [schedule, times, timeText(lastRun ?? last), timeText(next), job ? 'nodes' : 'programs'];
  });
  return { lines: table(['NAME', 'TIMES', 'LAST', 'NEXT', 'ADDED BY'], rows), data: found };
}

async function addSchedule(call: CliCall): Promise<Answer> {
  const [queue = '', name = '', payloadText = ''] = call.args;
  const { cron, timeZone, every, attempts = 20 } = call.given as Readonly<Record<string, string>>;
  const usual = { headers: {}, priority: 5, group: '', keepResult: false };
  const job = { payloadText, ...usual, attempts: Number(attempts) };
  const everyMs = every === undefined ? undefined : Number(every);
  const overlap = call.given.skipOverlap === true ? 'skip' : undefined;
  const plan = serverSidePlan(name, { cron, timeZone, everyMs, overlap }, job);
  const { slots, admin } = await openJobQueue(call, queue);
  await slots.keep(name, plan);
  const next = nextRunAt({ name, plan, last: null }, await admin.now());
  const when = next === null ? 'never' : isoTime(next);
  return {
    lines: [`The next job is due ${when}. Nodes that serve the HTTP API enqueue it.`],
    data: { next },
  };
}

async function deleteSchedule(call: CliCall): Promise<Answer> {
  const [queue, name = ''] = call.args;
  const { slots } = await requireQueue(call);
  if (await slots.forget(name)) return { lines: [`Schedule ${name} was deleted.`], data: 'OK' };
  throw new CliError(`${queue} has no schedule named ${name}`);
}

async function showResult(call: CliCall): Promise<Answer> {
  const [, id = ''] = call.args;
  const waitMs = Number(call.given.wait ?? 0);
  const queue = await requireQueue(call);
  let progress: unknown;
  const onProgress = (value: unknown): void => void (progress = value);
  try {
    const found = (await queue.result(id, { waitMs, onProgress })) ?? null;
    return { lines: [JSON.stringify(found)], data: { done: true, result: found } };
  } catch (error) {
    if (!(error instanceof NoResultError)) throw error;
    if (error.code !== 'E_JOB_LATE') throw new CliError(error.message);
    const how = progress === undefined ? '' : ` Its progress is ${JSON.stringify(progress)}.`;
    return {
      lines: [`The job has not finished.${how}`],
      data: { done: false, progress },
      status: 1,
    };
  } finally {
    queue.close();
  }
}
