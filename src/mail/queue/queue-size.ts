// Estimates how much room the mail queue takes in the store. A running total would drift, since
// the job library changes the queue without updating it. So the size is extrapolated from a
// random sample of jobs, at a cost that does not grow with the queue.

import type { QueueKeys } from '../../client/jobs/keys.js';
import { type JobRecord, loadStates, readStates } from '../../client/jobs/records.js';
import type { StoreCommands } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import { messageIdOf } from './bodies.js';
import { PART_BYTES } from './queue.js';
import { isBounceLane, scopeDigestIn } from './sender-lane.js';
import { withoutSource } from './source-groups.js';

/** A shorter queue is counted in full. */
const SAMPLE_JOBS = 500;
/** Memory per job for its state and index entries. */
const JOB_OVERHEAD_BYTES = 300;
/** Memory for the key and the handle of a value on disk. */
const HANDLE_BYTES = 300;
const DISK_BLOCK_BYTES = 4096;

export interface QueueSize {
  readonly bytes: number;
  /** The memory and the disk space that the queue takes in a store that keeps bodies on disk. */
  readonly memoryBytes: number;
  readonly diskBytes: number;
}

export interface MeasuredQueue extends QueueSize {
  /** By the digest of the login scope (sender-lane.ts). Bounces belong to no scope. */
  readonly bytesByScope: ReadonlyMap<string, number>;
}

export const EMPTY_QUEUE: MeasuredQueue = {
  bytes: 0,
  memoryBytes: 0,
  diskBytes: 0,
  bytesByScope: new Map(),
};

/** Failed messages are not counted: they have no body, and delivery cannot remove them. */
export async function queueSize(store: StoreCommands, namespace: string): Promise<MeasuredQueue> {
  const [messages, bodies] = await Promise.all([
    sampleJobs(store, new QueueLayout(namespace).messages),
    sampleJobs(store, new QueueLayout(namespace).bodies),
  ]);
  const bytesByScope = new Map<string, number>();
  const total = { ...EMPTY_QUEUE, bytesByScope };
  const charge = (scope: string, scale: number, bytes: number): void => {
    bytesByScope.set(scope, (bytesByScope.get(scope) ?? 0) + scale * (JOB_OVERHEAD_BYTES + bytes));
  };
  const add = (scale: number, { data }: JobRecord, bytes: number, valueKeys: number): void => {
    const blocks = valueKeys === 0 ? 0 : Math.ceil(bytes / DISK_BLOCK_BYTES);
    const residentBytes = (data?.length ?? 0) + valueKeys * HANDLE_BYTES;
    total.bytes += scale * (JOB_OVERHEAD_BYTES + bytes);
    total.memoryBytes += scale * (JOB_OVERHEAD_BYTES + residentBytes);
    total.diskBytes += scale * blocks * DISK_BLOCK_BYTES;
  };
  for (const { state } of messages.jobs) {
    add(messages.scale, state, state.size, state.data === null ? 1 : 0);
    if (!isBounceLane(state.lane)) charge(scopeDigestIn(state.lane), messages.scale, state.size);
  }
  for (const { state } of bodies.jobs) {
    const bytes = bodyBytes(state);
    add(bodies.scale, state, bytes, state.job.parts);
    charge(/"scope":"(\d+)"/.exec(state.data ?? '')?.[1] ?? '', bodies.scale, bytes);
  }
  return { ...total, bytes: Math.round(total.bytes) };
}

/** The bytes of each job group. A body that several jobs share counts in full for each. */
export async function bytesByGroup(
  store: StoreCommands,
  namespace: string,
): Promise<Map<string, number>> {
  const { jobs, scale } = await sampleJobs(store, new QueueLayout(namespace).messages);
  const ids = jobs.flatMap(({ id }) => [id, messageIdOf(id)]);
  const bodies = await loadStates(store, new QueueLayout(namespace).bodies, ids);
  const groups = new Map<string, number>();
  for (const [at, { state }] of jobs.entries()) {
    const body = bodies[2 * at] ?? bodies[2 * at + 1];
    const bytes = JOB_OVERHEAD_BYTES + state.size + (body ? bodyBytes(body) : 0);
    const group = withoutSource(state.job.group);
    groups.set(group, (groups.get(group) ?? 0) + scale * bytes);
  }
  return groups;
}

/** A body that an early release stored has no size. Its last part is half full on average. */
function bodyBytes({ data, job }: JobRecord): number {
  return Number(/"bytes":(\d+)/.exec(data ?? '')?.[1] ?? (job.parts - 0.5) * PART_BYTES);
}

/** Each job of the sample stands for `scale` jobs of the queue. */
async function sampleJobs(
  store: StoreCommands,
  keys: QueueKeys,
): Promise<{ jobs: { id: string; state: JobRecord }[]; scale: number }> {
  const key = keys.named('state');
  const count = Number(await store.command('hlen', key));
  if (count === 0) return { jobs: [], scale: 1 };
  const reply = (await store.command('hrandfield', key, SAMPLE_JOBS, 'WITHVALUES')) as string[];
  const pairs = reply.flat();
  const states = readStates(pairs.filter((_, at) => at % 2 === 1));
  const jobs = states.flatMap((state, at) =>
    state === null || state.isDead ? [] : [{ id: pairs[2 * at]!, state }],
  );
  return { jobs, scale: states.length < SAMPLE_JOBS ? 1 : count / states.length };
}
