// Stores message bodies outside the delivery jobs. The jobs of a message share its body, and the
// last job to finish deletes it. To collect orphans after a crash, each body is itself a delayed
// job in the `bodies` queue, which check() examines when it is due.

import type { Job } from '../../client/jobs/job.js';
import type { QueueKeys } from '../../client/jobs/keys.js';
import { isMissingPart } from '../../client/jobs/producer.js';
import { JobQueue, type QueueOptions } from '../../client/jobs/queue.js';
import { loadData, loadStates, readState } from '../../client/jobs/records.js';
import { clockOf, type JobStore } from '../../client/jobs/store.js';
import { noteStreamedBytes } from '../../platform/http/short-lived-buffers.js';
import { BODY_QUEUE, QueueLayout } from '../queue-layout.js';
import { PartWindow } from './part-window.js';

export interface LargeBody {
  /** The message's queue id, or the job's id if the body was detached at a deferral. */
  readonly id: string;
  readonly parts: number;
  /** How many jobs deliver the message. */
  readonly jobs: number;
  /** Size of the message. Absent in mail that early releases stored. */
  readonly bytes?: number;
  /** Whose share of the queue it uses (sender-lane.ts). Absent in mail from before 0.12.0. */
  readonly scope?: string;
}

export class PartMissingError extends Error {}

const ORPHAN_CHECK_MS = 3_600_000;
const ORPHAN_CHECKS_MAX = 1_000;
const CHECK_BATCH_SIZE = 100;
const READ_AHEAD_PARTS = 16;

/** The id of a message's job with the 0-based index `at`. */
export function jobIdOf(message: string, at: number): string {
  return at === 0 ? message : `${message}.${at + 1}`;
}

export function messageIdOf(job: string): string {
  return job.replace(/\.\d+$/, '');
}

export class BodyStore {
  readonly #queue: JobQueue;
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #jobStatesKey: string;
  readonly #writes: PartWindow;
  readonly #reads: PartWindow;
  #activeReaders = 0;

  constructor(store: JobStore, options: Partial<QueueOptions> & { prefix: string }) {
    this.#store = store;
    this.#writes = new PartWindow(clockOf(store));
    this.#reads = new PartWindow(clockOf(store));
    this.#queue = new JobQueue(store, BODY_QUEUE, options);
    const { bodies, messages } = new QueueLayout(options.prefix);
    this.#keys = bodies;
    this.#jobStatesKey = messages.named('state');
  }

  /** Stores a part of a body, which expires unless keep() follows. */
  async put(id: string, part: number, bytes: Buffer, expireMs: number): Promise<void> {
    try {
      await this.#writes.measure(this.#queue.parts.put(id, part, bytes, expireMs));
    } finally {
      noteStreamedBytes(bytes.length);
    }
  }

  /** The key of a body's first part. It exists without an expiry only while the body is kept. */
  keyOf(id: string): string {
    return this.#keys.part(id, 0);
  }

  /** Replaces a stored part. Unlike a deletion and a put(), this is safe to repeat at any time. */
  async replace(id: string, part: number, bytes: Buffer): Promise<void> {
    await this.#store.command('set', this.#keys.part(id, part), bytes, 'XX', 'KEEPTTL');
  }

  /** How many calls of put() one message may have in flight now. */
  get putWindow(): number {
    return this.#writes.isFull ? 1 : this.#writes.size;
  }

  /** Reads one part. Rejects with PartMissingError if it does not exist. */
  async part(id: string, part: number): Promise<Buffer> {
    const bytes = await this.#reads.measure(this.#queue.parts.get(id, part));
    if (bytes === null)
      throw new PartMissingError(`part ${part} of the message is not in the store`);
    noteStreamedBytes(bytes.length);
    return bytes;
  }

  /** Deletes the parts of an uncommitted body. */
  discard(id: string, parts: number): Promise<void> {
    return this.#queue.parts.discard(id, parts);
  }

  /**
   * Persists a body until its delivery jobs finish. The jobs must be added within `delayMs`.
   *
   * The call is pipelined behind the parts that are still `storing`, which saves a round trip. It
   * can overtake a part that has to be resent, and the store then refuses it.
   */
  async keep(body: LargeBody, delayMs: number, storing?: Promise<unknown>): Promise<void> {
    const { id, parts } = body;
    const job = { id, parts, payload: body, delayMs, attempts: ORPHAN_CHECKS_MAX };
    const [stored, kept] = await Promise.allSettled([storing, this.#queue.enqueue(job)]);
    if (stored.status === 'rejected') throw stored.reason;
    if (kept.status === 'fulfilled') return;
    if (!isMissingPart(kept.reason)) throw kept.reason;
    await this.#queue.enqueue(job);
  }

  /** True if the body's orphan check is due after `time`, by the store's clock. */
  async isKept(id: string, time: number): Promise<boolean> {
    const job = await this.#queue.admin.get(id);
    return job?.place === 'delayed' && (job.at ?? 0) > time;
  }

  /** Yields the parts from `first` on. Rejects with PartMissingError if a part does not exist. */
  async *read({ id, parts }: Pick<LargeBody, 'id' | 'parts'>, first = 0): AsyncGenerator<Buffer> {
    const ahead: Promise<Buffer>[] = [];
    let next = first;
    // Parts that are requested together share one linearizable read.
    const readAhead = (): void => {
      const window = Math.min(Math.ceil(this.#reads.size / this.#activeReaders), READ_AHEAD_PARTS);
      if (ahead.length > window / 2) return;
      for (; next < parts && ahead.length < window; next += 1) {
        const reading = this.part(id, next);
        // Avoid an unhandled rejection if the reader stops before this part.
        reading.catch(() => {});
        ahead.push(reading);
      }
    };
    this.#activeReaders += 1;
    try {
      readAhead();
      while (ahead.length > 0) {
        const bytes = await ahead.shift()!;
        readAhead();
        yield bytes;
      }
    } finally {
      this.#activeReaders -= 1;
    }
  }

  /** Call when a delivery job has finished. Deletes the body unless other jobs need it. */
  async release(body: LargeBody): Promise<void> {
    if (body.jobs > 1 && (await this.#isNeeded(body))) return;
    await this.#queue.admin.remove([body.id]);
  }

  /** Deletes the bodies of those messages that have no jobs left. */
  async releaseUnused(messages: readonly string[]): Promise<void> {
    const ids = [...new Set(messages)];
    const states = await loadStates(this.#store, this.#keys, ids);
    const data = await loadData(this.#store, this.#keys, ids, states);
    const bodies = data.flatMap((each) => (each === null ? [] : [each.payload as LargeBody]));
    const needed = await Promise.all(bodies.map((body) => this.#isNeeded(body)));
    await this.#queue.admin.remove(bodies.filter((_, at) => !needed[at]).map(({ id }) => id));
  }

  /** Call after delivery jobs were deleted. Deletes the bodies that no other job needs. */
  async releaseDeleted(jobs: readonly string[]): Promise<void> {
    await this.releaseUnused([...jobs, ...jobs.map(messageIdOf)]);
    // A deferral leaves a part without a record if the store becomes full before keep().
    const records = await loadStates(this.#store, this.#keys, jobs);
    const keys = jobs.filter((_, at) => records[at] === null).map((id) => this.keyOf(id));
    if (keys.length > 0) await this.#store.command('unlink', ...keys);
  }

  /** Deletes the body of a refused message, unless some of its jobs were added. */
  async rollBack(id: string, parts: number): Promise<void> {
    const [kept] = await loadStates(this.#store, this.#keys, [id]);
    await (kept === null ? this.discard(id, parts) : this.releaseUnused([id]));
  }

  /** Deletes the bodies that are due for a check and have no jobs any more. */
  async check(): Promise<void> {
    const lease = (): Promise<Job[]> => this.#queue.lease({ max: CHECK_BATCH_SIZE });
    for (let due = await lease(); due.length > 0; due = await lease()) {
      await Promise.all(due.map((job) => this.#deleteIfOrphaned(job)));
    }
  }

  async #deleteIfOrphaned(job: Job): Promise<void> {
    const isNeeded = await this.#isNeeded(job.payload as LargeBody);
    if (isNeeded) await this.#queue.nack(job, { reason: 'in use', delayMs: ORPHAN_CHECK_MS });
    else await this.#queue.ack(job);
  }

  async #isNeeded({ id, jobs }: LargeBody): Promise<boolean> {
    const ids = Array.from({ length: jobs }, (_, at) => jobIdOf(id, at));
    const texts = await this.#store.command('hmget', this.#jobStatesKey, ...ids);
    // A dead job needs no body.
    return (texts as (string | null)[]).some((text) => text !== null && !readState(text)?.isDead);
  }
}
