// Moves jobs to another queue. That may be in another slot of a Redis Cluster, so it takes several
// steps: a job is held, added to the other queue under its id, and then removed. If that ends in
// between, the job is still held, and moving it again completes it.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { JsonText } from './json-text.js';
import type { JobQueue } from './queue.js';
import type { JobInfo } from './queue-view.js';

/** Their payloads are in memory at the same time. */
const AT_ONCE = 50;
/** For parts of a job that is not added after all. */
const PART_MS = 600_000;

/**
 * Resolves with whether each job was moved: it is there and not leased, and nobody waits for it.
 * It is ready in the other queue with all its attempts, or when its delay ends.
 */
export async function moveJobs(
  from: JobQueue,
  to: JobQueue,
  ids: readonly string[],
): Promise<boolean[]> {
  const moved = new Set<string>();
  for (let at = 0; at < ids.length; at += AT_ONCE) {
    const some = await Promise.all(ids.slice(at, at + AT_ONCE).map((id) => from.admin.get(id)));
    for (const id of await moveSome(from, to, some.filter(canMove))) moved.add(id);
  }
  return ids.map((id) => moved.has(id));
}

/** Without the time its data is damaged. Who waits for a job does so in this queue. */
function canMove(job: JobInfo | null): job is JobInfo {
  if (job === null || job.place === 'leased' || job.enqueuedAt === 0) return false;
  return !job.keepsResult && job.children === 0;
}

async function moveSome(
  from: JobQueue,
  to: JobQueue,
  jobs: readonly JobInfo[],
): Promise<readonly string[]> {
  const waiting = jobs.filter(({ place }) => place === 'ready' || place === 'delayed');
  const held = await from.admin.hold(waiting.map(({ id }) => id));
  // A worker was faster.
  const lost = new Set(waiting.filter((_, at) => held[at] !== true));
  const ours = jobs.filter((job) => !lost.has(job));
  const now = await from.admin.now();
  const added = await Promise.allSettled(ours.map((job) => addTo(to, from, job, now)));
  const done = ours.filter((_, at) => added[at]?.status === 'fulfilled').map(({ id }) => id);
  await from.admin.remove(done);
  const failure = added.find((each) => each.status === 'rejected');
  if (failure === undefined) return done;
  const left = ours.filter(({ id }) => !done.includes(id));
  // A delayed one would run too early.
  const early = left.filter(({ place }) => place === 'ready').map(({ id }) => id);
  await from.admin.release(early);
  const many = left.length === 1 ? '1 job stays' : `${left.length} jobs stay`;
  const stay = `${many} in ${from.name}, delayed ones on hold`;
  throw new OperationalError('E_JOB', `${reasonOf(failure.reason)}; ${stay}`);
}

async function addTo(to: JobQueue, from: JobQueue, job: JobInfo, now: number): Promise<void> {
  const { id, payloadText, headers, priority, group, attempts, parts, place, at } = job;
  for (let part = 0; part < parts; part += 1) {
    const bytes = await from.parts.get(id, part);
    if (bytes !== null) await to.parts.put(id, part, bytes, PART_MS);
  }
  const delayMs = place === 'delayed' ? Math.max(0, (at ?? 0) - now) : 0;
  const payload = new JsonText(payloadText);
  await to.enqueue({ id, payload, headers, priority, group, attempts, parts, delayMs });
}
