// The state machine of each shard of a store:
//
//   up ── a call fails or is overdue ──> failing over ── the failover time passes ──> down
//    ^───────────────── a probe succeeds ─────┴─────────────────────────────────────────┘
//
// Only a probe ends an outage, because a node without a quorum still answers some commands.

import { assert } from '../../base/assert.js';
import { nextBackoffMs } from '../../base/async/backoff.js';
import { reasonOf } from '../../base/errors.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { clockOf, type JobStore, lifecycleOf } from '../jobs/store.js';
import { isTemporary, isWriteRefusal } from './store-errors.js';
import { TIMES } from './times.js';

export type ShardState = 'up' | 'failing over' | 'down';

const TRANSITIONS: Readonly<Record<ShardState, readonly ShardState[]>> = {
  up: ['failing over'],
  'failing over': ['up', 'down'],
  down: ['up'],
};

export interface ShardOutage {
  /** The key that is probed. */
  readonly key: string;
  /** When the shard stopped answering, in monotonic ms. */
  readonly since: number;
  /** When the failover time ends, in monotonic ms. */
  readonly downAt: number;
  state: ShardState;
  /** The latest failure. */
  error: unknown;
  /** When a call last met this outage, in monotonic ms. */
  askedAt: number;
  /** Called after each round of probing and when the outage ends, oldest first. */
  readonly waiters: Set<(now: number) => void>;
  readonly timers: Set<Timer>;
}

interface WaitOptions {
  /** The wait has no timer that keeps the process alive. It expires with a round of probing. */
  readonly isOwed?: boolean | undefined;
  /** The wait also ends once the shard serves reads. */
  readonly mayBeRead?: boolean | undefined;
}

export type TransitionListener = (from: ShardState, to: ShardState, reason: string) => void;

export function nextRetryMs(lastMs: number): number {
  return nextBackoffMs(lastMs, TIMES.retryMin, TIMES.retryMax);
}

export class ShardStates {
  readonly #store: JobStore;
  readonly #clock: Clock;
  readonly #failoverMs: number;
  readonly #onTransition: TransitionListener | undefined;
  /** The shards that are not up. */
  readonly #outages = new Set<ShardOutage>();

  constructor(store: JobStore, failoverMs: number, onTransition?: TransitionListener) {
    this.#store = store;
    this.#clock = clockOf(store);
    this.#failoverMs = failoverMs;
    this.#onTransition = onTransition;
    lifecycleOf(store).onClose(this, () => {
      for (const outage of this.#outages) this.#enter(outage, 'up');
    });
  }

  /** Undefined while the key's shard is up. */
  outageOf(key: string): ShardOutage | undefined {
    for (const outage of this.#outages) {
      if (this.#store.shardOf?.(outage.key) !== this.#store.shardOf?.(key)) continue;
      outage.askedAt = this.#clock.monotonic();
      return outage;
    }
    return undefined;
  }

  /** Begins a failover of the key's shard, unless it already has an outage. */
  noteFailure(key: string, since: number, error: unknown): ShardOutage {
    const known = this.outageOf(key);
    if (known !== undefined) return known;
    const askedAt = this.#clock.monotonic();
    const outage: ShardOutage = {
      key,
      since,
      downAt: since + this.#failoverMs,
      state: 'up',
      error,
      askedAt,
      waiters: new Set(),
      timers: new Set(),
    };
    this.#enter(outage, 'failing over');
    void this.#pause(outage, outage.downAt - askedAt).then(() => {
      if (outage.state !== 'up') this.#enter(outage, 'down');
    });
    void this.#probeUntilUp(outage);
    return outage;
  }

  /** Call when the store has a new connection, which may end its outages. */
  probeNow(): void {
    for (const outage of this.#outages) void this.#probe(outage);
  }

  /** True if the outage ends, or the store is closed, before the monotonic time `until`. */
  endsBy(outage: ShardOutage, until: number, options: WaitOptions = {}): Promise<boolean> {
    const { isOwed = false, mayBeRead = false } = options;
    const isOver = (): boolean =>
      outage.state === 'up' || (mayBeRead && isWriteRefusal(outage.error));
    const ms = until - this.#clock.monotonic();
    if (isOver() || ms <= 0) return Promise.resolve(isOver());
    return new Promise((resolve) => {
      const finish = (hasEnded: boolean): void => {
        timer?.cancel();
        outage.waiters.delete(check);
        resolve(hasEnded);
      };
      const check = (now: number): void => {
        if (isOwed && now >= until) finish(false);
        else if (isOver()) finish(true);
      };
      const hasTimer = Number.isFinite(ms) && !isOwed;
      const timer = hasTimer ? this.#clock.after(ms, () => finish(false)) : null;
      outage.waiters.add(check);
    });
  }

  #checkWaiters({ waiters }: ShardOutage): void {
    const now = this.#clock.monotonic();
    for (const check of waiters) check(now);
  }

  #enter(outage: ShardOutage, state: ShardState): void {
    const from = outage.state;
    assert(TRANSITIONS[from].includes(state), `a shard that is ${from} cannot become ${state}`);
    assert(this.#outages.has(outage) === (from !== 'up'), 'exactly the outages are listed');
    outage.state = state;
    if (state === 'up') this.#outages.delete(outage);
    else this.#outages.add(outage);
    if (!lifecycleOf(this.#store).isClosed)
      this.#onTransition?.(from, state, reasonOf(outage.error));
    if (state !== 'up') return;
    for (const timer of outage.timers) timer.cancel();
    this.#checkWaiters(outage);
  }

  async #probeUntilUp(outage: ShardOutage): Promise<void> {
    for (let pauseMs = nextRetryMs(0); outage.state !== 'up'; pauseMs = nextRetryMs(pauseMs)) {
      const idleMs = outage.waiters.size > 0 ? 0 : this.#clock.monotonic() - outage.askedAt;
      if (idleMs > TIMES.forget || lifecycleOf(this.#store).isClosed)
        return this.#enter(outage, 'up');
      // In a long outage, the probes would pile up in the client's offline queue.
      if (outage.state !== 'down' || !this.#store.isReconnecting)
        await Promise.race([this.#probe(outage), this.#pause(outage, TIMES.probe)]);
      this.#checkWaiters(outage);
      await this.#pause(outage, pauseMs);
    }
  }

  /** GETEX needs a quorum like any write, but changes nothing and also runs in a full store. */
  async #probe(outage: ShardOutage): Promise<void> {
    try {
      await this.#store.command('getex', outage.key);
    } catch (error) {
      outage.error = error;
      if (isTemporary(error)) return;
    }
    if (outage.state !== 'up') this.#enter(outage, 'up');
  }

  /** May never resolve once the outage has ended. An outage must not keep the process alive. */
  #pause({ state, timers }: ShardOutage, ms: number): Promise<void> {
    const clock = this.#clock;
    return new Promise((resolve) => {
      if (state === 'up') return;
      if (clock.inBackground) return clock.inBackground(Math.max(0, ms), resolve);
      const timer = clock.after(Math.max(0, ms), () => {
        timers.delete(timer);
        resolve();
      });
      timers.add(timer);
    });
  }
}
