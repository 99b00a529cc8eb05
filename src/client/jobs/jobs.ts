// The export `helios-atlas/jobs`: job queues on Helios, Valkey or Redis.

export type { JobChanges } from './change.js';
export type { JobEvent, JobEventName, JobEvents } from './events.js';
export type { Job, Lease, NewJob } from './job.js';
export { JsonText } from './json-text.js';
export type { Limits } from './limits.js';
export { type EnqueueOutcome, PartialEnqueueError } from './producer.js';
export {
  EnqueueLimitedError,
  type Failure,
  JobQueue,
  type QueueOptions,
} from './queue.js';
export type { PurgeOptions, RemoveOptions } from './queue-admin.js';
export type { JobInfo, QueueStats } from './queue-view.js';
export { NoResultError, type ResultOptions } from './results.js';
export { JobSchedule, type RepeatedJob, type ScheduleOptions } from './schedule.js';
export { type JobStore, RedisJobStore } from './store.js';
export { type Handler, JobWorker, LEFT, type WorkerOptions } from './worker.js';
