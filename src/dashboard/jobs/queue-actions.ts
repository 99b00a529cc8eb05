// Actions on whole job queues.

import type { ApiJob, Queue, QueueList } from '../../gateway/api-types.js';
import { confirmAction } from '../components/dialog.js';
import { api } from '../connection.js';
import { pluralize } from '../format.js';
import { RawPayload } from '../payload.js';
import { notify } from '../shell/notification.js';

/** A longer timeout, because the first scan of thousands of queues is slow. */
export const LIST_TIMEOUT_MS = 10_000;
export const RETRY_TEXT =
  'Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.';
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

export async function retryDeadJobs({ name, dlq }: Queue): Promise<boolean> {
  const path = `${queuePath(name)}/jobs?place=dead&brief=true&newest=true&limit=1`;
  const latest = await api.get<{ jobs: readonly ApiJob[] }>(path).catch(() => null);
  const reason = latest?.jobs[0]?.reason;
  return confirmAction({
    title: `Retry ${pluralize(dlq, 'dead job')} of ${name}`,
    text: reason ? `The last one failed with "${reason}". ${RETRY_TEXT}` : RETRY_TEXT,
    verb: 'Retry',
    run: () => api.change('retryJobs', { queue: name }),
    done: `The dead jobs of ${name} run again.`,
  });
}

export function retryAllQueues({ queues, jobs }: QueueList['failed']): Promise<boolean> {
  return confirmAction({
    title: `Retry ${pluralize(jobs, 'dead job')} of ${pluralize(queues, 'queue')}`,
    text: RETRY_TEXT,
    verb: 'Retry',
    run: async () => {
      for (const { name, dlq } of await listQueues(RETRY_QUEUES_MAX)) {
        if (dlq > 0) await api.change('retryJobs', { queue: name });
      }
    },
    done: `The dead jobs of ${pluralize(queues, 'queue')} run again.`,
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
    run: () => api.change(paused ? 'resumeQueue' : 'pauseQueue', { queue: name }),
    done: paused ? `${name} was resumed.` : `${name} is paused.`,
  });
}

export function deleteQueue(queue: Queue): Promise<boolean> {
  const { name, problem, ready, delayed, held, inflight, dlq } = queue;
  const jobs = pluralize(ready + delayed + held + inflight + dlq, 'job');
  return confirmAction({
    title: `Delete ${name}`,
    text:
      problem === undefined
        ? `This deletes ${jobs} permanently. Adding a job recreates the queue.`
        : 'This is not a usable job queue. Keys written by other programs are kept.',
    verb: 'Delete queue',
    isDestructive: true,
    run: () => api.change('deleteQueue', { queue: name }),
    done: `${name} was deleted.`,
  });
}

export function addJob(queue: string, payload = '', priority = 5): Promise<boolean> {
  return confirmAction({
    title: `Add a job to ${queue}`,
    text: 'It runs as soon as a worker is free.',
    verb: 'Add',
    fields: [
      { name: 'payload', label: 'Payload (JSON)', type: 'long', value: payload },
      { name: 'priority', label: 'Priority (0 to 9)', value: String(priority) },
    ],
    run: (values) =>
      api.change('addJob', {
        queue,
        payload: new RawPayload(values.payload!),
        priority: Number(values.priority),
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
    await api.change('addJob', { queue, payload });
    const { jobs } = await api.change<{
      jobs: readonly { id: string; lease_id: string }[];
    }>('leaseJobs', { queue, max_jobs: 1 });
    for (const { id, lease_id } of jobs) {
      await api.change('endJob', { job_id: id, lease_id });
    }
    const ms = Math.round(performance.now() - started);
    notify(`The test job was stored, given to a worker and acknowledged in ${ms} ms.`);
    // If a concurrent test has a job in the queue, that test deletes the queue.
    await api.change('deleteQueue', { queue, only_empty: 'true' }).catch(() => {});
  } catch (error) {
    notify(`The test job failed: ${(error as Error).message}`);
  }
}
