// Queue administration routes: statistics, listings, rate limits and bulk job operations.

import { z } from 'zod';
import { actionText } from '../../base/reports/audit-text.js';
import type { JobQueue, QueueStats } from '../../client/jobs/jobs.js';
import { moveJobs } from '../../client/jobs/move.js';
import { ONLY_IN } from '../../client/jobs/queue-admin.js';
import type { JobState } from '../../client/jobs/queue-view.js';
import { HttpError } from '../../platform/http/http.js';
import { jsonText } from '../../service/response.js';
import type { ApiJobBrief, IdPage, Queue, QueueList, Worker } from '../api-types.js';
import { cursorSchema, IDS_BODY_MAX, IDS_PER_REQUEST_MAX, idListSchema } from '../counted-ids.js';
import { listedJobText, listJobs } from '../job-listing.js';
import { type Call, type Route, route } from '../route.js';

const queueSchema = z.string();
const jobIdsSchema = z.array(z.string()).min(1).max(1000).optional().describe('All by default');
const pagingFields = {
  offset: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(1000).default(100),
};

const jobStateSchema = z.enum(['ready', 'delayed', 'held', 'leased', 'dead']);
const booleanParam = z.enum(['true', 'false']).default('false');
const LISTED_QUEUES_MAX = 1000;
const IDS_PER_READ = 1000;

const readSpec = { method: 'GET', permission: 'hget' } as const;
const writeSpec = { method: 'POST', permission: 'evalsha' } as const;

type QueueCall = Call<{ readonly queue: string }>;

function readableQueue({ caller, input, services }: QueueCall): JobQueue {
  return services.queues.of(caller!, input.queue, 'read');
}

function writableQueue({ caller, input, services }: QueueCall): JobQueue {
  return services.queues.of(caller!, input.queue, 'write');
}

/** `ready`, `inflight` and `dlq` are RivetQ's field names. */
function toApiCounts({ leased, dead, ...more }: QueueStats): Omit<Queue, 'name' | 'oldest_at'> {
  const { ready, ...others } = more;
  return { ready, inflight: leased, dlq: dead, ...others };
}

/** Starts at the far end, where workers that take jobs meanwhile do not shift the offsets. */
async function idsInState({ admin }: JobQueue, place: JobState, offset: number): Promise<IdPage> {
  const ids: string[] = [];
  while (ids.length < IDS_PER_REQUEST_MAX) {
    const range = { offset: offset + ids.length, limit: IDS_PER_READ, newestFirst: true };
    const page = await admin.ids(place, range);
    ids.push(...page);
    if (page.length < IDS_PER_READ) return { ids };
  }
  return { ids, next: String(offset + ids.length) };
}

async function idsInAnyState({ admin }: JobQueue, cursor: string): Promise<IdPage> {
  const ids: string[] = [];
  for (let next = cursor; ;) {
    const page = await admin.scan(next);
    ids.push(...page.jobs.map(({ id }) => id));
    next = page.next;
    if (next === '0') return { ids };
    if (ids.length >= IDS_PER_REQUEST_MAX) return { ids, next };
  }
}

const readRoutes: readonly Route[] = [
  route(
    {
      ...readSpec,
      path: '/v1/queues/',
      summary: 'The names of the queues, or their statistics, which are cached for up to a minute',
      input: z.object({
        stats: booleanParam,
        limit: z.coerce
          .number()
          .int()
          .min(1)
          .max(LISTED_QUEUES_MAX)
          .optional()
          .describe(
            'Returns this many queues, ranked by dead and waiting jobs; by default the first 1,000',
          ),
        find: z.string().default('').describe('Filters by a substring of the name; requires limit'),
      }),
    },
    async ({ caller, input: { stats: withStats, limit, find }, services: { queues } }) => {
      if (withStats === 'false') return { queues: await queues.names(caller!) };
      const shown = ([name, stats]: readonly [string, QueueStats]) => ({
        name,
        ...toApiCounts(stats),
      });
      if (limit === undefined) {
        const { time, queues: all } = await queues.stats(caller!);
        return { time, queues: all.slice(0, LISTED_QUEUES_MAX).map(shown) };
      }
      const { queues: selection, oldest, ...more } = await queues.ranked(caller!, limit, find);
      return {
        ...more,
        is_restricted: !queues.mayReadAll(caller!),
        queues: selection.map((each, at) => ({ ...shown(each), oldest_at: oldest[at] ?? null })),
      } satisfies QueueList;
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/stats',
      summary: 'Counts the jobs in each state',
      input: z.object({ queue: queueSchema }),
    },
    async (call) => {
      const { admin } = readableQueue(call);
      const [stats, oldest] = await Promise.all([admin.stats(), admin.oldest()]);
      return { ...toApiCounts(stats), oldest_at: oldest };
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/workers',
      summary: 'Lists the workers that hold leases',
      input: z.object({ queue: queueSchema }),
    },
    async (call) => ({
      workers: (await readableQueue(call).admin.workers()) satisfies readonly Worker[],
    }),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/jobs',
      summary: 'Lists the jobs in one state',
      input: z.object({
        queue: queueSchema,
        ...pagingFields,
        place: jobStateSchema.default('ready'),
        newest: booleanParam.describe('Newest first'),
        brief: booleanParam.describe('Truncates the payloads'),
      }),
    },
    async (call) => {
      const { place: from, offset, limit, newest, brief } = call.input;
      const queue = readableQueue(call);
      const range = { offset, limit, newestFirst: newest === 'true' };
      if (brief === 'false') return listJobs(queue, from, range);
      return {
        jobs: (await queue.admin.briefs(from, range)).map(
          ({ attempts, enqueuedAt, start, parts: _, isInline: __, ...job }): ApiJobBrief => ({
            ...job,
            max_retries: attempts,
            enqueued_at: enqueuedAt,
            payload_start: start,
          }),
        ),
      };
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/ids',
      summary: 'Lists the IDs of the jobs, in parts',
      input: z.object({
        queue: queueSchema,
        place: jobStateSchema.optional().describe('Only jobs in this state, newest first'),
        cursor: cursorSchema,
      }),
    },
    (call) => {
      const { place, cursor = '0' } = call.input;
      const queue = readableQueue(call);
      if (place === undefined) return idsInAnyState(queue, cursor);
      return idsInState(queue, place, Number(cursor));
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/jobs/{id}',
      summary: 'Returns an unfinished job',
      input: z.object({ queue: queueSchema, id: z.string() }),
    },
    async (call) => {
      const job = await readableQueue(call).admin.get(call.input.id);
      if (job === null) throw new HttpError(404, 'there is no such job; it may be done');
      return jsonText(200, listedJobText(job));
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/dlq',
      summary: 'Lists the dead-letter queue, newest first',
      input: z.object({ queue: queueSchema, ...pagingFields }),
    },
    (call) => {
      const { offset, limit } = call.input;
      return listJobs(readableQueue(call), 'dead', { offset, limit, newestFirst: true });
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/queues/{queue}/rate_limit',
      summary: 'Returns the enqueue rate limit',
      input: z.object({ queue: queueSchema }),
    },
    async (call) => {
      const rate = (await readableQueue(call).admin.limits('enqueue'))?.rate;
      const { capacity = 0, perSecond = 0 } = rate ?? {};
      return { capacity, refill_rate: perSecond, exists: rate !== undefined };
    },
  ),
];

function noSuchQueue(name: string): HttpError {
  return new HttpError(404, `there is no queue ${name}; it may have been deleted`);
}

const pauseInput = z.object({
  queue: queueSchema,
  only_existing: z.boolean().default(false).describe('Refuses a queue that does not exist'),
});

async function pauseOrResume(
  call: Call<z.output<typeof pauseInput>>,
  verb: 'pause' | 'resume',
): Promise<object> {
  const { admin, name } = writableQueue(call);
  if (call.input.only_existing && !(await call.services.queues.exists(name)))
    throw noSuchQueue(name);
  await admin[verb]();
  return successBody();
}

const writeRoutes: readonly Route[] = [
  route(
    {
      method: 'DELETE',
      path: '/v1/queues/{queue}',
      permission: 'evalsha',
      summary: 'Deletes a queue with its jobs and settings',
      input: z.object({
        queue: queueSchema,
        only_empty: booleanParam.describe('Refuses to delete a queue that has jobs'),
      }),
      audit: ({ queue }) => `delete queue ${queue}`,
    },
    async ({ caller, input: { queue: name, only_empty: onlyEmpty }, services }) => {
      const outcome = await services.queues.delete(caller!, name, onlyEmpty === 'true');
      if (outcome === 'deleted') return { success: true };
      if (outcome === 'in use') throw new HttpError(409, `the queue ${name} has jobs`);
      throw noSuchQueue(name);
    },
  ),
  route(
    {
      method: 'DELETE',
      path: '/v1/queues/{queue}/jobs/{id}',
      permission: 'evalsha',
      summary: 'Cancels a job, even if it is leased',
      input: z.object({ queue: queueSchema, id: z.string() }),
    },
    async (call) => {
      const [removed] = await writableQueue(call).admin.remove([call.input.id]);
      if (!removed) throw new HttpError(404, 'there is no such job; it may be done');
      return { success: true };
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/dlq/replay',
      summary: 'Requeues dead jobs and resets their attempts',
      audit: ({ queue, job_ids: ids }) => actionText(`replay jobs ${queue}`, {}, ids),
      input: z.object({ queue: queueSchema, job_ids: jobIdsSchema }),
    },
    async (call) => {
      const { admin } = writableQueue(call);
      const { job_ids: selection } = call.input;
      return {
        count:
          selection === undefined
            ? await admin.retryDead()
            : countChanged(await admin.retry(selection)),
      };
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/dlq/purge',
      summary: 'Deletes dead jobs',
      audit: ({ queue, ...filter }) => actionText(`purge jobs ${queue}`, filter),
      input: z.object({ queue: queueSchema, older_than_ms: z.int().min(0).default(0) }),
    },
    async (call) => ({
      count: await writableQueue(call).admin.purgeDead({ olderThanMs: call.input.older_than_ms }),
    }),
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/pause',
      input: pauseInput,
      summary: 'Pauses leasing; jobs can still be added',
      audit: ({ queue }) => `pause queue ${queue}`,
    },
    (call) => pauseOrResume(call, 'pause'),
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/resume',
      input: pauseInput,
      summary: 'Resumes leasing',
      audit: ({ queue }) => `resume queue ${queue}`,
    },
    (call) => pauseOrResume(call, 'resume'),
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/rate_limit',
      summary: 'Sets the enqueue rate limit: a burst size and a rate per second',
      audit: ({ queue, ...limit }) => actionText(`limit queue ${queue}`, limit),
      input: z.object({
        queue: queueSchema,
        capacity: z.number().min(1).max(1e9),
        refill_rate: z.number().positive().max(1e9),
      }),
    },
    (call) => {
      const { capacity, refill_rate: perSecond } = call.input;
      const rate = { capacity: Math.floor(capacity), perSecond };
      return writableQueue(call).admin.limit('enqueue', { rate }).then(successBody);
    },
  ),
];

/** Selects jobs by ID, by state, or by both. */
const selection = z.object({
  queue: queueSchema,
  job_ids: idListSchema.describe('Selects jobs by ID'),
  place: jobStateSchema
    .optional()
    .describe('Selects the jobs in this state; with job_ids, only among those'),
  failed_until: z
    .int()
    .min(0)
    .optional()
    .describe('With place dead: skips the jobs that have died after this Unix time in ms'),
});

type Change = (ids: readonly string[], states?: readonly JobState[]) => Promise<readonly boolean[]>;

async function changeJobs(call: Call<z.output<typeof selection>>, change: Change): Promise<object> {
  const { job_ids: named, place: from, failed_until: failedUntil } = call.input;
  if (failedUntil !== undefined && from !== 'dead')
    throw new HttpError(400, 'failed_until: needs the place dead');
  const queue = writableQueue(call);
  if (named === undefined) {
    if (from === undefined) throw new HttpError(400, 'expected job_ids or place');
    return { count: await queue.admin.eachIn(from, (ids) => change(ids, [from])) };
  }
  const done = await change(named, from && [from]);
  const changed = new Set(named.filter((_, at) => done[at]));
  return { count: countChanged(done), unchanged: named.filter((id) => !changed.has(id)) };
}

const JOB_CHANGES = {
  run: ['runNow', 'Runs delayed, held or dead jobs now; resets the attempts of dead jobs'],
  hold: ['hold', 'Puts ready or delayed jobs on hold'],
  release: ['release', 'Releases held jobs; delayed ones keep their due time'],
  delete: ['remove', 'Deletes jobs, even if they are leased'],
} as const;

const bulkJobRoutes: readonly Route[] = [
  ...Object.entries(JOB_CHANGES).map(([word, [verb, summary]]) =>
    route(
      {
        ...writeSpec,
        path: `/v1/queues/{queue}/${word}`,
        summary,
        bodyMax: IDS_BODY_MAX,
        input: selection,
        audit: ({ queue, place: state, job_ids: ids }) =>
          actionText(`${word} jobs ${queue}`, { state }, ids),
      },
      (call) =>
        changeJobs(call, (ids, states) =>
          writableQueue(call).admin[ONLY_IN](states, call.input.failed_until)[verb](ids),
        ),
    ),
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/move',
      summary: 'Moves unleased jobs to another queue, where they start over',
      audit: ({ queue, to, place: state, job_ids: ids }) =>
        actionText(`move jobs ${queue}`, { to, state }, ids),
      bodyMax: IDS_BODY_MAX,
      input: selection.extend({ to: z.string().describe('Name of the target queue') }),
    },
    (call) => {
      const { caller, input, services } = call;
      if (input.to === input.queue) throw new HttpError(400, 'to: expected another queue');
      const to = services.queues.of(caller!, input.to, 'write');
      return changeJobs(call, (ids, states) =>
        moveJobs(writableQueue(call), to, ids, states, input.failed_until),
      );
    },
  ),
];

function successBody(): object {
  return { success: true };
}

function countChanged(done: readonly boolean[]): number {
  return done.filter(Boolean).length;
}

export const queueRoutes: readonly Route[] = [...readRoutes, ...writeRoutes, ...bulkJobRoutes];
