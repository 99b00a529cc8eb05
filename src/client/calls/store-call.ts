// The retry loop of all store calls. A call waits out the outages of its shard for as long as its
// kind allows. It then rejects with StoreUnavailableError.

import { reasonOf } from '../../base/errors.js';
import { classifyReply } from '../../base/protocol/error-replies.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause, settledWithin } from '../../platform/time/deadline.js';
import { type JobStore, lifecycleOf } from '../jobs/store.js';
import { nextRetryMs, type ShardOutage, type ShardStates } from './shard-states.js';
import { isTemporary, isWriteRefusal, StoreUnavailableError } from './store-errors.js';
import { TIMES } from './times.js';

export interface CallKind {
  /** How long the call is repeated. */
  readonly repeatMs: number;
  /** How long it is repeated once an attempt may have run, even while the shard is down. */
  readonly unknownMs?: number;
  /** The call continues while the shard is down. */
  readonly outlastsDowntime?: boolean;
  /** The caller has chosen `repeatMs`, so it also cuts off an attempt that is in flight. */
  readonly isStrict?: boolean;
  /** The call is sent to a shard that only refuses writes, until it is refused itself. */
  readonly mayBeRead?: boolean;
  /** A shutdown waits for the call, but it does not keep the process alive. */
  readonly isOwed?: boolean;
}

export interface StoreCallParts {
  readonly store: JobStore;
  readonly shards: ShardStates;
  readonly clock: Clock;
  /** Set if the connection itself fails the calls of a node that is silent for this long. */
  readonly silenceMs?: number | undefined;
}

export class StoreCall {
  readonly #parts: StoreCallParts;
  readonly #startedAt: number;
  #kind: CallKind;
  #mayHaveRun = false;

  constructor(parts: StoreCallParts, kind: CallKind) {
    this.#parts = parts;
    this.#kind = kind;
    this.#startedAt = parts.clock.monotonic();
  }

  /** `shardKey` returns a key in the shard to which the next attempt goes. */
  async run<T>(shardKey: () => string, send: (key: string) => Promise<T>): Promise<T> {
    const { store, shards, clock, silenceMs } = this.#parts;
    const isWatched = silenceMs === undefined || this.#kind.isStrict;
    // The probe paces the first repeat. It may succeed while this call keeps failing, though.
    for (let pauseMs = 0; ; pauseMs = nextRetryMs(pauseMs)) {
      const key = shardKey();
      const outage = shards.outageOf(key);
      if (outage && !(await this.#waitOut(outage, this.#kind.mayBeRead)))
        throw this.#finalError(outage.error);
      const sentAt = clock.monotonic();
      const attempt = send(key);
      const outcome = isWatched ? await this.#watch(attempt, key) : 'settled';
      if (outcome === 'late') throw this.#timeoutError(attempt);
      if (outcome === 'lost') continue;
      try {
        return await attempt;
      } catch (error) {
        if (!isTemporary(error) || lifecycleOf(store).isClosed) throw error;
        this.#noteFailure(key, sentAt, error);
        if (pauseMs >= this.#leftMs) throw this.#finalError(error);
      }
      if (pauseMs > 0) await pause(clock, pauseMs);
    }
  }

  get #leftMs(): number {
    return this.#startedAt + this.#kind.repeatMs - this.#parts.clock.monotonic();
  }

  #waitOut(outage: ShardOutage, mayBeRead = false): Promise<boolean> {
    const { repeatMs, outlastsDowntime, isOwed } = this.#kind;
    const downAt = outlastsDowntime ? Number.POSITIVE_INFINITY : outage.downAt;
    const until = Math.min(this.#startedAt + repeatMs, downAt);
    return this.#parts.shards.endsBy(outage, until, { isOwed, mayBeRead });
  }

  /**
   * A program's own client may queue a command indefinitely, or never settle it. A slow attempt is
   * not repeated. Replies arrive in order, so an attempt is lost only if a later probe is answered.
   */
  async #watch(attempt: Promise<unknown>, key: string): Promise<'settled' | 'lost' | 'late'> {
    const { shards, clock, silenceMs } = this.#parts;
    const leftMs = this.#leftMs;
    const ms = silenceMs === undefined ? Math.min(leftMs, TIMES.overdue) : leftMs;
    if (await settledWithin(clock, attempt, ms)) return 'settled';
    if (ms === leftMs) return 'late';
    const outage = shards.noteFailure(key, clock.monotonic() - ms, 'no answer in time');
    if (this.#kind.mayBeRead && isWriteRefusal(outage.error))
      return (await settledWithin(clock, attempt, this.#leftMs)) ? 'settled' : 'late';
    const settled = Promise.allSettled([attempt]);
    if (!(await Promise.race([settled, this.#waitOut(outage)]))) return 'late';
    if (await settledWithin(clock, attempt, TIMES.retryMin)) return 'settled';
    this.#mayHaveRun = true;
    return 'lost';
  }

  #noteFailure(key: string, sentAt: number, error: unknown): void {
    const { store, shards, clock, silenceMs = TIMES.overdue } = this.#parts;
    const { code, cause = error } = error as StoreUnavailableError;
    // A cluster client resends commands, and reports only the last error.
    const isRefused = !store.isCluster && classifyReply(cause) === 'not-executed';
    this.#mayHaveRun ||= code !== 'E_STORE_DOWN' && !isRefused;
    if (isWriteRefusal(error)) this.#kind = { ...this.#kind, mayBeRead: false };
    const { unknownMs } = this.#kind;
    if (this.#mayHaveRun && unknownMs) this.#kind = { repeatMs: unknownMs, outlastsDowntime: true };
    // If the attempt took longer, the store was busy or this process was frozen.
    shards.noteFailure(key, Math.max(sentAt, clock.monotonic() - silenceMs), error);
  }

  #finalError(cause: unknown): StoreUnavailableError {
    const code = this.#mayHaveRun ? 'E_STORE_UNKNOWN' : 'E_STORE_DOWN';
    return new StoreUnavailableError(code, reasonOf(cause), { cause });
  }

  #timeoutError(attempt: Promise<unknown>): StoreUnavailableError {
    const ms = Math.ceil(this.#kind.repeatMs);
    const error = new StoreUnavailableError(
      'E_STORE_TIMEOUT',
      `no answer from the store within ${ms} ms`,
    );
    return Object.defineProperty(error, 'lateReply', { value: attempt, enumerable: false });
  }
}
