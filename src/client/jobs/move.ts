// Moves jobs to another queue. The queues may be in different slots, so a move is not atomic: the
// job is held, added to the target under the same id, and then removed. An interrupted move leaves
// the job held, and can be repeated safely.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { checkIdentifier } from './job.js';
import { JsonText } from './json-text.js';
import type { JobQueue } from './queue.js';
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
    for (const batch of splitBySize(await from.admin.outlines(page))) {
      const [awaited, jobs, namesakes] = await Promise.all([
        from.admin.areAwaited(batch),
        from.admin[GET_ALL](batch),
        to.admin[GET_ALL](batch),
      ]);
      const skipped = new Set(batch.filter((_, i) => awaited[i]));
      const inTarget = new Map(namesakes.map((job) => [job.id, job]));
      const movable = jobs.filter(
        (job) => !skipped.has(job.id) && canMove(job) && hasRoom(job, inTarget.get(job.id)),
      );
      for (const id of await moveBatch(from, to, movable)) moved.add(id);
    }
  }
  return ids.map((id) => moved.has(id));
}

/** Yields the ids of the jobs in batches, none of which is empty. */
function* splitBySize(jobs: readonly JobOutline[]): Generator<string[]> {
  let batch: string[] = [];
  let bytes = 0;
  for (const { id, size, parts } of jobs) {
    batch.push(id);
    bytes += size + (parts > 0 ? PART_BYTES : 0);
    if (bytes < BATCH_BYTES_MAX) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Corrupt jobs (enqueuedAt 0) cannot move. Nor can awaited jobs: callers watch this queue. */
function canMove(job: JobInfo): boolean {
  if (job.place === 'leased' || job.enqueuedAt === 0) return false;
  return !job.keepsResult && job.children === 0;
}

/** The target ignores a job whose id it has. That is right only for the copy of an earlier move. */
function hasRoom(job: JobInfo, namesake: JobInfo | undefined): boolean {
  if (namesake === undefined) return true;
  return namesake.place !== 'dead' && contentOf(namesake) === contentOf(job);
}

function contentOf({ payloadText, headers, parts }: JobInfo): string {
  return JSON.stringify([payloadText, headers, parts]);
}

async function moveBatch(
  from: JobQueue,
  to: JobQueue,
  jobs: readonly JobInfo[],
): Promise<readonly string[]> {
  const waiting = jobs.filter(({ place }) => place === 'ready' || place === 'delayed');
  const held = await from.admin.hold(waiting.map(({ id }) => id));
  // A worker leased these jobs before they could be held.
  const lost = new Set(waiting.filter((_, at) => held[at] !== true));
  const ours = jobs.filter((job) => !lost.has(job));
  const now = await from.admin.now();
  const added = await Promise.allSettled(ours.map((job) => copyJob(to, from, job, now)));
  const sent = ours.filter((_, at) => added[at]?.status === 'fulfilled');
  // Another job may have taken an id since the check in moveJobs().
  const inTarget = await to.admin[GET_ALL](sent.map(({ id }) => id));
  const contents = new Map(inTarget.map((job) => [job.id, contentOf(job)]));
  const done = sent
    .filter((job) => !contents.has(job.id) || contents.get(job.id) === contentOf(job))
    .map(({ id }) => id);
  await from.admin.remove(done);
  if (done.length === ours.length) return done;
  const left = ours.filter(({ id }) => !done.includes(id));
  // Delayed jobs stay held, because releasing them would run them too early.
  const early = left.filter(({ place }) => place === 'ready').map(({ id }) => id);
  await from.admin.release(early);
  const failure = added.find((each) => each.status === 'rejected');
  const reason = failure ? reasonOf(failure.reason) : `other jobs took their ids in ${to.name}`;
  const many = left.length === 1 ? '1 job stays' : `${left.length} jobs stay`;
  const stay = `${many} in ${from.name}, delayed ones on hold`;
  throw new OperationalError('E_JOB', `${reason}; ${stay}`);
}

async function copyJob(to: JobQueue, from: JobQueue, job: JobInfo, now: number): Promise<void> {
  const { id, payloadText, headers, priority, group, attempts, parts, place, at } = job;
  for (let part = 0; part < parts; part += 1) {
    const bytes = await from.parts.get(id, part);
    if (bytes !== null) await to.parts.put(id, part, bytes, PART_TTL_MS);
  }
  const delayMs = place === 'delayed' ? Math.max(0, (at ?? 0) - now) : 0;
  const payload = new JsonText(payloadText);
  await to.enqueue({ id, payload, headers, priority, group, attempts, parts, delayMs });
}
