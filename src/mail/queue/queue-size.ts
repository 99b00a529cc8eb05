// Estimates how much of the store's memory the mail queue takes. A running total would drift, since
// nodes of older versions change the queue without updating it. So the size is extrapolated from a
// random sample of jobs, at a cost that does not grow with the queue.

import { QueueKeys } from '../../client/jobs/keys.js';
import { type JobRecord, readStates } from '../../client/jobs/records.js';
import type { JobStore } from '../../client/jobs/store.js';
import { PART_BYTES } from './queue.js';

type Commands = Pick<JobStore, 'command'>;

/** A shorter queue is counted in full. */
const SAMPLE_JOBS = 500;
/** Memory per job for its state and index entries. */
const JOB_OVERHEAD_BYTES = 300;

/** Failed messages are not counted: they have no body, and delivery cannot remove them. */
export async function queueBytes(store: Commands, namespace: string): Promise<number> {
  const [messages, bodies] = await Promise.all([
    sumOver(store, new QueueKeys(namespace, 'q'), ({ size }) => size),
    sumOver(store, new QueueKeys(namespace, 'bodies'), bodyBytes),
  ]);
  return Math.round(messages + bodies);
}

/** Older versions do not record the size of a body. Its last part is half full on average. */
function bodyBytes({ data, job }: JobRecord): number {
  return Number(/"bytes":(\d+)/.exec(data ?? '')?.[1] ?? (job.parts - 0.5) * PART_BYTES);
}

async function sumOver(
  store: Commands,
  keys: QueueKeys,
  bytesOf: (state: JobRecord) => number,
): Promise<number> {
  const key = keys.named('state');
  const count = Number(await store.command('hlen', key));
  if (count === 0) return 0;
  const pairs = (await store.command('hrandfield', key, SAMPLE_JOBS, 'WITHVALUES')) as string[];
  const sample = readStates(pairs.flat().filter((_, at) => at % 2 === 1));
  let sum = 0;
  for (const state of sample) {
    if (state !== null && !state.isDead) sum += JOB_OVERHEAD_BYTES + bytesOf(state);
  }
  return sample.length < SAMPLE_JOBS ? sum : (sum * count) / sample.length;
}
