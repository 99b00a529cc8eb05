// Moves jobs to another queue. The queues may be in different slots, so a move is not atomic: the
// job is held, added to the target under the same id, and then removed. An interrupted move leaves
// the job held, and can be repeated safely.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { JsonText } from './json-text.js';
import type { JobQueue } from './queue.js';
import type { JobInfo } from './queue-view.js';

/** Jobs per batch, which bounds the payloads in memory. */
const BATCH_SIZE = 50;
/** TTL of copied parts, in case the job is never added. */
const PART_TTL_MS = 600_000;

/**
 * Returns whether each job was moved. Missing, leased and awaited jobs are skipped. A moved job
 * keeps its remaining delay, and its attempts are reset.
 */
export async function moveJobs(
  from: JobQueue,
  to: JobQueue,
  ids: readonly string[],
): Promise<boolean[]> {
  const moved = new Set<string>();
  for (let at = 0; at < ids.length; at += BATCH_SIZE) {
    const batch = ids.slice(at, at + BATCH_SIZE);
    const awaited = await from.admin.areAwaited(batch);
    const some = await Promise.all(
      batch.filter((_, i) => !awaited[i]).map((id) => from.admin.get(id)),
    );
    for (const id of await moveBatch(from, to, some.filter(canMove))) moved.add(id);
  }
  return ids.map((id) => moved.has(id));
}

/** Corrupt jobs (enqueuedAt 0) cannot move. Nor can awaited jobs: callers watch this queue. */
function canMove(job: JobInfo | null): job is JobInfo {
  if (job === null || job.place === 'leased' || job.enqueuedAt === 0) return false;
  return !job.keepsResult && job.children === 0;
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
  const done = ours.filter((_, at) => added[at]?.status === 'fulfilled').map(({ id }) => id);
  await from.admin.remove(done);
  const failure = added.find((each) => each.status === 'rejected');
  if (failure === undefined) return done;
  const left = ours.filter(({ id }) => !done.includes(id));
  // Delayed jobs stay held, because releasing them would run them too early.
  const early = left.filter(({ place }) => place === 'ready').map(({ id }) => id);
  await from.admin.release(early);
  const many = left.length === 1 ? '1 job stays' : `${left.length} jobs stay`;
  const stay = `${many} in ${from.name}, delayed ones on hold`;
  throw new OperationalError('E_JOB', `${reasonOf(failure.reason)}; ${stay}`);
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
