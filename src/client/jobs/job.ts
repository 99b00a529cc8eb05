// The public job types, and the validation and encoding of new jobs.

import { OperationalError } from '../../base/errors.js';
import {
  aBoolean,
  anObject,
  anyValue,
  type OptionKinds,
  orNull,
  requireOptions,
} from '../../base/library/options.js';
import { type Entropy, systemEntropy } from '../../platform/crypto/entropy.js';
import { epochMsOf, type PointInTime } from '../../platform/time/iso-time.js';
import { DETAILS_PREFIX } from './failure-reason.js';
import { JOURNAL, type Journaled } from './journal.js';
import { JsonText } from './json-text.js';
import type { KeysOfJob } from './keys.js';
import { LANE } from './lanes.js';
import { HELD_UNTIL, INLINE_BYTES_MAX } from './lua.js';
import { FOREIGN_PART, type ForeignPart } from './parts.js';

export interface NewJob<Payload = unknown> {
  /** Any JSON value, up to 256 KiB including the headers. A JsonText is stored verbatim. */
  readonly payload: Payload | JsonText;
  readonly headers?: Readonly<Record<string, string>>;
  /** 0 to 9; higher priorities run first. Default: 5 */
  readonly priority?: number;
  /** Delay before the job becomes ready. Default: 0 */
  readonly delayMs?: number;
  /**
   * The earliest start, by the store's clock: a Date, Unix ms, a Temporal instant or zoned time, or
   * an ISO 8601 string. A time without an offset is local, and a date alone is midnight UTC.
   */
  readonly runAt?: PointInTime;
  /** No worker gets the job until `admin.release()` is called for it. Overrides `delayMs`. */
  readonly held?: boolean;
  /**
   * Attempts before the job moves to the dead-letter queue, 1 to 1,000. Default: 20, which outlasts
   * an hour-long outage with the default backoff.
   */
  readonly attempts?: number;
  /** A fairness key, such as a tenant. Groups are served round-robin and can have limits. */
  readonly group?: string;
  /** Deduplicates jobs with the same key for the queue's `idempotencyMs`. */
  readonly idempotencyKey?: string;
  /** Enqueueing does nothing if this id is already in the queue. Default: a random UUID */
  readonly id?: string;
  /** Number of large values stored for this job with `queue.parts.put()`. Default: 0 */
  readonly parts?: number;
  /** Stores the handler's return value for JobQueue.result(). Default: false */
  readonly keepResult?: boolean;
  /** Jobs that must complete before this job starts. See JobQueue.childResults(). */
  readonly children?: readonly Omit<NewJob<Payload>, 'idempotencyKey'>[];
  /** Runs the job even if a child dies or is deleted. By default the job is dead-lettered then. */
  readonly evenIfChildrenDie?: boolean;
}

/** Identifies a worker's lease on a job. */
export interface Lease extends KeysOfJob {
  /** A fencing token: a number that increases with each lease of the job. */
  readonly token: string;
}

export interface JobData<Payload = unknown> {
  readonly payload: Payload;
  readonly headers: Readonly<Record<string, string>>;
  /** Enqueue time in ms, on the producer's clock. */
  readonly enqueuedAt: number;
}

/** Job data as read from the store. */
export interface StoredData<Payload = unknown> extends JobData<Payload> {
  /** The payload's original JSON, which preserves numbers that JavaScript would round. */
  readonly payloadText: string;
  /** True if a caller or a parent job needs the handler's return value. */
  readonly keepsResult: boolean;
  /** Number of child jobs. Their results are stored as this job's last parts. */
  readonly children: number;
}

export interface Job<Payload = unknown> extends Required<Lease>, StoredData<Payload> {
  readonly priority: number;
  readonly group: string;
  /** Number of failed attempts so far. */
  readonly tries: number;
  readonly attempts: number;
  /** Why the last attempt failed. */
  readonly reason: string;
}

/** Limits per call of the enqueue script. A single flow may exceed the byte limit. */
const BATCH_JOBS_MAX = 1_000;
const BATCH_BYTES_MAX = 1024 * 1024;

/** Splits flows into batches for the enqueue script, keeping each parent with its children. */
export function splitIntoSteps(flows: readonly PreparedJob[][]): PreparedJob[][][] {
  const steps: PreparedJob[][][] = [];
  let jobs = BATCH_JOBS_MAX;
  let bytes = 0;
  for (const flow of flows) {
    const size = flow.reduce((sum, job) => sum + job.size, 0);
    if (jobs + flow.length > BATCH_JOBS_MAX || bytes + size > BATCH_BYTES_MAX) {
      steps.push([]);
      [jobs, bytes] = [0, 0];
    }
    steps.at(-1)!.push(flow);
    jobs += flow.length;
    bytes += size;
  }
  return steps;
}

/** A validated job, encoded for the enqueue script. */
export interface PreparedJob extends KeysOfJob, Journaled {
  readonly idempotencyKey: string | undefined;
  /** True if the job has no delay. */
  readonly isReady: boolean;
  /** Script arguments; see lua/adding.lua. */
  readonly args: readonly (string | number)[];
  readonly size: number;
}

/** Size limit of payload and headers. Store larger values as parts. */
export const DATA_BYTES_MAX = 256 * 1024;
export const DELAY_MS_MAX = 10 * 365 * 86_400_000;
export const PARTS_MAX = 4_000;
const REASON_LENGTH_MAX = 500;
const STACK_LENGTH_MAX = 2_000;
const IDENTIFIER_PATTERN = /^[!-~]{1,200}$/;

export function invalidJobError(message: string): OperationalError {
  return new OperationalError('E_JOB', message);
}

/** Throws E_JOB unless `value` is an integer in the range. */
export function integer(what: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalidJobError(`${what} must be an integer from ${min} to ${max}, not ${String(value)}`);
}

/** Throws E_JOB unless `value` is safe in the store's space-separated records. */
export function checkIdentifier(what: string, value: string): string {
  if (typeof value === 'string' && IDENTIFIER_PATTERN.test(value)) return value;
  throw invalidJobError(`${what} must be 1 to 200 printable ASCII characters without spaces`);
}

/** The failure history of a job that is migrated into the queue. */
export interface FailureHistory {
  /** Failed attempts. */
  readonly tries: number;
  /** Why the last attempt failed. */
  readonly reason: string;
}

/** `part` is the index of the parent's attachment (parts.ts) that receives the child's result. */
interface ParentLink {
  readonly id: string;
  readonly part: number;
  readonly isTolerant: boolean;
  readonly grandparent: ParentLink | undefined;
}

/** Prepares a job, followed by its descendants. `resultMs` is the TTL of kept results. */
export function prepareJobTree(
  job: NewJob,
  now: number,
  resultMs: number,
  entropy: Entropy = systemEntropy,
  parent?: ParentLink,
): PreparedJob[] {
  requireOptions('E_JOB', 'enqueue(job)', job, JOB_KINDS, JOB_SYNONYMS);
  const { children = [], parts = 0, evenIfChildrenDie: isTolerant = false } = job;
  if (children.length === 0 && parent === undefined && job.keepResult !== true) {
    return [prepare(job, now, NO_FAILURES, entropy)];
  }
  if (children.length > 0 && (job.delayMs ?? 0) > 0) {
    throw invalidJobError('a job with children starts when they complete; delayMs must be 0');
  }
  if (children.length > 0 && job.held === true)
    throw invalidJobError('a job with children cannot be held');
  for (const child of children) {
    if (!isOwnAncestor(child, job, parent)) continue;
    throw invalidJobError(`the child ${child.id} has the id of its ancestor; expected another id`);
  }
  const ms = job.keepResult === true ? resultMs : 0;
  const part = parent === undefined ? '0' : `${parent.part}${parent.isTolerant ? '?' : ''}`;
  const link = `${children.length > 0 ? 1 : 0} ${ms} ${part} ${parent?.id ?? ''}`;
  const own = prepare(job, now, NO_FAILURES, entropy, link);
  const others = children.map((child, at) => {
    if ((child as NewJob).idempotencyKey !== undefined) {
      throw invalidJobError('a child job cannot have an idempotencyKey');
    }
    return prepareJobTree(child, now, resultMs, entropy, {
      id: own.id,
      part: parts + at,
      isTolerant,
      grandparent: parent,
    });
  });
  const flow = [own, ...others.flat()];
  if (flow.length <= BATCH_JOBS_MAX) return flow;
  throw invalidJobError(`the flow has ${flow.length} jobs; the limit is ${BATCH_JOBS_MAX}`);
}

function isOwnAncestor({ id }: NewJob, parent: NewJob, grandparent?: ParentLink): boolean {
  for (let ancestor = grandparent; ancestor !== undefined; ancestor = ancestor.grandparent) {
    if (ancestor.id === id) return true;
  }
  return id !== undefined && id === parent.id;
}

const JOB_KINDS: OptionKinds<NewJob> = {
  payload: anyValue,
  headers: anObject,
  priority: anyValue,
  delayMs: anyValue,
  runAt: anyValue,
  held: orNull(aBoolean),
  attempts: anyValue,
  group: anyValue,
  idempotencyKey: anyValue,
  id: anyValue,
  parts: anyValue,
  keepResult: orNull(aBoolean),
  children: { expected: 'an array of jobs', fits: Array.isArray },
  evenIfChildrenDie: orNull(aBoolean),
};
const JOB_SYNONYMS = {
  data: 'payload',
  jobId: 'id',
  startAfter: 'runAt',
  maxAttempts: 'attempts',
  retries: 'attempts',
};

/** Prepares the job that follows a failed one. */
export function prepareFollower(job: NewJob, now: number, entropy: Entropy): PreparedJob {
  requireOptions('E_JOB', 'nack(lease, { follower })', job, JOB_KINDS, JOB_SYNONYMS);
  if (job.children?.length) throw invalidJobError('a follower cannot have children');
  return prepare(job, now, NO_FAILURES, entropy);
}

const NO_FAILURES: FailureHistory = { tries: 0, reason: '' };

/** `link` encodes the job's parent, children and result TTL; see lua/adding.lua. */
export function prepare(
  job: NewJob & {
    readonly [LANE]?: string;
    readonly [JOURNAL]?: readonly string[];
    readonly [FOREIGN_PART]?: ForeignPart;
  },
  now: number,
  { tries, reason }: FailureHistory = NO_FAILURES,
  entropy: Entropy = systemEntropy,
  link = '',
): PreparedJob {
  const { payload, headers = {}, priority = 5, attempts = 20, idempotencyKey } = job;
  const children = job.children?.length ?? 0;
  const start = job.held === true ? HELD_UNTIL : encodeStart(job);
  for (const [name, value] of Object.entries(headers)) {
    if (typeof value !== 'string') throw invalidJobError(`header ${name} must be a string`);
  }
  const marks = link === '' ? undefined : { keepsResult: !/^\d 0 \S+ $/.test(link), children };
  const data = serializeJobData({ payload, headers, enqueuedAt: now }, marks);
  const id = job.id === undefined ? entropy.uuid() : checkIdentifier('id', job.id);
  const parts = integer('parts', job.parts ?? 0, 0, PARTS_MAX);
  if (idempotencyKey !== undefined) checkIdentifier('idempotencyKey', idempotencyKey);
  const size = Buffer.byteLength(data);
  const isInline = size <= INLINE_BYTES_MAX || isNamedLikeResult(id, link);
  const foreign = job[FOREIGN_PART];
  const suffix =
    (link === '' ? '' : ` ${link}`) +
    (foreign === undefined ? '' : `\n${Number(foreign.isConfirmed)}${foreign.key}`);
  const hasKeys = !isInline || parts > 0 || idempotencyKey !== undefined || suffix !== '';
  const keys = `${isInline ? 0 : 1} ${parts} ${idempotencyKey === undefined ? 0 : 1}`;
  const args = [
    id,
    `${9 - integer('priority', priority, 0, 9)}${job[LANE] ?? ''}`,
    job.group === undefined || job.group === '' ? '' : checkIdentifier('group', job.group),
    start,
    hasKeys ? keys + suffix : '',
    `${tries} ${integer('attempts', attempts, 1, 1_000)} ${size} ${parts + children} ${truncateReason(reason)}\n${data}`,
  ];
  const prepared = {
    id,
    parts,
    isInline,
    idempotencyKey,
    args,
    size,
    isReady: start === 0 && children === 0,
  };
  return job[JOURNAL] === undefined ? prepared : { ...prepared, [JOURNAL]: job[JOURNAL] };
}

/** The data key of a child `<parent>:1` would also be the key of one of its parent's results. */
function isNamedLikeResult(id: string, link: string): boolean {
  return link !== '' && /:\d+$/.test(id) && link.endsWith(` ${id.slice(0, id.lastIndexOf(':'))}`);
}

/** An empty form field and `isLater && time` mean that no time is set. */
export function hasRunAt(runAt: unknown): runAt is PointInTime {
  return runAt != null && runAt !== '' && runAt !== false;
}

/** Encodes when a job may start (lua/start-time.lua). */
export function encodeStart({
  delayMs,
  runAt,
}: Pick<NewJob, 'delayMs' | 'runAt'>): number | string {
  const delay = integer('delayMs', delayMs ?? 0, 0, DELAY_MS_MAX);
  if (!hasRunAt(runAt)) return delay;
  const time = epochMsOf(runAt);
  if (!Number.isNaN(time)) return `${delay}@${Math.min(Math.max(time, 0), HELD_UNTIL)}`;
  throw invalidJobError(`runAt is ${String(runAt)}; expected a Date, Unix ms or an ISO 8601 time`);
}

/** The reason, followed by each line of the stack trace after a tab (lua/state.lua). */
export function encodeFailure(reason: string, stack = ''): string {
  if (stack === '') return truncateReason(reason);
  // Lines are shortened first, so that a long error message leaves room for the frames.
  const shorten = (line: string): string =>
    line.slice(0, REASON_LENGTH_MAX).replaceAll('\t', '    ');
  const trace = stack.split(/\r?\n/, STACK_LENGTH_MAX).map(shorten).join('\t');
  const lastLine = stack.slice(stack.lastIndexOf('\n') + 1);
  const isCutOff = trace.length > STACK_LENGTH_MAX && lastLine.startsWith(DETAILS_PREFIX);
  const details = isCutOff ? `\t${shorten(lastLine)}` : '';
  return `${truncateReason(reason)}\t${trace.slice(0, STACK_LENGTH_MAX - details.length)}${details}`;
}

/** Shortens a failure reason to one line for the job's state record. */
function truncateReason(reason: string): string {
  return reason.replace(/\s+/g, ' ').slice(0, REASON_LENGTH_MAX);
}

/** Returns undefined for values without a JSON form, such as functions. */
function stringifyPayload(data: unknown): string | undefined {
  try {
    return JSON.stringify(data);
  } catch (error) {
    const isDeep = error instanceof RangeError;
    throw invalidJobError(
      `payload is not JSON: ${isDeep ? 'too many levels' : (error as Error).message}`,
    );
  }
}

export function payloadTextOf(payload: unknown): string {
  const text = payload instanceof JsonText ? payload.text : stringifyPayload(payload);
  if (text === undefined) throw invalidJobError('payload is missing');
  return text;
}

/** Serializes payload and headers for the store. Throws E_JOB if they are too large. */
export function serializeJobData(
  { payload, headers, enqueuedAt: at }: JobData,
  marks: { keepsResult?: boolean | undefined; children?: number | undefined } = {},
): string {
  const isText = payload instanceof JsonText;
  const text = payloadTextOf(payload);
  const { keepsResult = false, children = 0 } = marks;
  const isUsual = !keepsResult && children === 0;
  const rest = JSON.stringify(isUsual ? { headers, at } : { headers, keepsResult, children, at });
  let data = `{"payload":${text},${rest.slice(1)}`;
  let size = Buffer.byteLength(data);
  if (size > DATA_BYTES_MAX && isText) {
    data = `{"payload":${payload.compact},${rest.slice(1)}`;
    size = Buffer.byteLength(data);
  }
  if (size <= DATA_BYTES_MAX) return data;
  throw jobTooLargeError(size);
}

export function jobTooLargeError(size: number): OperationalError {
  return invalidJobError(`payload and headers have ${size} bytes; the limit is ${DATA_BYTES_MAX}`);
}
