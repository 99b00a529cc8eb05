// Stores message bodies outside the delivery jobs. The jobs of a message share its body, and the
// last job to finish deletes it. To collect orphans after a crash, each body is itself a delayed
// job in the `bodies` queue, which check() examines when it is due.

import type { Job } from '../../client/jobs/job.js';
import { QueueKeys } from '../../client/jobs/keys.js';
import { JobQueue, type QueueOptions } from '../../client/jobs/queue.js';
import { loadData, loadStates, readState } from '../../client/jobs/records.js';
import type { JobStore } from '../../client/jobs/store.js';

export interface LargeBody {
  /** The message's queue id, or the job's id if the body was detached at a deferral. */
  readonly id: string;
  readonly parts: number;
  /** How many jobs deliver the message. */
  readonly jobs: number;
  /** Size of the message. Older versions do not record it. */
  readonly bytes?: number;
}

export class PartMissingError extends Error {}

const CHECK_MS = 3_600_000;
const CHECKS_MAX = 1_000;
const CHECKED_AT_ONCE = 100;
/** Parts of one message in flight to or from the store. All must arrive within a command timeout. */
const WINDOW_PARTS = 4;
/** The budget that all messages share, per direction. Each can always have one part in flight. */
const SHARED_PARTS = 16;

/** The id of job number `at` of a message, from 0. */
export function jobIdOf(message: string, at: number): string {
  return at === 0 ? message : `${message}.${at + 1}`;
}

export function messageIdOf(job: string): string {
  return job.replace(/\.\d+$/, '');
}

export class Bodies {
  readonly #queue: JobQueue;
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  /** The key of the hash that holds the delivery jobs. */
  readonly #states: string;
  #partsBeingStored = 0;
  #readers = 0;

  constructor(store: JobStore, mail: string, options: Partial<QueueOptions> & { prefix: string }) {
    this.#store = store;
    this.#queue = new JobQueue(store, 'bodies', options);
    this.#keys = new QueueKeys(options.prefix, 'bodies');
    this.#states = new QueueKeys(options.prefix, mail).named('state');
  }

  /** Stores a part of a body, which expires unless keep() follows. */
  async put(id: string, part: number, bytes: Buffer, expireMs: number): Promise<void> {
    this.#partsBeingStored += 1;
    try {
      await this.#queue.parts.put(id, part, bytes, expireMs);
    } finally {
      this.#partsBeingStored -= 1;
    }
  }

  /** How many calls of put() one message may have in flight now. */
  get putWindow(): number {
    return this.#partsBeingStored < SHARED_PARTS ? WINDOW_PARTS : 1;
  }

  /** Reads one part. Rejects with PartMissingError if it does not exist. */
  async part(id: string, part: number): Promise<Buffer> {
    const bytes = await this.#queue.parts.get(id, part);
    if (bytes === null)
      throw new PartMissingError(`part ${part} of the message is not in the store`);
    return bytes;
  }

  /** Deletes the parts of a body that is not kept. */
  discard(id: string, parts: number): Promise<void> {
    return this.#queue.parts.discard(id, parts);
  }

  /** Keeps a body until its jobs have ended. They must have been added within `delayMs`. */
  async keep(body: LargeBody, delayMs: number): Promise<void> {
    const { id, parts } = body;
    await this.#queue.enqueue({ id, parts, payload: body, delayMs, attempts: CHECKS_MAX });
  }

  /** Whether a body that has no jobs yet is kept until `time`, by the clock of the store. */
  async isKept(id: string, time: number): Promise<boolean> {
    const job = await this.#queue.admin.get(id);
    return job?.place === 'delayed' && (job.at ?? 0) > time;
  }

  /** Yields the parts from `first` on. Rejects with PartMissingError if a part does not exist. */
  async *read({ id, parts }: LargeBody, first = 0): AsyncGenerator<Buffer> {
    const ahead: Promise<Buffer>[] = [];
    let next = first;
    // Parts that are requested together share one linearizable read.
    const readAhead = (): void => {
      const window = Math.min(Math.ceil(SHARED_PARTS / this.#readers), WINDOW_PARTS);
      for (; next < parts && ahead.length < window; next += 1) {
        const reading = this.part(id, next);
        // The reader may stop before this part.
        reading.catch(() => {});
        ahead.push(reading);
      }
    };
    this.#readers += 1;
    try {
      readAhead();
      while (ahead.length > 0) {
        const bytes = await ahead.shift()!;
        if (ahead.length === 0) readAhead();
        yield bytes;
      }
    } finally {
      this.#readers -= 1;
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

  /** Deletes the body of a refused message, unless some of its jobs were added. */
  async rollBack(id: string, parts: number): Promise<void> {
    const [kept] = await loadStates(this.#store, this.#keys, [id]);
    await (kept === null ? this.discard(id, parts) : this.releaseUnused([id]));
  }

  /** Deletes the bodies that are due for a check and have no jobs any more. */
  async check(): Promise<void> {
    const lease = (): Promise<Job[]> => this.#queue.lease({ max: CHECKED_AT_ONCE });
    for (let due = await lease(); due.length > 0; due = await lease()) {
      await Promise.all(due.map((job) => this.#checkOne(job)));
    }
  }

  async #checkOne(job: Job): Promise<void> {
    const isNeeded = await this.#isNeeded(job.payload as LargeBody);
    if (isNeeded) await this.#queue.nack(job, { reason: 'in use', delayMs: CHECK_MS });
    else await this.#queue.ack(job);
  }

  async #isNeeded({ id, jobs }: LargeBody): Promise<boolean> {
    const ids = Array.from({ length: jobs }, (_, at) => jobIdOf(id, at));
    const texts = await this.#store.command('hmget', this.#states, ...ids);
    // A dead job needs no body.
    return (texts as (string | null)[]).some((text) => text !== null && !readState(text)?.isDead);
  }
}
