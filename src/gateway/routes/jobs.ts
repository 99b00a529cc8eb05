// RivetQ-compatible job routes, plus lease extension, long polling, batches and results.

import { z } from 'zod';

import {
  EnqueueLimitedError,
  type Job,
  type JobQueue,
  JsonText,
  type Lease,
  type NewJob,
  NoResultError,
} from '../../client/jobs/jobs.js';
import { LEASE_WITHIN } from '../../client/jobs/queue.js';
import { HttpError } from '../../platform/http/http.js';
import { elementsOf, fieldOf } from '../../service/json-source.js';
import type { Response } from '../../service/response.js';
import { jobsResponse, jobText } from '../job-text.js';
import { type Call, type Route, route } from '../route.js';

const queueSchema = z.string();
const BATCH_MAX = 1000;
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
export const JOB_BYTES_MAX = 512 * 1024;
const WAIT_MS_MAX = 60_000;
/** Limits the attachments that one batch of acks deletes, because each is a separate key. */
const ACK_PARTS_MAX = 10_000;

export const newJobSchema = z.object({
  payload: z.any().refine((value) => value !== undefined, 'is missing'),
  headers: z.record(z.string(), z.string()).nullish(),
  priority: z.int().min(0).max(9).default(5),
  delay_ms: z.int().min(0).default(0),
  max_retries: z.int().min(0).max(1000).default(3).describe('Maximum number of attempts'),
  idempotency_key: z
    .string()
    .default('')
    .describe('Deduplicates jobs with the same key for one day'),
  group: z.string().default('').describe('Fairness group; groups are served round-robin'),
  keep_result: z
    .boolean()
    .default(false)
    .describe('Keeps the result for an hour after the job finishes'),
});

/** `text` is the JSON source of `input`. */
function toNewJob(input: z.output<typeof newJobSchema>, text: string): NewJob {
  const { headers, priority, idempotency_key: key, group } = input;
  const job = {
    payload: new JsonText(fieldOf(text, 'payload')!),
    headers: headers ?? {},
    priority,
    group,
    delayMs: input.delay_ms,
    attempts: Math.max(1, input.max_retries),
    keepResult: input.keep_result,
  };
  return key === '' ? job : { ...job, idempotencyKey: key };
}

/** The lease ID includes the queue name, because RivetQ's /v1/ack has no field for it. */
function leaseIdOf({ name }: JobQueue, { token, parts, isInline }: Job): string {
  return `${token}.${isInline ? 'i' : ''}${parts}.${name}`;
}

const leaseSchema = z.object({ job_id: z.string().min(1), lease_id: z.string().min(1) });

function parseLease({ job_id: id, lease_id: text }: z.output<typeof leaseSchema>): {
  readonly name: string;
  readonly held: Lease;
} {
  const [, token, inline, parts, name] = /^(\d+)\.(i?)(\d{1,4})\.(.+)$/.exec(text) ?? [];
  if (name === undefined)
    throw new HttpError(400, 'lease_id: expected the lease id of a leased job');
  return { name, held: { id, token: token!, parts: Number(parts), isInline: inline === 'i' } };
}

function resolveLease(
  { caller, services }: Pick<Call, 'caller' | 'services'>,
  input: z.output<typeof leaseSchema>,
): { readonly queue: JobQueue; readonly held: Lease } {
  const { name, held } = parseLease(input);
  return { queue: services.queues.of(caller!, name, 'write'), held };
}

/** Like `resolveLease`, but also removes the job from the worker's list. */
function untrackLease(call: Call<z.output<typeof leaseSchema>>): ReturnType<typeof resolveLease> {
  const found = resolveLease(call, call.input);
  call.services.queues.workers.ended(call, found.queue, found.held.id);
  return found;
}

const LEASE_LOST = 'the lease has expired, or the job was acknowledged';

function requireLease(isHeld: boolean): { success: true } {
  if (isHeld) return { success: true };
  throw new HttpError(409, LEASE_LOST);
}

const leaseQuery = z.object({
  queue: queueSchema,
  max_jobs: z.int().min(1).max(BATCH_MAX).default(1),
  max_bytes: z
    .int()
    .min(1)
    .default(BATCH_BYTES_MAX)
    .describe('Limits payloads and headers in total, to at most 8 MB; the first job may exceed it'),
  visibility_ms: z
    .int()
    .min(1)
    .default(30_000)
    .describe('Lease duration; afterwards other workers can get the jobs'),
  wait_ms: z
    .int()
    .min(0)
    .max(WAIT_MS_MAX)
    .default(0)
    .describe('How long to wait for the first job'),
});

const resultQuery = z.object({
  queue: queueSchema,
  id: z.string(),
  wait_ms: z.coerce.number().int().min(0).max(WAIT_MS_MAX).default(0),
});

const writeSpec = { method: 'POST', permission: 'evalsha' } as const;

export const jobRoutes: readonly Route[] = [
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/enqueue',
      summary: 'Adds a job',
      bodyMax: JOB_BYTES_MAX,
      input: newJobSchema.extend({ queue: queueSchema }),
    },
    async ({ caller, input, services, text }) => ({
      job_id: await services.queues
        .of(caller!, input.queue, 'write')
        .enqueue(toNewJob(input, text)),
    }),
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/enqueue_batch',
      summary: 'Adds jobs, and returns an ID or an error for each',
      bodyMax: BATCH_BYTES_MAX,
      verbatim: 'payload',
      input: z.object({ queue: queueSchema, jobs: z.array(newJobSchema).min(1).max(BATCH_MAX) }),
    },
    async ({ caller, input, services, text }) => {
      const to = services.queues.of(caller!, input.queue, 'write');
      const texts = elementsOf(fieldOf(text, 'jobs')!);
      const jobs = input.jobs.map((job, at) => toNewJob(job, texts[at]!));
      return { jobs: await Promise.all(jobs.map((job) => enqueueOrError(to, job))) };
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/queues/{queue}/lease',
      summary: 'Leases jobs',
      input: leaseQuery,
    },
    leaseJobs,
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/ack',
      summary: 'Acknowledges a job',
      bodyMax: JOB_BYTES_MAX,
      input: leaseSchema.extend({
        result: z
          .any()
          .optional()
          .describe('Returned to waiting clients if the job keeps its result'),
      }),
    },
    async (call) => {
      const { queue: from, held } = untrackLease(call);
      return requireLease(await from.ack(held, call.input.result));
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/ack_batch',
      bodyMax: BATCH_BYTES_MAX,
      summary: 'Acknowledges jobs, and reports whether each lease was still valid',
      input: z.object({ leases: z.array(leaseSchema).min(1).max(BATCH_MAX) }),
    },
    async ({ caller, input, services }) => {
      const leases = input.leases.map(parseLease);
      const parts = leases.reduce((sum, { held }) => sum + (held.parts ?? 0), 0);
      if (parts > ACK_PARTS_MAX) {
        throw new HttpError(400, `leases: the jobs have ${parts} parts, at most ${ACK_PARTS_MAX}`);
      }
      const names = new Set(leases.map(({ name }) => name));
      const queues = new Map(
        [...names].map((name) => [name, services.queues.of(caller!, name, 'write')]),
      );
      return {
        results: await Promise.all(leases.map((each) => queues.get(each.name)!.ack(each.held))),
      };
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/nack',
      summary: 'Fails an attempt; the job is retried or dead-lettered',
      input: leaseSchema.extend({
        reason: z.string().default(''),
        stack: z.string().default('').describe('A stack trace, which is kept if the job dies'),
        delay_ms: z.int().min(0).optional().describe('Overrides the exponential backoff'),
      }),
    },
    async (call) => {
      const { input } = call;
      const { queue: from, held } = untrackLease(call);
      const delay = input.delay_ms === undefined ? {} : { delayMs: input.delay_ms };
      const failure = { reason: input.reason, stack: input.stack, ...delay };
      return requireLease((await from.nack(held, failure)) !== 'lost');
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/progress',
      bodyMax: JOB_BYTES_MAX,
      summary: 'Reports the progress of a job',
      input: leaseSchema.extend({
        progress: z.any().refine((value) => value !== undefined, 'is missing'),
      }),
    },
    async (call) => {
      const { queue: from, held } = resolveLease(call, call.input);
      return requireLease(await from.progress(held, call.input.progress));
    },
  ),
  route(
    {
      method: 'GET',
      path: '/v1/queues/{queue}/jobs/{id}/result',
      permission: 'hget',
      summary: 'Returns the result of a job, or its progress',
      input: resultQuery,
    },
    waitForResult,
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/extend',
      summary: 'Extends a lease',
      input: leaseSchema.extend({
        visibility_ms: z.int().min(1).describe('New lease duration, from now'),
      }),
    },
    async (call) => {
      const { queue: from, held } = resolveLease(call, call.input);
      return requireLease(await from.extend(held, call.input.visibility_ms));
    },
  ),
];

/** Throws an HttpError if this node has too many long polls open. */
function admitLongPoll({ request, server }: Pick<Call, 'request' | 'server'>): void {
  const workersMax = server.settings.values.gatewayWorkersMax;
  if (request.connection.mayWait(workersMax)) return;
  throw new HttpError(
    503,
    `${workersMax} workers are already waiting on this node; use another node`,
    {
      'retry-after': '1',
    },
  );
}

async function leaseJobs(call: Call<z.output<typeof leaseQuery>>): Promise<Response> {
  const { caller, input, request, replyRoom } = call;
  const { queues, authorization } = call.services;
  const { max_jobs: max, visibility_ms: leaseMs, wait_ms: waitMs } = input;
  const maxBytes = Math.min(input.max_bytes, BATCH_BYTES_MAX);
  const from = queues.of(caller!, input.queue, 'write');
  const checkAccess = (): JobQueue =>
    queues.of(authorization.check(caller!, writeSpec.permission), input.queue, 'write');
  let jobs: Job[];
  if (waitMs === 0) {
    jobs = await from[LEASE_WITHIN]({ max, maxBytes, leaseMs }, replyRoom);
  } else {
    admitLongPoll(call);
    const poll = abortOnLeave(call);
    const unwatch = authorization.watch(checkAccess, () => poll.abort());
    const options = { max, maxBytes, leaseMs, waitMs, signal: poll.signal };
    jobs = await from[LEASE_WITHIN](options, replyRoom).finally(unwatch);
  }
  const releaseJobs = (): Promise<unknown> => Promise.all(jobs.map((job) => from.release(job)));
  try {
    checkAccess();
  } catch (error) {
    await releaseJobs();
    throw error;
  }
  if (request.hasLeft) {
    await releaseJobs();
  } else if (jobs.length > 0) {
    const ids = jobs.map(({ id }) => id);
    queues.workers.took(call, from, ids, leaseMs);
  }
  return jobsResponse(jobs.map((job) => leasedJobText(from, job)));
}

function abortOnLeave({ request }: Pick<Call, 'request'>): AbortController {
  const controller = new AbortController();
  request.onLeave(() => controller.abort());
  return controller;
}

async function waitForResult(call: Call<z.output<typeof resultQuery>>): Promise<object> {
  const { caller, input, services } = call;
  const { id, wait_ms: waitMs } = input;
  const from = services.queues.of(caller!, input.queue, 'read');
  if (waitMs > 0) admitLongPoll(call);
  let progress: unknown;
  const onProgress = (value: unknown): void => void (progress = value);
  try {
    const result = await from.result(id, { waitMs, onProgress, signal: abortOnLeave(call).signal });
    return { done: true, result: result ?? null };
  } catch (error) {
    if (!(error instanceof NoResultError)) throw error;
    if (error.code === 'E_JOB_LATE') return { done: false, progress };
    throw new HttpError(error.code === 'E_JOB_DEAD' ? 409 : 404, error.message);
  }
}

async function enqueueOrError(to: JobQueue, job: NewJob): Promise<object> {
  try {
    return { job_id: await to.enqueue(job) };
  } catch (error) {
    if (!(error instanceof EnqueueLimitedError)) throw error;
    return { error: error.message, retry_after_ms: error.retryAfterMs };
  }
}

function leasedJobText(from: JobQueue, job: Job): string {
  const { id, headers, priority, tries } = job;
  // JSON.stringify omits undefined fields.
  const given = Object.keys(headers).length > 0 ? headers : undefined;
  const leaseId = leaseIdOf(from, job);
  return jobText({ id, queue: from.name, headers: given, priority, tries, lease_id: leaseId }, job);
}
