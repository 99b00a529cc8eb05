// Waits for results and progress of jobs. One connection listens for all waits of this process. It
// also looks from time to time, so that a wait ends even if an event is lost.

import { OperationalError } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import type { EventFeed, StoredEvent } from './event-feed.js';
import { DATA_BYTES_MAX, integer, word } from './job.js';
import type { QueueKeys } from './keys.js';
import { readState } from './records.js';
import { isTemporary, type JobStore, lookMsOf } from './store.js';

export interface ResultOptions {
  /** How long to wait; 30 s by default. */
  readonly waitMs?: number;
  /** Ends the wait. */
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: unknown) => void;
}

/** Why there is no result: the job has died, it is not there, or it has not ended yet. */
export class NoResult extends OperationalError {
  declare readonly code: 'E_JOB_DEAD' | 'E_JOB_GONE' | 'E_JOB_LATE';
}

interface Wait {
  readonly id: string;
  readonly onProgress: ((progress: unknown) => void) | undefined;
  /** The last progress that it was told of. */
  progress: string;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export const WAIT_MS_MAX = 86_400_000;

/** The text of a result in the store (lua/following.lua). */
export function textOf(result: unknown): string {
  if (result === undefined) return '+';
  try {
    const text = JSON.stringify(result) ?? '';
    const size = Buffer.byteLength(text);
    if (size <= DATA_BYTES_MAX) return `+${text}`;
    return `!its result has ${size} bytes; the limit is ${DATA_BYTES_MAX}`;
  } catch (error) {
    return `!its result is not JSON: ${(error as Error).message}`;
  }
}

/** What the handler returned. Throws if it cannot be kept. */
export function resultOf(id: string, text: string): unknown {
  if (text.startsWith('!')) throw new NoResult('E_JOB_GONE', `job ${id}: ${text.slice(1)}`);
  return text === '+' ? undefined : JSON.parse(text.slice(1));
}

export class JobResults {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #clock: Clock;
  readonly #feed: EventFeed;
  readonly #waits = new Map<string, Set<Wait>>();
  #isWatching = false;
  #lookAt = 0;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, feed: EventFeed) {
    this.#store = store;
    this.#keys = keys;
    this.#clock = clock;
    this.#feed = feed;
  }

  wait(id: string, { waitMs = 30_000, signal, onProgress }: ResultOptions): Promise<unknown> {
    word('id', id);
    integer('waitMs', waitMs, 0, WAIT_MS_MAX);
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const stop = (): void => end(() => reject(signal?.reason));
      const late = (): void => {
        const text = `job ${id} did not finish within ${waitMs} ms; it was not cancelled`;
        end(() => reject(new NoResult('E_JOB_LATE', text)));
      };
      // Who does not want to wait gets what is known now.
      const timer = waitMs === 0 ? null : this.#clock.after(waitMs, late);
      const end = (settle: () => void): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', stop);
        this.#forget(wait);
        settle();
      };
      const wait: Wait = {
        id,
        onProgress,
        progress: '',
        resolve: (result) => end(() => resolve(result)),
        reject: (error) => end(() => reject(error)),
      };
      signal?.addEventListener('abort', stop);
      this.#waits.set(id, (this.#waits.get(id) ?? new Set()).add(wait));
      const begun = this.#begin(id).catch((error: unknown) => {
        if (!isTemporary(error)) wait.reject(error);
      });
      if (timer === null) void begun.then(late);
    });
  }

  close(): void {
    for (const id of this.#waits.keys()) {
      this.#each(id, (wait) => wait.reject(new NoResult('E_JOB_LATE', 'the queue was closed')));
    }
    this.#feed.close();
  }

  async #begin(id: string): Promise<void> {
    // An event that comes before this is seen by looking.
    await this.#feed.start();
    if (!this.#isWatching) void this.#watch();
    await this.#look([id]);
  }

  async #watch(): Promise<void> {
    this.#isWatching = true;
    while (this.#waits.size > 0) {
      const events = await this.#feed.next();
      for (const event of events) await this.#hear(event);
      if (events.length > 0 && this.#clock.monotonic() < this.#lookAt) continue;
      this.#lookAt = this.#clock.monotonic() + lookMsOf(this.#store);
      await this.#look([...this.#waits.keys()]).catch(() => {});
    }
    this.#isWatching = false;
  }

  async #hear({ event, id, text }: StoredEvent): Promise<void> {
    if (!this.#waits.has(id)) return;
    if (event === 'died') this.#died(id, text ?? '');
    else if (event === 'removed') this.#gone(id);
    else if (text === null) await this.#look([id]).catch(() => {});
    else if (event === 'completed' || event === 'progressed') this.#tell(id, text);
  }

  /** Reads the states first: a result is written when its job goes. */
  async #look(ids: readonly string[]): Promise<void> {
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
      if (text !== '') this.#tell(id, text);
      if (text !== '' && !text.startsWith('~')) continue;
      if (state === null) this.#gone(id);
      else if (state.isDead) this.#died(id, state.job.reason);
      else if (!/^[1-9]/.test(links[at] ?? '')) this.#unkept(id);
    }
  }

  /** `text`: the result, or progress. */
  #tell(id: string, text: string): void {
    this.#each(id, (wait) => {
      try {
        if (!text.startsWith('~')) wait.resolve(resultOf(id, text));
        else if (wait.progress !== text) {
          wait.progress = text;
          wait.onProgress?.(JSON.parse(text.slice(1)));
        }
      } catch (error) {
        wait.reject(error);
      }
    });
  }

  #died(id: string, reason: string): void {
    this.#each(id, (wait) => wait.reject(new NoResult('E_JOB_DEAD', `job ${id}: ${reason}`)));
  }

  #gone(id: string): void {
    const text = `job ${id} was not found: it was deleted, or it finished and its result is not kept`;
    this.#each(id, (wait) => wait.reject(new NoResult('E_JOB_GONE', text)));
  }

  #unkept(id: string): void {
    const text = `the result of job ${id} will not be kept: add such jobs with keepResult`;
    this.#each(id, (wait) => wait.reject(new NoResult('E_JOB_GONE', text)));
  }

  #each(id: string, run: (wait: Wait) => void): void {
    for (const wait of [...(this.#waits.get(id) ?? [])]) run(wait);
  }

  #forget(wait: Wait): void {
    const same = this.#waits.get(wait.id);
    same?.delete(wait);
    if (same?.size === 0) this.#waits.delete(wait.id);
  }
}
