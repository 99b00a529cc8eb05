// The one way in which the libraries and the mail programs call a store. A call declares its kind
// by the view that it uses:
//
//   view             for                                 while failing over   while down
//   waiting          calls for which a user waits        waits, and repeats   fails at once
//   waitingFor(ms)   the same, with a caller's deadline  waits, and repeats   fails at once
//   within(ms)       a job queue, with its `timeoutMs`   waits, and repeats   waits, and repeats
//   owed             outcomes and limit checks           waits, and repeats   waits, and repeats
//   owedFor(ms)      releases and refunds, which expire  waits, and repeats   waits, and repeats
//   advisory         hints, polls and statistics         fails at once        fails at once
//
// Any call may arrive late, and all but advisory calls may run twice. A call that is not idempotent
// therefore needs a step number (jobs/lua/step.lua). During an outage only its probe is sent, unless
// the shard still serves reads. Calls that are in flight together may run in any order.

import { FLOOR_VERSION } from '../../base/feature-levels.js';
import { shareState } from '../../base/library/package-copies.js';
import { SharedTimeouts } from '../../platform/time/deadline.js';
import { clockOf, type JobStore, type StoreValue, traitsOf } from '../jobs/store.js';
import { ShardStates, type TransitionListener } from './shard-states.js';
import { type CallKind, StoreCall, type StoreCallParts } from './store-call.js';
import { StoreUnavailableError } from './store-errors.js';
import { TIMES } from './times.js';

export interface CallPathOptions extends Pick<StoreCallParts, 'silenceMs'> {
  readonly failoverMs?: number;
  /** A key in the shard to which a call with these arguments goes. Default: the first argument */
  readonly shardKeyIn?: (args: readonly StoreValue[]) => string;
  readonly onTransition?: TransitionListener;
}

/** Beyond this many pending calls, releases and refunds are dropped. Their keys expire anyway. */
const OWED_CALLS_MAX = 20_000;

/** CallPath is internal, so only copies of one release share it. Each release has its own floor. */
const paths = shareState(`call-paths.${FLOOR_VERSION}`, new WeakMap<JobStore, CallPath>());

/** All users of a store share its path, and so the state of its shards. */
export function callPathOf(store: JobStore): CallPath {
  return paths.get(store) ?? new CallPath(store);
}

export class CallPath {
  readonly shards: ShardStates;
  readonly waiting: JobStore;
  /** Never drops a call, so each caller must bound how many it has pending. */
  readonly owed: JobStore;
  readonly owedCalls = new Set<Promise<unknown>>();
  readonly #parts: StoreCallParts;
  readonly #failoverMs: number;
  readonly #timeouts: SharedTimeouts;
  readonly #shardKeyIn: (args: readonly StoreValue[]) => string;

  constructor(store: JobStore, options: CallPathOptions = {}) {
    const { failoverMs = TIMES.failover, silenceMs, shardKeyIn, onTransition } = options;
    this.shards = new ShardStates(store, failoverMs, onTransition);
    this.#parts = { store, shards: this.shards, clock: clockOf(store), silenceMs };
    this.#failoverMs = failoverMs;
    this.#timeouts = new SharedTimeouts(clockOf(store));
    this.#shardKeyIn = shardKeyIn ?? ((args) => String(args[0] ?? ''));
    this.waiting = this.view({ repeatMs: failoverMs, mayBeRead: true });
    this.owed = this.owedFor(Number.POSITIVE_INFINITY);
    paths.set(store, this);
  }

  waitingFor(ms: number): JobStore {
    return this.view({ repeatMs: ms, isStrict: true, mayBeRead: true });
  }

  within(ms: number): JobStore {
    return this.view({ repeatMs: ms, outlastsDowntime: true, isStrict: true, mayBeRead: true });
  }

  owedFor(ms: number): JobStore {
    return this.view(owedKind(ms));
  }

  /** For an operator's tools: scripts are waiting calls, but commands show an outage at once. */
  get forTools(): JobStore {
    const { store } = this.#parts;
    return {
      ...this.waiting,
      command: (...words) => store.command(...words),
      bytes: (key) => store.bytes(key),
    };
  }

  /** A store that is already a view keeps its kind. */
  view(kind: CallKind): JobStore {
    const { store } = this.#parts;
    if (store.isView) return store;
    return {
      ...traitsOf(store),
      isView: true,
      script: (script, keys, args) => this.call(kind, keys, () => store.script(script, keys, args)),
      command: (name, ...args) => this.call(kind, args, () => store.command(name, ...args)),
      bytes: (key) => this.call(kind, [key], () => store.bytes(key)),
      openWaiter: () => store.openWaiter(),
    };
  }

  call<T>(
    kind: CallKind,
    args: readonly StoreValue[],
    send: (shardKey: string) => Promise<T>,
  ): Promise<T> {
    const { owedCalls } = this;
    if (kind.isOwed && Number.isFinite(kind.repeatMs) && owedCalls.size >= OWED_CALLS_MAX) {
      return Promise.reject(new StoreUnavailableError('E_STORE_DOWN', 'too many pending calls'));
    }
    const call = new StoreCall(this.#parts, kind).run(() => this.#shardKeyIn(args), send);
    if (!kind.isOwed) return call;
    const forget = (): boolean => owedCalls.delete(call);
    owedCalls.add(call);
    call.then(forget, forget);
    return call;
  }

  /** Resolves when the key's shard is up, however long that takes. */
  async afterOutage(key: string): Promise<void> {
    const outage = this.shards.outageOf(key);
    if (outage !== undefined) await this.shards.endsBy(outage, Number.POSITIVE_INFINITY);
  }

  /**
   * Lets a user wait for owed work on `key` as for a waiting call, or else for `withinMs`. False if
   * the work continues in the background.
   */
  async waitFor(
    work: Promise<unknown>,
    key: string,
    withinMs = this.#failoverMs,
  ): Promise<boolean> {
    const { clock } = this.#parts;
    const startedAt = clock.monotonic();
    const until = startedAt + withinMs;
    for (let now = startedAt; ; now = clock.monotonic()) {
      const since = this.shards.outageOf(key)?.since ?? until;
      const leftMs = Math.min(until, since + Math.max(this.#failoverMs, withinMs)) - now;
      if (leftMs < 1) break;
      if (await this.#timeouts.settledWithin(work, leftMs, now)) return true;
    }
    // The answer may be in the socket of a busy process, and a loop of calls must let it be read.
    return new Promise((resolve) => {
      const onSettled = (): void => resolve(true);
      work.then(onSettled, onSettled);
      clock.endOfTurn(() => resolve(false));
    });
  }
}

export function owedKind(ms: number): CallKind {
  return { repeatMs: ms, outlastsDowntime: true, isOwed: true };
}
