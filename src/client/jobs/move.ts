// Moves jobs to another queue. The queues may be in different slots, so a move is not atomic: the
// job is held, added to the target under the same id, and then removed. An interrupted move leaves
// the job held, and can be repeated: until the job is removed, the target keeps a receipt for it,
// even if its copy has already run.

import { hash } from 'node:crypto';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../calls/store-errors.js';
import { batchesOf } from './batches.js';
import { checkIdentifier } from './job.js';
import { JsonText } from './json-text.js';
import { type JobQueue, MOVE_TARGET } from './queue.js';
import { ONLY_IN } from './queue-admin.js';
import { GET_ALL, type JobInfo, type JobOutline, type JobState } from './queue-view.js';

const BATCH_JOBS_MAX = 500;
/** Bounds the payloads and parts in memory. */
const BATCH_BYTES_MAX = 4 * 2 ** 20;
/** The assumed size of a part, whose real size is unknown until it is read. */
const PART_BYTES = 2 ** 17;
/** TTL of copied parts, in case the job is never added. */
const PART_TTL_MS = 600_000;

interface JobCopy {
  readonly job: JobInfo;
  /** The idempotency key under which the target remembers the copy. */
  readonly receipt: string;
}

/**
 * Returns whether each job was moved. Missing, leased and awaited jobs are skipped, and so is a job
 * whose id another job has in the target. A moved job keeps its remaining delay, and its attempts
 * are reset. With `states`, jobs in other states are skipped too, and so are jobs that have died
 * after `failedUntil`.
 */
export async function moveJobs(
  from: JobQueue,
  to: JobQueue,
  ids: readonly string[],
  states?: readonly JobState[],
  failedUntil = Number.POSITIVE_INFINITY,
): Promise<boolean[]> {
  const moved = new Set<string>();
  for (let at = 0; at < ids.length; at += BATCH_JOBS_MAX) {
    const page = ids.slice(at, at + BATCH_JOBS_MAX).map((id) => checkIdentifier('id', id));
    for (const batch of batchesOf(await from.admin.outlines(page), bytesOf, BATCH_BYTES_MAX)) {
      const awaited = await from.admin.areAwaited(idsOf(batch));
      const movable = batch.filter(
        ({ place, at: time }, i) =>
          place !== 'leased' &&
          !awaited[i] &&
          (states?.includes(place) ?? true) &&
          (place !== 'dead' || (time ?? 0) <= failedUntil),
      );
      for (const id of await moveBatch(from, to, movable, states)) moved.add(id);
    }
  }
  return ids.map((id) => moved.has(id));
}

function bytesOf({ size, parts }: JobOutline): number {
  return size + (parts > 0 ? PART_BYTES : 0);
}

/** Corrupt jobs (enqueuedAt 0) cannot move. Nor can awaited jobs: callers watch this queue. */
function canMove(job: JobInfo): boolean {
  return job.enqueuedAt !== 0 && !job.keepsResult && job.children === 0;
}

function isWaiting({ place }: JobOutline): boolean {
  return place === 'ready' || place === 'delayed';
}

function idsOf(jobs: readonly JobOutline[]): string[] {
  return jobs.map(({ id }) => id);
}

async function moveBatch(
  from: JobQueue,
  to: JobQueue,
  outlines: readonly JobOutline[],
  states: readonly JobState[] | undefined,
): Promise<readonly string[]> {
  const waiting = outlines.filter(isWaiting);
  const held = await from.admin[ONLY_IN](states).hold(idsOf(waiting));
  // These jobs were leased, or left their state, before they could be held.
  const lost = new Set(waiting.filter((_, at) => held[at] !== true));
  const ours = outlines.filter((job) => !lost.has(job));
  // Until a job is held, it can change, or finish and leave its id to another job.
  const jobs = new Map((await from.admin[GET_ALL](idsOf(ours))).map((job) => [job.id, job]));
  const now = await from.admin.now();
  const copies = ours.flatMap((outline) => {
    const job = jobs.get(outline.id);
    // Somebody may have retried or released the job meanwhile.
    if (job?.place !== (isWaiting(outline) ? 'held' : outline.place) || !canMove(job)) return [];
    return [{ job, receipt: receiptOf(from, job) }];
  });
  const results = await Promise.allSettled(copies.map((copy) => copyJob(to, from, copy, now)));
  const done: JobCopy[] = [];
  const failures: unknown[] = [];
  const toRelease = new Set(idsOf(ours.filter(isWaiting)));
  for (const [at, result] of results.entries()) {
    const isCopied = result.status === 'fulfilled' && result.value;
    if (isCopied) done.push(copies[at]!);
    if (result.status === 'rejected') failures.push(result.reason);
    // A job that may have been copied stays held, because it would run in both queues.
    if (isCopied || (result.status === 'rejected' && isOutcomeUnknown(result.reason)))
      toRelease.delete(copies[at]!.job.id);
  }
  const moved = done.map(({ job }) => job.id);
  await from.admin.remove(moved);
  await from.admin.release([...toRelease]);
  if (done.length > 0) await to[MOVE_TARGET].deleteReceipts(done.map(({ receipt }) => receipt));
  if (failures.length === 0) return moved;
  const many = failures.length === 1 ? '1 job stays' : `${failures.length} jobs stay`;
  const onHold = failures.some(isOutcomeUnknown)
    ? ' on hold; finish the move with the held jobs'
    : '';
  throw new OperationalError('E_JOB', `${reasonOf(failures[0])}; ${many} in ${from.name}${onHold}`);
}

function isOutcomeUnknown(error: unknown): boolean {
  return error instanceof StoreUnavailableError && error.code !== 'E_STORE_DOWN';
}

/** Names one job with one payload, because the job's id can be used again. */
function receiptOf(from: JobQueue, { id, enqueuedAt, payloadText }: JobInfo): string {
  return `moved:${hash('sha256', `${from.name} ${id} ${enqueuedAt} ${payloadText}`, 'base64url')}`;
}

/** True if the target has received the job, now or earlier. False if its id is taken. */
async function copyJob(
  to: JobQueue,
  from: JobQueue,
  { job, receipt }: JobCopy,
  now: number,
): Promise<boolean> {
  const { id, payloadText, headers, priority, group, attempts, parts } = job;
  for (let part = 0; part < parts; part += 1) {
    const bytes = await from.parts.get(id, part);
    if (bytes === null) continue;
    // put() does not overwrite the part of another job with this id.
    await to.parts.put(id, part, bytes, PART_TTL_MS);
    if (!(await to.parts.get(id, part))?.equals(bytes)) return false;
  }
  return to[MOVE_TARGET].enqueueCopy({
    id,
    payload: new JsonText(payloadText),
    headers,
    priority,
    group,
    attempts,
    parts,
    // The time of a dead job is in the past.
    delayMs: Math.max(0, (job.at ?? 0) - now),
    idempotencyKey: receipt,
  });
}
