// Distributed locks with fencing tokens.

import { setMaxListeners } from 'node:events';
import { OperationalError } from '../../base/errors.js';
import {
  aSignal,
  checkOptions,
  numberFrom,
  type OptionKinds,
  requireFunction,
  requireName,
  warnOnce,
  wholeFrom,
} from '../../base/library/options.js';
import type { Clock } from '../../platform/time/clock.js';
import { isTemporary } from '../calls/store-errors.js';
import { clockOf, entropyOf, type JobStore } from '../jobs/store.js';
import { HeldLock } from './held-lock.js';
import { LockCalls, type LockClaim } from './lock-calls.js';
import { LockQueues } from './lock-queues.js';
import { LockWaiter } from './lock-waiter.js';

/**
 * An acquired lock. A paused process may not notice that its lock has expired, so the protected
 * resource should check `token`, a fencing token that increases with every acquisition.
 */
export interface Lock {
  readonly token: number;
  /** Resets the TTL to `ms`. Returns false if the lock is lost. */
  extend(ms: number): Promise<boolean>;
  /** Releases the lock. Does nothing if the lock is already lost. */
  release(): Promise<void>;
}

export interface WaitOptions {
  /** How long to wait for the lock. Default: 0 for acquire(), unlimited for hold() */
  readonly waitMs: number;
  /** Cancels the wait. */
  readonly signal: AbortSignal;
}

export interface HoldOptions extends WaitOptions {
  /** How long the lock outlives a crash of this process. Default: 30,000 */
  readonly ttlMs: number;
}

interface LockWait {
  readonly waiter: LockWaiter;
  /** In monotonic ms. */
  readonly deadline: number;
  readonly signal: AbortSignal | undefined;
}

const WAIT_OPTIONS: OptionKinds<WaitOptions> = { waitMs: numberFrom(0), signal: aSignal };
const HOLD_OPTIONS: OptionKinds<HoldOptions> = { ...WAIT_OPTIONS, ttlMs: wholeFrom(100) };
const TTL_VALIDATOR: OptionKinds<{ readonly ms: number | null }> = { ms: wholeFrom(1) };
const DEFAULT_TTL_MS = 30_000;
/** How often a call that may not wait any longer repeats a grant that has arrived too late. */
const LATE_REPEATS_MAX = 2;

/** Shared, because a program may create a `Cluster` for each request. */
const queuesByStore = new WeakMap<JobStore, LockQueues>();

function checkTtl(call: string, ms: number | undefined): number {
  if (ms === undefined) {
    throw new OperationalError(
      'E_LOCK',
      `ms is missing; expected ${call} with the lock's lifetime`,
    );
  }
  return checkOptions('E_LOCK', call, { ms }, TTL_VALIDATOR).ms!;
}

export class Locks {
  readonly #store: JobStore;
  readonly #clock: Clock;
  readonly #calls: LockCalls;
  readonly #queues: LockQueues;

  constructor(store: JobStore, prefix: string, clock = clockOf(store)) {
    this.#store = store;
    this.#clock = clock;
    this.#calls = new LockCalls(store, prefix);
    this.#queues = queuesByStore.get(store) ?? new LockQueues();
    queuesByStore.set(store, this.#queues);
  }

  /**
   * Acquires a lock that expires after `ms`. Returns null if the lock is still taken after
   * `waitMs`, if `signal` is aborted, or if the store keeps taking longer than `ms` to answer.
   * Callers that wait are served in order.
   *
   * @throws `E_LOCK` if `ms` or an option is invalid.
   */
  async acquire(
    resource: string,
    ms: number,
    options: Partial<WaitOptions> = {},
  ): Promise<Lock | null> {
    const ttlMs = checkTtl('acquire(resource, ms)', ms);
    const { waitMs = 0, signal } = checkOptions(
      'E_LOCK',
      'acquire(resource, ms, options)',
      options,
      WAIT_OPTIONS,
    );
    requireName('E_LOCK', 'acquire(resource)', resource);
    const held = await this.#acquire(resource, ttlMs, waitMs, signal);
    return held && this.#lockOf(resource, held);
  }

  /**
   * Runs `work` under a lock, which is renewed until `work` finishes. The signal passed to `work`
   * is aborted if the lock is lost, for example during a long store outage.
   *
   * @throws `E_LOCK` if the lock is not acquired within `waitMs`, or is lost before `work` has
   * finished or released it.
   * @example
   * await cluster.locks.hold('report', (lock, signal) => writeReport(lock.token, signal));
   */
  async hold<T>(
    resource: string,
    work: (lock: Lock, signal: AbortSignal) => Promise<T> | T,
    options: Partial<HoldOptions> = {},
  ): Promise<T> {
    const given = checkOptions('E_LOCK', 'hold(resource, work, options)', options, HOLD_OPTIONS);
    const { ttlMs = DEFAULT_TTL_MS, waitMs = Number.MAX_SAFE_INTEGER, signal } = given;
    requireName('E_LOCK', 'hold(resource)', resource);
    requireFunction('E_LOCK', 'hold(resource, work)', work);
    const startedAt = this.#clock.monotonic();
    const held = await this.#acquire(resource, ttlMs, waitMs, signal);
    if (held === null) {
      signal?.throwIfAborted();
      const ms = Math.round(this.#clock.monotonic() - startedAt);
      throw new OperationalError('E_LOCK', `the lock ${resource} was not acquired within ${ms} ms`);
    }
    const lock = this.#lockOf(resource, held);
    const lost = new AbortController();
    setMaxListeners(0, lost.signal);
    const endRenewal = held.keepRenewing(ttlMs, lost);
    try {
      const result = await work(lock, lost.signal);
      held.requireKept(lost.signal);
      return result;
    } finally {
      endRenewal();
      // A release that fails is repeated in the background.
      await lock.release().catch(() => {});
    }
  }

  async #acquire(
    resource: string,
    ms: number,
    waitMs: number,
    signal: AbortSignal | undefined,
  ): Promise<HeldLock | null> {
    if (signal?.aborted) return null;
    const claim = { resource, owner: entropyOf(this.#store).uuid() };
    if (waitMs === 0) return this.#poll(claim, ms, null);
    const waiter = new LockWaiter(this.#clock);
    const key = this.#calls.lockKey(resource);
    // A derived signal adds no listener to `signal`, which many waiters may share.
    const stop = signal && AbortSignal.any([signal]);
    const wake = (): void => waiter.wake();
    stop?.addEventListener('abort', wake);
    try {
      const deadline = this.#clock.monotonic() + waitMs;
      return await this.#poll(claim, ms, { waiter, deadline, signal });
    } catch (error) {
      // Otherwise each waiter in turn would wait for its own timeout.
      const isOutage = isTemporary(error) && this.#queues.first(key) === waiter;
      if (isOutage) this.#queues.failIdle(key, error);
      throw error;
    } finally {
      stop?.removeEventListener('abort', wake);
      this.#queues.remove(key, waiter);
    }
  }

  async #poll(claim: LockClaim, ms: number, wait: LockWait | null): Promise<HeldLock | null> {
    const clock = this.#clock;
    const leftMs = (): number => (wait === null ? 0 : wait.deadline - clock.monotonic());
    const key = this.#calls.lockKey(claim.resource);
    let ticket = '';
    for (let lateGrants = 0; !wait?.signal?.aborted;) {
      const until = clock.monotonic() + ms;
      const reply = await this.#calls.acquire(claim, ms, wait !== null, ticket);
      if ('waitersAhead' in reply) {
        if (wait === null) return null;
        if (leftMs() <= 0) break;
        ticket = reply.ticket;
        const { waiter } = wait;
        this.#queues.add(key, waiter, Number(ticket));
        if (this.#queues.first(key) === waiter) await waiter.pause(reply.waitersAhead, leftMs());
        else await waiter.pauseUntilWoken(leftMs());
        continue;
      }
      // The next waiter has to restore its place before this caller can release the lock.
      if (wait !== null) this.#queues.remove(key, wait.waiter);
      const held = new HeldLock(this.#calls, claim, clock, reply.token, until);
      // Asking again renews the lock. If the store stays slow, a shorter time has to do.
      if (held.remainingMs > (lateGrants === 0 ? ms / 2 : 0)) return held;
      lateGrants += 1;
      if (lateGrants <= LATE_REPEATS_MAX) continue;
      warnOnce('locks expire before the store has granted them; raise their time to live');
      if (wait === null || leftMs() <= 0) break;
    }
    this.#calls.withdraw(claim);
    return null;
  }

  #lockOf(resource: string, held: HeldLock): Lock {
    return {
      token: Number(held.token),
      extend: async (ms) => {
        const ttlMs = checkTtl('extend(ms)', ms);
        for (let repeats = 0; repeats <= LATE_REPEATS_MAX; repeats += 1) {
          if (!(await held.extend(ttlMs))) return false;
          if (held.remainingMs > (repeats === 0 ? ttlMs / 2 : 0)) return true;
        }
        return false;
      },
      release: async () => {
        await held.release();
        this.#queues.first(this.#calls.lockKey(resource))?.wake();
      },
    };
  }
}
