// Actions on whole job queues.

import type { ApiJob, ApiJobState, Queue, QueueList, Schedule } from '../../gateway/api-types.js';
import { ACTIONS, type ActionRoute } from '../actions.js';
import { asShown, type Precondition } from '../as-shown.js';
import { confirmAction, optionalNumber } from '../components/dialog.js';
import type { CountedItems } from '../components/work-list.js';
import { api, hasStatus } from '../connection.js';
import {
  changeInBatches,
  countOrReport,
  listIds,
  type ResultWords,
  resultText,
} from '../counted.js';
import { pluralize, sum } from '../format.js';
import { RawPayload } from '../payload.js';
import { notify } from '../shell/notification.js';

/** A longer timeout, because the first scan of thousands of queues is slow. */
export const LIST_TIMEOUT_MS = 10_000;
export const RETRY_TEXT =
  'Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.';
export const RETRY_WORDS: ResultWords = {
  done: 'run again',
  skips: 'no longer dead, failed again, or a child job has failed',
};
const COPY_TEXT =
  'It gets the group, headers and attempt limit of the original, but not its parts or child jobs.';
/** Maximum number of queues that "Retry all dead jobs" covers. */
const RETRY_QUEUES_MAX = 1000;
/** The temporary queue for test jobs. */
const TEST_QUEUE = 'dashboard-test';

export function queuePath(queue: string): string {
  return `v1/queues/${encodeURIComponent(queue)}`;
}

export async function listQueues(limit: number): Promise<readonly Queue[]> {
  return (await api.get<QueueList>(`v1/queues/?stats=true&limit=${limit}`, LIST_TIMEOUT_MS)).queues;
}

/** For dead jobs, it also tells the time and the reason of the latest failure. */
export async function countJobs(
  queue: string,
  place: ApiJobState,
): Promise<CountedItems & { readonly reason?: string | undefined }> {
  const ids = await listIds(`${queuePath(queue)}/ids`, { place });
  if (place !== 'dead') return { ids };
  const path = `${queuePath(queue)}/jobs?place=dead&brief=true&newest=true&limit=1`;
  const [latest] = (await api.get<{ jobs: readonly ApiJob[] }>(path, LIST_TIMEOUT_MS)).jobs;
  return { ids, failedUntil: latest?.at ?? 0, reason: latest?.reason };
}

export async function changeJobs(
  route: ActionRoute,
  input: Readonly<Record<string, unknown>>,
): Promise<number> {
  try {
    return (await api.change<{ count: number }>(route, input)).count;
  } catch (error) {
    // A member of 0.13.0 refuses this field, and can check only the state.
    if (!hasStatus(error, 400) || !/unknown fields: failed_until;/.test(String(error))) throw error;
    return changeJobs(route, { ...input, failed_until: undefined });
  }
}

/** Changes those of the counted jobs that are still in `place`. */
function changeCounted(
  route: ActionRoute,
  queue: string,
  place: ApiJobState,
  { ids, failedUntil }: CountedItems,
): Promise<number> {
  return changeInBatches(ids, (batch) =>
    changeJobs(route, { queue, job_ids: batch, place, failed_until: failedUntil }),
  );
}

/** Without `name`, counts the dead jobs of all queues. */
async function countDeadJobs(name?: string) {
  const failing = name ? [{ name }] : (await listQueues(RETRY_QUEUES_MAX)).filter(({ dlq }) => dlq);
  const counted = [];
  for (const { name: queue } of failing)
    counted.push({ queue, ...(await countJobs(queue, 'dead')) });
  return counted;
}

/** Without `name`, covers all queues. */
export async function retryDeadJobs(name?: string): Promise<void> {
  const queues = await countOrReport(countDeadJobs(name));
  if (queues === null) return;
  const total = sum(queues.map(({ ids }) => ids.length));
  const reason = name && queues[0]?.reason;
  await confirmAction({
    title: `Retry ${pluralize(total, 'dead job')} of ${name ?? pluralize(queues.length, 'queue')}`,
    text: reason ? `The last one failed with "${reason}". ${RETRY_TEXT}` : RETRY_TEXT,
    verb: 'Retry',
    async run() {
      let changed = 0;
      for (const jobs of queues)
        changed += await changeCounted(ACTIONS.runJobs, jobs.queue, 'dead', jobs);
      notify(resultText(changed, total, 'job', RETRY_WORDS));
    },
  });
}

export function togglePause({ name, paused }: Queue): Promise<boolean> {
  const verb = paused ? 'Resume' : 'Pause';
  return confirmAction({
    title: `${verb} ${name}`,
    text: paused
      ? 'Workers get its jobs again.'
      : 'Workers get no more jobs of this queue until it is resumed. New jobs are kept, and running ones finish.',
    verb,
    run: () =>
      api.change(paused ? ACTIONS.resumeQueue : ACTIONS.pauseQueue, {
        queue: name,
        only_existing: true,
      }),
    done: paused ? `${name} was resumed.` : `${name} is paused.`,
  });
}

/** Jobs move between the active states by themselves, so those are counted together. */
async function countQueue(queue: string) {
  const [dead, held] = await Promise.all([countJobs(queue, 'dead'), countJobs(queue, 'held')]);
  const resting = new Set([...dead.ids, ...held.ids]);
  const all = await listIds(`${queuePath(queue)}/ids`);
  const active = { ids: all.filter((id) => !resting.has(id)) };
  // Parents are held, and go first: the deletion of a child would make its parent dead.
  const byState = { held, dead, ready: active, leased: active, delayed: active };
  return { total: all.length, byState, schedules: await scheduleNames(queue) };
}

async function scheduleNames(queue: string): Promise<string[]> {
  const { schedules } = await api.get<{ schedules: Schedule[] }>(`${queuePath(queue)}/schedules`);
  return schedules.map(({ name }) => name).sort();
}

async function deleteWithJobs(queue: string, byState: Record<ApiJobState, CountedItems>) {
  for (const [place, jobs] of Object.entries(byState))
    await changeCounted(ACTIONS.deleteJobs, queue, place as ApiJobState, jobs);
  await api.change(ACTIONS.deleteQueue, { queue, only_empty: 'true' }).catch((error: unknown) => {
    if (!hasStatus(error, 409)) throw error;
    throw new Error(
      'The queue stays, because some jobs are new or have changed. The others were deleted.',
    );
  });
}

export async function deleteQueue({ name }: Queue): Promise<boolean> {
  const counted = await countOrReport(countQueue(name));
  if (counted === null) return false;
  const { total, schedules } = counted;
  const also = schedules.length > 0 ? ` and ${pluralize(schedules.length, 'schedule')}` : '';
  return confirmAction({
    title: `Delete ${name}`,
    text: `This deletes ${pluralize(total, 'job')}${also} permanently. Adding a job recreates the queue.`,
    verb: 'Delete queue',
    isDestructive: true,
    requires: asShown({ data: schedules, read: () => scheduleNames(name) }, (names) => names),
    run: () => deleteWithJobs(name, counted.byState),
    done: `${name} was deleted.`,
  });
}

export function deleteUnusableQueue(name: string, requires: Precondition): Promise<boolean> {
  return confirmAction({
    title: `Delete ${name}`,
    text: 'This is not a usable job queue. Keys written by other programs are kept.',
    verb: 'Delete queue',
    isDestructive: true,
    requires,
    run: () => api.change(ACTIONS.deleteQueue, { queue: name }),
    done: `${name} was deleted.`,
  });
}

export interface JobDetails extends ApiJob {
  readonly headers: Readonly<Record<string, string>>;
  readonly payload: string;
  readonly stack?: string;
}

/** With `original`, adds a copy of that job. */
export function addJob(queue: string, original?: JobDetails): Promise<boolean> {
  const { payload = '', priority = 5, group, headers, max_retries } = original ?? {};
  return confirmAction({
    title: `Add a job to ${queue}`,
    text: `It runs as soon as a worker is free. ${original ? COPY_TEXT : ''}`,
    verb: 'Add',
    fields: [
      { name: 'payload', label: 'Payload (JSON)', type: 'long', value: payload },
      {
        name: 'priority',
        label: 'Priority (0 to 9)',
        value: String(priority),
        hint: 'Default: 5.',
      },
    ],
    run: (values) =>
      api.change(ACTIONS.addJob, {
        queue,
        payload: new RawPayload(values.payload!),
        priority: optionalNumber(values, 'priority'),
        group,
        headers,
        max_retries,
      }),
    done: '1 job added.',
  });
}

/** Enqueues, leases and acknowledges a test job. */
export async function runTestJob(): Promise<void> {
  const queue = TEST_QUEUE;
  const started = performance.now();
  try {
    const payload = { sent: new Date().toISOString() };
    await api.change(ACTIONS.addJob, { queue, payload });
    const { jobs } = await api.change<{
      jobs: readonly { id: string; lease_id: string }[];
    }>(ACTIONS.leaseJobs, { queue, max_jobs: 1 });
    for (const { id, lease_id } of jobs) {
      await api.change(ACTIONS.endJob, { job_id: id, lease_id });
    }
    const ms = Math.round(performance.now() - started);
    notify(`The test job was stored, given to a worker and acknowledged in ${ms} ms.`);
    // If a concurrent test has a job in the queue, that test deletes the queue.
    await api.change(ACTIONS.deleteQueue, { queue, only_empty: 'true' }).catch(() => {});
  } catch (error) {
    notify(`The test job failed: ${(error as Error).message}`);
  }
}
