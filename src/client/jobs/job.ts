// A job as callers see it, and the checks of a new one.

import { OperationalError } from '../../base/errors.js';
import { systemEntropy } from '../../platform/entropy.js';
import { JsonText } from './json-text.js';
import type { KeysOfJob } from './keys.js';
import { HELD_UNTIL, INLINE_BYTES_MAX } from './lua.js';

export interface NewJob<Payload = unknown> {
  /** Anything that JSON can express; a JsonText is stored as it is. */
  readonly payload: Payload | JsonText;
  readonly headers?: Readonly<Record<string, string>>;
  /** 0 to 9, the highest first; 5 by default. */
  readonly priority?: number;
  readonly delayMs?: number;
  /** No worker gets the job until `admin.release()` is called for it. Overrides `delayMs`. */
  readonly held?: boolean;
  /**
   * How often it may fail before it is dead. With the delays of the queue the default, 20, is
   * enough for an outage of an hour.
   */
  readonly attempts?: number;
  /** Such as a recipient's domain. Groups take turns, and may have limits of their own. */
  readonly group?: string;
  /** A second job with the same key is not added while the key is remembered. */
  readonly idempotencyKey?: string;
  /** A random UUID by default. A job whose id is in the queue already is not added again. */
  readonly id?: string;
  /** Number of large values that belong to the job, stored before (parts.ts). */
  readonly parts?: number;
  /** Somebody may wait for what the handler returns, with JobQueue.result(). */
  readonly keepResult?: boolean;
  /** Jobs that are done before this one begins. It gets their results with childResults(). */
  readonly children?: readonly Omit<NewJob<Payload>, 'idempotencyKey'>[];
  /** The job begins also if children have died. By default it dies with the first one. */
  readonly evenIfChildrenDie?: boolean;
}

/** What its holder proves a lease with. */
export interface Lease extends KeysOfJob {
  /** A number that is higher for each later lease of the job: a fencing token. */
  readonly token: string;
}

export interface JobData<Payload = unknown> {
  readonly payload: Payload;
  readonly headers: Readonly<Record<string, string>>;
  /** By the clock of the process that added the job, ms. */
  readonly enqueuedAt: number;
}

/** As it is in the store. */
export interface StoredData<Payload = unknown> extends JobData<Payload> {
  /** The payload as its sender wrote it. Numbers in `payload` are those of JavaScript. */
  readonly payloadText: string;
  /** Whether somebody wants to know what its handler returns. */
  readonly keepsResult: boolean;
  /** Number of jobs that were done before it; their results are the last ones of its parts. */
  readonly children: number;
}

export interface Job<Payload = unknown> extends Required<Lease>, StoredData<Payload> {
  readonly priority: number;
  readonly group: string;
  /** Failed attempts until now. */
  readonly tries: number;
  readonly attempts: number;
  /** Why the last attempt failed. */
  readonly reason: string;
}

/** Most jobs, and about the most bytes, that one step adds. */
const STEP_JOBS = 1_000;
const STEP_BYTES = 1024 * 1024;

/** Splits jobs with their children into steps. Those who wait for each other stay together. */
export function stepsOf(families: readonly PreparedJob[][]): PreparedJob[][][] {
  const steps: PreparedJob[][][] = [];
  let jobs = STEP_JOBS;
  let bytes = 0;
  for (const family of families) {
    const size = family.reduce((sum, job) => sum + job.size, 0);
    if (jobs + family.length > STEP_JOBS || bytes + size > STEP_BYTES) {
      steps.push([]);
      [jobs, bytes] = [0, 0];
    }
    steps.at(-1)!.push(family);
    jobs += family.length;
    bytes += size;
  }
  return steps;
}

/** A job in the form of its texts. */
export interface PreparedJob extends KeysOfJob {
  readonly idempotencyKey: string | undefined;
  /** Not delayed. */
  readonly isReady: boolean;
  /** As lua/adding.lua expects them. */
  readonly args: readonly (string | number)[];
  readonly size: number;
}

/** Larger values belong into parts. */
export const DATA_BYTES_MAX = 256 * 1024;
export const DELAY_MS_MAX = 10 * 365 * 86_400_000;
export const PARTS_MAX = 4_000;
const REASON_LENGTH = 500;
const WORD = /^[!-~]{1,200}$/;

export function invalid(message: string): OperationalError {
  return new OperationalError('E_JOB', message);
}

/** Throws E_JOB unless `value` is an integer in the range. */
export function integer(what: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalid(`${what} must be an integer from ${min} to ${max}, not ${String(value)}`);
}

/** Throws E_JOB unless `value` can be a word in the store. */
export function word(what: string, value: string): string {
  if (typeof value === 'string' && WORD.test(value)) return value;
  throw invalid(`${what} must be 1 to 200 printable ASCII characters without spaces`);
}

/** What happened to a job before it is added. */
export interface Past {
  /** Failed attempts. */
  readonly tries: number;
  /** Why the last one failed. */
  readonly reason: string;
}

/** The job that waits for a job, and the part of it that the result becomes. */
interface Parent {
  readonly id: string;
  readonly part: number;
  readonly isTolerant: boolean;
}

/** A job and its children, which come after it. `resultMs`: how long its result is kept. */
export function prepareAll(
  job: NewJob,
  now: number,
  resultMs: number,
  parent?: Parent,
): PreparedJob[] {
  const { children = [], parts = 0, evenIfChildrenDie: isTolerant = false } = job;
  if (children.length === 0 && parent === undefined && job.keepResult !== true) {
    return [prepare(job, now)];
  }
  if (children.length > 0 && (job.delayMs ?? 0) > 0) {
    throw invalid('a job with children begins when they are done; delayMs must be 0');
  }
  if (children.length > 0 && job.held === true) throw invalid('a job with children cannot be held');
  const ms = job.keepResult === true ? resultMs : 0;
  const part = parent === undefined ? '0' : `${parent.part}${parent.isTolerant ? '?' : ''}`;
  const link = `${children.length > 0 ? 1 : 0} ${ms} ${part} ${parent?.id ?? ''}`;
  const own = prepare(job, now, NO_PAST, link);
  const others = children.map((child, at) => {
    if ((child as NewJob).idempotencyKey !== undefined) {
      throw invalid('a child job cannot have an idempotencyKey');
    }
    return prepareAll(child, now, resultMs, { id: own.id, part: parts + at, isTolerant });
  });
  const family = [own, ...others.flat()];
  if (family.length <= STEP_JOBS) return family;
  throw invalid(`the flow has ${family.length} jobs; the limit is ${STEP_JOBS}`);
}

const NO_PAST: Past = { tries: 0, reason: '' };

/** `link`: who else waits, as lua/adding.lua expects it. */
export function prepare(
  job: NewJob,
  now: number,
  { tries, reason }: Past = NO_PAST,
  link = '',
): PreparedJob {
  const { payload, headers = {}, priority = 5, attempts = 20, idempotencyKey } = job;
  const children = job.children?.length ?? 0;
  // One with children is never ready at once.
  const delayMs = children > 0 ? 1 : delayOf(job);
  for (const [name, value] of Object.entries(headers)) {
    if (typeof value !== 'string') throw invalid(`header ${name} must be a string`);
  }
  const marks = link === '' ? undefined : { keepsResult: !/^\d 0 \S+ $/.test(link), children };
  const data = dataOf({ payload, headers, enqueuedAt: now }, marks);
  const id = job.id === undefined ? systemEntropy.uuid() : word('id', job.id);
  const parts = integer('parts', job.parts ?? 0, 0, PARTS_MAX);
  if (idempotencyKey !== undefined) word('idempotencyKey', idempotencyKey);
  const size = Buffer.byteLength(data);
  const isInline = size <= INLINE_BYTES_MAX;
  const hasKeys = !isInline || parts > 0 || idempotencyKey !== undefined || link !== '';
  const keys = `${isInline ? 0 : 1} ${parts} ${idempotencyKey === undefined ? 0 : 1}`;
  const args = [
    id,
    9 - integer('priority', priority, 0, 9),
    job.group === undefined || job.group === '' ? '' : word('group', job.group),
    delayMs,
    hasKeys ? (link === '' ? keys : `${keys} ${link}`) : '',
    `${tries} ${integer('attempts', attempts, 1, 1_000)} ${size} ${parts + children} ${lineOf(reason)}\n${data}`,
  ];
  return { id, parts, isInline, idempotencyKey, args, size, isReady: delayMs === 0 };
}

function delayOf({ held, delayMs }: NewJob): number {
  return held === true ? HELD_UNTIL : integer('delayMs', delayMs ?? 0, 0, DELAY_MS_MAX);
}

/** A reason as a part of the state. */
export function lineOf(reason: string): string {
  return reason.replace(/\s+/g, ' ').slice(0, REASON_LENGTH);
}

/** Undefined for what JSON has no value for. */
function jsonOf(data: unknown): string | undefined {
  try {
    return JSON.stringify(data);
  } catch (error) {
    const isDeep = error instanceof RangeError;
    throw invalid(`payload is not JSON: ${isDeep ? 'too many levels' : (error as Error).message}`);
  }
}

export function payloadTextOf(payload: unknown): string {
  const text = payload instanceof JsonText ? payload.text : jsonOf(payload);
  if (text === undefined) throw invalid('payload is missing');
  return text;
}

/** The text of payload and headers in the store. `marks` are those of StoredData. */
export function dataOf(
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
  throw tooLarge(size);
}

export function tooLarge(size: number): OperationalError {
  return invalid(`payload and headers have ${size} bytes; the limit is ${DATA_BYTES_MAX}`);
}
