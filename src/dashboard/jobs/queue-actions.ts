// Actions on whole job queues.

import type { ApiJob, ApiJobState, Queue, QueueList } from '../../gateway/api-types.js';
import { ACTIONS, type ActionRoute } from '../actions.js';
import { confirmAction, optionalNumber } from '../components/dialog.js';
import { api, hasStatus } from '../connection.js';
import {
  changeInBatches,
  countOrReport,
  listIds,
  type ResultWords,
  resultText,
} from '../counted.js';
import { pluralize } from '../format.js';
import { RawPayload } from '../payload.js';
import { notify } from '../shell/notification.js';

/** A longer timeout, because the first scan of thousands of queues is slow. */
export const LIST_TIMEOUT_MS = 10_000;
export const RETRY_TEXT =
  'Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.';
export const RETRY_WORDS: ResultWords = {
  done: 'run again',
  skips: 'no longer dead, or a child job has failed',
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

/** Without `place`, lists the jobs of all states. */
export function listJobIds(queue: string, place?: ApiJobState): Promise<string[]> {
  return listIds(`${queuePath(queue)}/ids`, { place });
}

export async function changeJobs(
  route: ActionRoute,
  input: Readonly<Record<string, unknown>>,
): Promise<number> {
  return (await api.change<{ count: number }>(route, input)).count;
}

/** Takes the IDs by queue, and reports the result. */
async function retryJobs(dead: ReadonlyMap<string, readonly string[]>): Promise<void> {
  let changed = 0;
  for (const [queue, ids] of dead) {
    changed += await changeInBatches(ids, (batch) =>
      changeJobs(ACTIONS.runJobs, { queue, job_ids: batch, place: 'dead' }),
    );
  }
  notify(resultText(changed, [...dead.values()].flat().length, 'job', RETRY_WORDS));
}

export async function retryDeadJobs({ name }: Queue): Promise<boolean> {
  const path = `${queuePath(name)}/jobs?place=dead&brief=true&newest=true&limit=1`;
  const reading = api.get<{ jobs: readonly ApiJob[] }>(path).catch(() => null);
  const loaded = await countOrReport(Promise.all([listJobIds(name, 'dead'), reading]));
  if (loaded === null) return false;
  const [ids, latest] = loaded;
  const reason = latest?.jobs[0]?.reason;
  return confirmAction({
    title: `Retry ${pluralize(ids.length, 'dead job')} of ${name}`,
    text: reason ? `The last one failed with "${reason}". ${RETRY_TEXT}` : RETRY_TEXT,
    verb: 'Retry',
    run: () => retryJobs(new Map([[name, ids]])),
  });
}

/** The IDs of the dead jobs, by queue. */
async function listAllDeadJobs(): Promise<Map<string, string[]>> {
  const dead = new Map<string, string[]>();
  for (const { name, dlq } of await listQueues(RETRY_QUEUES_MAX)) {
    if (dlq > 0) dead.set(name, await listJobIds(name, 'dead'));
  }
  return dead;
}

export async function retryAllQueues(): Promise<boolean> {
  const dead = await countOrReport(listAllDeadJobs());
  if (dead === null) return false;
  const queues = dead.size;
  const jobs = [...dead.values()].reduce((sum, ids) => sum + ids.length, 0);
  return confirmAction({
    title: `Retry ${pluralize(jobs, 'dead job')} of ${pluralize(queues, 'queue')}`,
    text: RETRY_TEXT,
    verb: 'Retry',
    run: () => retryJobs(dead),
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

async function deleteWithJobs(queue: string, ids: readonly string[]): Promise<void> {
  await changeInBatches(ids, (batch) => changeJobs(ACTIONS.deleteJobs, { queue, job_ids: batch }));
  await api.change(ACTIONS.deleteQueue, { queue, only_empty: 'true' }).catch((error: unknown) => {
    if (!hasStatus(error, 409)) throw error;
    throw new Error(
      'The counted jobs were deleted. The queue stays, because it has other jobs now.',
    );
  });
}

export async function deleteQueue({ name, problem }: Queue): Promise<boolean> {
  const isUsable = problem === undefined;
  const ids = isUsable ? await countOrReport(listJobIds(name)) : [];
  if (ids === null) return false;
  const jobs = pluralize(ids.length, 'job');
  return confirmAction({
    title: `Delete ${name}`,
    text: isUsable
      ? `This deletes ${jobs} permanently. Adding a job recreates the queue.`
      : 'This is not a usable job queue. Keys written by other programs are kept.',
    verb: 'Delete queue',
    isDestructive: true,
    run: () =>
      isUsable ? deleteWithJobs(name, ids) : api.change(ACTIONS.deleteQueue, { queue: name }),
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
