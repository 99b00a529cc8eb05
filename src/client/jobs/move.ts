// Moves jobs to another queue. The queues may be in different slots, so a move is not atomic: the
// job is held, added to the target under the same id, and then removed. An interrupted move leaves
// the job held, and can be repeated safely.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { batchesOf } from './batches.js';
import { checkIdentifier } from './job.js';
import { JsonText } from './json-text.js';
import { ENQUEUE_COPY, type JobQueue } from './queue.js';
import { GET_ALL, type JobInfo, type JobOutline } from './queue-view.js';

const BATCH_JOBS_MAX = 500;
/** Bounds the payloads and parts in memory. */
const BATCH_BYTES_MAX = 4 * 2 ** 20;
/** The assumed size of a part, whose real size is unknown until it is read. */
const PART_BYTES = 2 ** 17;
/** TTL of copied parts, in case the job is never added. */
const PART_TTL_MS = 600_000;

/**
 * Returns whether each job was moved. Missing, leased and awaited jobs are skipped, and so is a job
 * whose id another job has in the target. A moved job keeps its remaining delay, and its attempts
 * are reset.
 */
export async function moveJobs(
  from: JobQueue,
  to: JobQueue,
  ids: readonly string[],
): Promise<boolean[]> {
  const moved = new Set<string>();
  for (let at = 0; at < ids.length; at += BATCH_JOBS_MAX) {
    const page = ids.slice(at, at + BATCH_JOBS_MAX).map((id) => checkIdentifier('id', id));
    for (const batch of batchesOf(await from.admin.outlines(page), bytesOf, BATCH_BYTES_MAX)) {
      const awaited = await from.admin.areAwaited(idsOf(batch));
      const movable = batch.filter(({ place }, i) => place !== 'leased' && !awaited[i]);
      for (const id of await moveBatch(from, to, movable)) moved.add(id);
    }
  }
  return ids.map((id) => moved.has(id));
}

function bytesOf({ size, parts }: JobOutline): number {
  return size + (parts > 0 ? PART_BYTES : 0);
}

/** Corrupt jobs (enqueuedAt 0) cannot move. Nor can awaited jobs: callers watch this queue. */
function canMove(job: JobInfo): boolean {
  if (job.place === 'leased' || job.enqueuedAt === 0) return false;
  return !job.keepsResult && job.children === 0;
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
): Promise<readonly string[]> {
  const waiting = outlines.filter(isWaiting);
  const held = await from.admin.hold(idsOf(waiting));
  // A worker leased these jobs before they could be held.
  const lost = new Set(waiting.filter((_, at) => held[at] !== true));
  const ours = outlines.filter((job) => !lost.has(job));
  // Until a job is held, it can change, or finish and leave its id to another job.
  const jobs = new Map((await from.admin[GET_ALL](idsOf(ours))).map((job) => [job.id, job]));
  const now = await from.admin.now();
  const results = await Promise.allSettled(
    ours.map(({ id, place, at }) => {
      const job = jobs.get(id);
      const delayMs = place === 'delayed' ? Math.max(0, (at ?? 0) - now) : 0;
      return job !== undefined && canMove(job) && copyJob(to, from, job, delayMs);
    }),
  );
  const outcomes = results.map((each) => (each.status === 'fulfilled' ? each.value : 'failed'));
  const done = idsOf(ours.filter((_, at) => outcomes[at] === true));
  await from.admin.remove(done);
  const skipped = ours.filter((job, at) => outcomes[at] === false && isWaiting(job));
  // Unlike a release, this restores the job's delay.
  await Promise.all(skipped.map(({ id, at }) => from.change(id, { runAt: at ?? 0 })));
  const failure = results.find((each) => each.status === 'rejected');
  if (failure === undefined) return done;
  const left = ours.filter((_, at) => outcomes[at] === 'failed');
  // Delayed jobs stay held, because releasing them would run them too early.
  await from.admin.release(idsOf(left.filter(({ place }) => place === 'ready')));
  const many = left.length === 1 ? '1 job stays' : `${left.length} jobs stay`;
  const stay = `${many} in ${from.name}, delayed ones on hold`;
  throw new OperationalError('E_JOB', `${reasonOf(failure.reason)}; ${stay}`);
}

/** True if the target has the job, from this move or an earlier one. False if its id is taken. */
async function copyJob(
  to: JobQueue,
  from: JobQueue,
  job: JobInfo,
  delayMs: number,
): Promise<boolean> {
  const { id, payloadText, headers, priority, group, attempts, parts } = job;
  for (let part = 0; part < parts; part += 1) {
    const bytes = await from.parts.get(id, part);
    if (bytes === null) continue;
    // put() does not overwrite the part of another job with this id.
    await to.parts.put(id, part, bytes, PART_TTL_MS);
    if (!(await to.parts.get(id, part))?.equals(bytes)) return false;
  }
  const payload = new JsonText(payloadText);
  return to[ENQUEUE_COPY]({ id, payload, headers, priority, group, attempts, parts, delayMs });
}
