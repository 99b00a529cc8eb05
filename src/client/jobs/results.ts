// Waits for job results and progress. All waits on a queue share one event feed, with periodic
// polling as a fallback for lost events.

import { OperationalError } from '../../base/errors.js';
import {
  aFunction,
  anyValue,
  aSignal,
  type OptionKinds,
  requireOptions,
} from '../../base/library/options.js';
import { shareClass } from '../../base/library/package-copies.js';
import type { Clock } from '../../platform/time/clock.js';
import { isTemporary } from '../calls/store-errors.js';
import type { EventFeed, StoredEvent } from './event-feed.js';
import { checkIdentifier, DATA_BYTES_MAX, integer } from './job.js';
import type { QueueKeys } from './keys.js';
import { readState } from './records.js';
import { type JobStore, lifecycleOf, pollIntervalMs } from './store.js';

export interface ResultOptions {
  /** How long to wait; 30 s by default. The first read may always take up to 250 ms. */
  readonly waitMs?: number;
  /** Cancels the wait, but not the job. */
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: unknown) => void;
}

/**
 * A job has no result: it was dead-lettered (`E_JOB_DEAD`), it was deleted or its result was not
 * kept (`E_JOB_GONE`), or the wait timed out (`E_JOB_LATE`).
 */
export class NoResultError extends OperationalError {
  static {
    shareClass(NoResultError, 'NoResultError');
  }

  declare readonly code: 'E_JOB_DEAD' | 'E_JOB_GONE' | 'E_JOB_LATE';
}

/** A child has completed, but its result could not be stored. No retry of the parent can get it. */
export class ChildResultLostError extends NoResultError {
  static {
    shareClass(ChildResultLostError, 'ChildResultLostError');
  }

  readonly parentId: string;

  constructor(parentId: string, reason: string) {
    super('E_JOB_GONE', reason);
    this.parentId = parentId;
  }
}

interface ResultWaiter {
  readonly id: string;
  readonly onProgress: ((progress: unknown) => void) | undefined;
  /** The last progress value passed to `onProgress`. */
  progress: string;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export const WAIT_MS_MAX = 86_400_000;

/** Encodes a result that a worker sends only if the store asks for it (lua/ack.lua). */
export const WITHHELD = '?';

const OPTION_KINDS: OptionKinds<ResultOptions> = {
  waitMs: anyValue,
  signal: aSignal,
  onProgress: aFunction,
};
const SYNONYMS = { timeout: 'waitMs', timeoutMs: 'waitMs' };

/** Encodes a result for the store (lua/following.lua). */
export function encodeResult(result: unknown): string {
  if (result === undefined) return '+';
  try {
    const text = JSON.stringify(result) as string | undefined;
    if (text === undefined) return `!its result is not JSON: it is of type ${typeof result}`;
    const size = Buffer.byteLength(text);
    if (size <= DATA_BYTES_MAX) return `+${text}`;
    return `!its result has ${size} bytes; the limit is ${DATA_BYTES_MAX}`;
  } catch (error) {
    return `!its result is not JSON: ${(error as Error).message}`;
  }
}

/** Decodes a stored result. Throws if the handler's return value could not be stored. */
export function decodeResult(id: string, text: string): unknown {
  if (text.startsWith('!')) throw new NoResultError('E_JOB_GONE', `job ${id}: ${text.slice(1)}`);
  return text === '+' ? undefined : JSON.parse(text.slice(1));
}

/** Decodes the part of a parent that holds a child's result (lua/flows.lua). */
export function decodeChildResult(parentId: string, part: Buffer | null): unknown {
  const text = part?.toString() ?? '!';
  if (text.startsWith('?')) throw new ChildResultLostError(parentId, text.slice(1));
  return text.startsWith('!') ? undefined : decodeResult(parentId, text);
}

/** A shorter wait still gives the first read this long, so that it finds a finished job. */
const FIRST_READ_MS = 250;

export class JobResults {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #clock: Clock;
  readonly #feed: EventFeed;
  readonly #waitersByJob = new Map<string, Set<ResultWaiter>>();
  #isWatching = false;
  #nextPollAt = 0;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, feed: EventFeed) {
    this.#store = store;
    this.#keys = keys;
    this.#clock = clock;
    this.#feed = feed;
    // A pending wait does not keep its queue from being garbage collected.
    lifecycleOf(store).onClose(this, () => this.close());
  }

  wait(id: string, options: ResultOptions): Promise<unknown> {
    requireOptions('E_JOB', 'result(id, options)', options, OPTION_KINDS, SYNONYMS);
    const { waitMs = 30_000, signal, onProgress } = options;
    checkIdentifier('id', id);
    integer('waitMs', waitMs, 0, WAIT_MS_MAX);
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      if (lifecycleOf(this.#store).isClosed) return reject(this.#closedError());
      const stop = (): void => end(() => reject(signal?.reason));
      const late = (): void => {
        const text = `job ${id} did not finish within ${waitMs} ms; it was not cancelled`;
        end(() => reject(new NoResultError('E_JOB_LATE', text)));
      };
      const awaitFirstRead = (): void => {
        timer = this.#clock.after(FIRST_READ_MS - waitMs, late);
        void begun.then(late);
      };
      const onTimeout = waitMs < FIRST_READ_MS ? awaitFirstRead : late;
      // With waitMs 0, poll once instead of starting a timer.
      let timer = waitMs === 0 ? null : this.#clock.after(waitMs, onTimeout);
      const end = (settle: () => void): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', stop);
        this.#removeWaiter(wait);
        settle();
      };
      const wait: ResultWaiter = {
        id,
        onProgress,
        progress: '',
        resolve: (result) => end(() => resolve(result)),
        reject: (error) => end(() => reject(error)),
      };
      signal?.addEventListener('abort', stop);
      this.#waitersByJob.getOrInsertComputed(id, () => new Set()).add(wait);
      const begun = this.#subscribeAndPoll(id).catch((error: unknown) => {
        if (!isTemporary(error)) wait.reject(error);
      });
      if (timer === null) void begun.then(late);
    });
  }

  close(): void {
    for (const id of this.#waitersByJob.keys()) {
      this.#eachWaiter(id, (wait) => wait.reject(this.#closedError()));
    }
    this.#feed.close();
  }

  #closedError(): NoResultError {
    const what = lifecycleOf(this.#store).isClosed ? 'store' : 'queue';
    return new NoResultError('E_JOB_LATE', `the ${what} was closed`);
  }

  async #subscribeAndPoll(id: string): Promise<void> {
    // Subscribe before polling, so that no result is missed in between.
    await this.#feed.start();
    if (!this.#isWatching) void this.#watchEvents();
    await this.#poll([id]);
  }

  async #watchEvents(): Promise<void> {
    this.#isWatching = true;
    while (this.#waitersByJob.size > 0) {
      const events = await this.#feed.next();
      for (const event of events) await this.#onEvent(event);
      if (events.length > 0 && this.#clock.monotonic() < this.#nextPollAt) continue;
      this.#nextPollAt = this.#clock.monotonic() + pollIntervalMs(this.#store);
      await this.#poll([...this.#waitersByJob.keys()]).catch(() => {});
    }
    this.#isWatching = false;
  }

  async #onEvent({ event, id, text }: StoredEvent): Promise<void> {
    if (!this.#waitersByJob.has(id)) return;
    if (event === 'died') this.#rejectDead(id, text ?? '');
    else if (event === 'removed') this.#rejectMissing(id);
    else if (text === null) await this.#poll([id]).catch(() => {});
    else if (event === 'completed' || event === 'progressed') this.#notifyWaiters(id, text);
  }

  /** Reads states before results, because an ack deletes the state and writes the result. */
  async #poll(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    const read = (name: string, ...args: string[]): Promise<(string | null)[]> =>
      this.#store.command(name, ...args) as Promise<(string | null)[]>;
    const [states, links, texts] = await Promise.all([
      read('hmget', this.#keys.named('state'), ...ids),
      read('hmget', this.#keys.named('links'), ...ids),
      read('mget', ...ids.map((id) => this.#keys.result(id))),
    ]);
    for (const [at, id] of ids.entries()) {
      const state = readState(states[at] ?? '');
      const text = texts[at] ?? '';
      if (text !== '') this.#notifyWaiters(id, text);
      if (text !== '' && !text.startsWith('~')) continue;
      if (state === null) this.#rejectMissing(id);
      else if (state.isDead) this.#rejectDead(id, state.job.reason);
      else if (!/^[1-9]/.test(links[at] ?? '')) this.#rejectNotKept(id);
    }
  }

  /** Passes an encoded result or progress value to the job's waiters. */
  #notifyWaiters(id: string, text: string): void {
    this.#eachWaiter(id, (wait) => {
      try {
        if (!text.startsWith('~')) wait.resolve(decodeResult(id, text));
        else if (wait.progress !== text) {
          wait.progress = text;
          wait.onProgress?.(JSON.parse(text.slice(1)));
        }
      } catch (error) {
        wait.reject(error);
      }
    });
  }

  #rejectDead(id: string, reason: string): void {
    this.#eachWaiter(id, (wait) =>
      wait.reject(new NoResultError('E_JOB_DEAD', `job ${id}: ${reason}`)),
    );
  }

  #rejectMissing(id: string): void {
    const text = `job ${id} was not found: it was deleted, or it finished and its result is not kept`;
    this.#eachWaiter(id, (wait) => wait.reject(new NoResultError('E_JOB_GONE', text)));
  }

  #rejectNotKept(id: string): void {
    const text = `the result of job ${id} will not be kept: add such jobs with keepResult`;
    this.#eachWaiter(id, (wait) => wait.reject(new NoResultError('E_JOB_GONE', text)));
  }

  #eachWaiter(id: string, run: (wait: ResultWaiter) => void): void {
    for (const wait of [...(this.#waitersByJob.get(id) ?? [])]) run(wait);
  }

  #removeWaiter(wait: ResultWaiter): void {
    const same = this.#waitersByJob.get(wait.id);
    same?.delete(wait);
    if (same?.size === 0) this.#waitersByJob.delete(wait.id);
  }
}
