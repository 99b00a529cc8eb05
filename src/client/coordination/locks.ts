// Locks that one process of a cluster has at a time.

import { setMaxListeners } from 'node:events';
import { OperationalError } from '../../base/errors.js';
import { aSignal, checkOptions, numberFrom, type OptionKinds } from '../../base/options.js';
import { type Clock, systemClock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import { systemEntropy } from '../../platform/entropy.js';
import type { JobStore } from '../jobs/store.js';
import { keyOf, lock, prolong } from './scripts.js';

/**
 * A process that was away for longer than its lock may not know that it has lost it. So the token,
 * which is higher than that of every lock before, should be checked by what the lock protects.
 */
export interface Lock {
  readonly token: number;
  /** Lets it last `ms` from now on. False if it is lost. */
  extend(ms: number): Promise<boolean>;
  /** Does nothing if it is lost. */
  release(): Promise<void>;
}

export interface WaitOptions {
  /** How long to wait until the lock is free. */
  readonly waitMs: number;
  /** Ends the wait. */
  readonly signal: AbortSignal;
}

export interface HoldOptions extends WaitOptions {
  /** How soon others get the lock after this process has died; 30 s by default. */
  readonly ttlMs: number;
}

interface Taken {
  readonly lock: Lock;
  /** When it ends unless it is extended; monotonic. */
  readonly until: number;
}

const WAIT: OptionKinds<WaitOptions> = { waitMs: numberFrom(0), signal: aSignal };
const HOLD: OptionKinds<HoldOptions> = { ...WAIT, ttlMs: numberFrom(100) };
const LASTS: OptionKinds<{ readonly ms: number }> = { ms: numberFrom(1) };
const TIMEOUT_MS = 5_000;
const TTL_MS = 30_000;
/** Between two tries, which get rarer. */
const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 500;

export class Locks {
  readonly #store: JobStore;
  readonly #prefix: string;
  readonly #clock: Clock;

  constructor(store: JobStore, prefix: string, clock = systemClock) {
    this.#store = store;
    this.#prefix = prefix;
    this.#clock = clock;
  }

  /**
   * Null if somebody else has the lock, by default without waiting for it. It ends by itself after
   * `ms`.
   */
  async acquire(
    resource: string,
    ms: number,
    options: Partial<WaitOptions> = {},
  ): Promise<Lock | null> {
    checkOptions('E_LOCK', { ms }, LASTS);
    return (await this.#take(resource, ms, checkOptions('E_LOCK', options, WAIT)))?.lock ?? null;
  }

  async #take(
    resource: string,
    ms: number,
    { waitMs = 0, signal }: Partial<WaitOptions>,
  ): Promise<Taken | null> {
    const deadline = this.#clock.monotonic() + waitMs;
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      if (signal?.aborted) return null;
      const until = this.#clock.monotonic() + ms;
      const taken = await this.#try(resource, ms);
      const left = deadline - this.#clock.monotonic();
      if (taken !== null) return { lock: taken, until };
      if (left <= 0) return null;
      // Those who wait for one lock should not ask at the same moments.
      const share = 0.5 + systemEntropy.seed48() / 2 ** 49;
      await pause(this.#clock, Math.min(left, pauseMs * share));
    }
  }

  /**
   * Runs `work` with the lock, which lasts until that has ended. The signal is aborted if the lock
   * is lost, because the store was away for too long. Rejects with E_LOCK if somebody else still
   * has it after `waitMs`; without that it waits for as long as it takes.
   */
  async hold<T>(
    resource: string,
    work: (lock: Lock, signal: AbortSignal) => Promise<T> | T,
    options: Partial<HoldOptions> = {},
  ): Promise<T> {
    const given = checkOptions('E_LOCK', options, HOLD);
    const { ttlMs = TTL_MS, waitMs = Number.MAX_SAFE_INTEGER, signal } = given;
    const wait = signal === undefined ? { waitMs } : { waitMs, signal };
    const startedAt = this.#clock.monotonic();
    const taken = await this.#take(resource, ttlMs, wait);
    if (taken === null) {
      signal?.throwIfAborted();
      const ms = Math.round(this.#clock.monotonic() - startedAt);
      throw new OperationalError('E_LOCK', `the lock ${resource} was not acquired within ${ms} ms`);
    }
    const lost = new AbortController();
    setMaxListeners(0, lost.signal);
    const endRenewal = this.#renew(resource, taken, ttlMs, lost);
    try {
      return await work(taken.lock, lost.signal);
    } finally {
      endRenewal();
      // It ends by itself if the store is away.
      await taken.lock.release().catch(() => {});
    }
  }

  /** Returns what ends it. */
  #renew(resource: string, taken: Taken, ttlMs: number, lost: AbortController): () => void {
    const clock = this.#clock;
    let { until } = taken;
    const check = (): void => {
      if (clock.monotonic() >= until) lose();
      else expiry = clock.after(until - clock.monotonic(), check);
    };
    let expiry = clock.after(until - clock.monotonic(), check);
    const timer = clock.every(ttlMs / 3, () => {
      const next = clock.monotonic() + ttlMs;
      taken.lock.extend(ttlMs).then(
        (isOurs) => {
          if (isOurs) until = next;
          else lose();
        },
        // There may be a better answer before it expires.
        () => {},
      );
    });
    const end = (): void => {
      timer.cancel();
      expiry.cancel();
    };
    const lose = (): void => {
      end();
      lost.abort(new OperationalError('E_LOCK', `the lock ${resource} is lost`));
    };
    return end;
  }

  async #try(resource: string, ms: number): Promise<Lock | null> {
    const key = keyOf(this.#prefix, `lock:${resource}`);
    const owner = systemEntropy.uuid();
    const keys = [key, keyOf(this.#prefix, 'tokens')];
    const token = String(await this.#store.script(lock, keys, [owner, ms], TIMEOUT_MS));
    if (token === '0') return null;
    const last = (left: number): Promise<unknown> =>
      this.#store.script(prolong, [key], [`${token} ${owner}`, left], TIMEOUT_MS);
    return {
      token: Number(token),
      extend: async (left) => {
        checkOptions('E_LOCK', { ms: left }, LASTS);
        return (await last(left)) === 1;
      },
      release: async () => void (await last(0)),
    };
  }
}
