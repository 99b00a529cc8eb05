// What the mail programs do when the store does not answer. A call declares its kind by the view of
// the store that it uses:
//
//   view         for                                  without an answer
//   waiting      calls for which a client waits       repeats until the deadline
//   committing   the enqueue that decides on a 250    the same, but longer if it may have run
//   owed         outcomes of deliveries               repeats until the store answers
//   owedFor(ms)  releases and refunds                 repeats while the result still matters
//   advisory     hints, polls and statistics          fails at once
//
// A library adds no time limit of its own to these views. Any call may arrive late, and all but
// advisory calls may run twice. A call that is not idempotent therefore needs a step number
// (jobs/lua/step.lua). During an outage only the probe of outages.ts is sent. Calls that are in
// flight together may run in any order.

import { settledWithin } from '../../platform/deadline.js';
import { repeatCall } from '../calls/repeat.js';
import type { Script } from '../jobs/lua.js';
import { type JobStore, type RedisClient, type StoreValue, traitsOf } from '../jobs/store.js';
import { type OutageOptions, Outages } from './outages.js';
import { type CallKind, PolicyCall, type PolicyCallParts } from './policy-call.js';
import { isFrequentRead } from './read-connections.js';
import { type Store, StoreUnavailableError } from './store.js';
import { BACKLOG_MS_MAX } from './store-clients.js';

/** The store, for calls of one kind. `up` is false during an outage. */
export interface StoreCalls extends JobStore, Pick<Store, 'up' | 'run'> {
  readonly hasOwnDeadlines: true;
  script(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<unknown>;
}

export interface CallPolicyOptions extends OutageOptions {
  readonly commandTimeoutMs: number;
  /** A key in the shard that decides whether the program is ready. */
  readonly homeKey: () => string;
  /** Every key of the program begins with one of these. */
  readonly keyPrefixes: readonly string[];
}

/** Below the default reply timeout of helios-proxy. */
const UNKNOWN_COMMIT_MS = 25_000;
/** Beyond this many pending calls, releases and refunds are dropped. Their keys expire anyway. */
const OWED_CALLS_MAX = 20_000;

export class CallPolicy {
  readonly store: Store;
  readonly waiting: StoreCalls;
  readonly committing: StoreCalls;
  /** Never drops a call, so each caller must bound how many it has pending. */
  readonly owed: StoreCalls;
  readonly advisory: StoreCalls;
  /** The longest time that a committing call takes. */
  readonly commitMsMax: number;
  readonly #options: CallPolicyOptions;
  readonly #outages: Outages;
  readonly #callParts: PolicyCallParts;
  readonly #owedCalls = new Set<Promise<unknown>>();
  #hasAnswered = false;

  constructor(options: CallPolicyOptions) {
    const { store, deadlineMs, commandTimeoutMs, homeKey, clock } = options;
    const unknownMs = Math.max(deadlineMs, UNKNOWN_COMMIT_MS);
    this.#options = options;
    this.#outages = new Outages(options);
    this.#callParts = { store, outages: this.#outages, clock, commandTimeoutMs };
    this.store = store;
    this.waiting = this.#view({ repeatMs: deadlineMs });
    this.committing = this.#view({ repeatMs: deadlineMs, unknownMs });
    this.owed = this.owedFor(Number.POSITIVE_INFINITY);
    this.advisory = this.#view({ repeatMs: 0 });
    this.commitMsMax = unknownMs + Math.max(deadlineMs, BACKLOG_MS_MAX);
    const start = this.#outages.begin(homeKey(), clock.monotonic(), 'the store is not connected');
    start.waiters.add(() => {
      this.#hasAnswered = true;
    });
  }

  owedFor(ms: number): StoreCalls {
    return this.#view({ repeatMs: ms, isOwed: true });
  }

  /**
   * For the coordination library, whose locks and shared values promise their own time limits. The
   * heartbeat and the deregistration, which it sends only once, become waiting calls.
   */
  get coordination(): JobStore {
    const { store, waiting } = this;
    return {
      ...traitsOf(store),
      script: (script, keys, args, withinMs) =>
        (withinMs === 0 && this.isReady ? waiting : store).script(script, keys, args, withinMs),
      command: (...words) => store.command(...words),
      bytes: (key) => store.bytes(key),
      openWaiter: () => store.openWaiter(),
    };
  }

  /** Stays true during a failover. False before the store's first answer, and while it is down. */
  get isReady(): boolean {
    const { homeKey, clock } = this.#options;
    const outage = this.#outages.of(homeKey());
    return this.#hasAnswered && (outage === undefined || clock.monotonic() < outage.downAt);
  }

  /** Waits out a failover. False if the store is down, or does not answer within `withinMs`. */
  async isAvailable(withinMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const { homeKey, clock } = this.#options;
    const outage = this.#outages.of(homeKey());
    if (outage === undefined) return true;
    return this.#outages.endsBy(outage, Math.min(outage.downAt, clock.monotonic() + withinMs));
  }

  /** Resolves when the key's shard has no outage, however long that takes. */
  async afterOutage(key: string): Promise<void> {
    const outage = this.#outages.of(key);
    if (outage !== undefined) await this.#outages.endsBy(outage, Number.POSITIVE_INFINITY);
  }

  /**
   * Lets a client wait for owed work on `key` as long as for a waiting call, but at most for
   * `withinMs`. False if the work continues in the background.
   */
  async waitFor(
    work: Promise<unknown>,
    key = this.#options.homeKey(),
    withinMs = Number.POSITIVE_INFINITY,
  ): Promise<boolean> {
    const { clock, deadlineMs, commandTimeoutMs } = this.#options;
    const outage = this.#outages.of(key);
    const until = clock.monotonic() + Math.min(withinMs, Math.max(deadlineMs, commandTimeoutMs));
    if (outage && !(await this.#outages.endsBy(outage, Math.min(until, outage.downAt))))
      return false;
    return settledWithin(clock, work, until - clock.monotonic());
  }

  /** Gives owed calls the time of a failover to finish, then closes the connection. */
  async close(): Promise<void> {
    if (this.#owedCalls.size > 0) await this.waitFor(Promise.allSettled(this.#owedCalls));
    this.store.close();
  }

  #view(kind: CallKind): StoreCalls {
    const { store, homeKey } = this.#options;
    const outages = this.#outages;
    return {
      ...traitsOf(store),
      hasOwnDeadlines: true,
      script: (script, keys, args) =>
        this.#call(kind, keys, () => store.script(script, keys, args, 0)),
      command: (name, ...args) =>
        this.#call(kind, args, (key) =>
          isFrequentRead(name)
            ? store.read(name, key, (client) => (client as RedisClient).call(name, ...args))
            : store.command(name, ...args),
        ),
      bytes: (key) =>
        this.#call(kind, [key], () => store.read('get', key, (client) => client.getBuffer(key))),
      run: (name, send) =>
        this.#call(kind, [], () =>
          isFrequentRead(name) ? store.read(name, null, send) : store.run(name, send),
        ),
      openWaiter: () => store.openWaiter(),
      get up() {
        return outages.of(homeKey()) === undefined;
      },
    };
  }

  #call<T>(
    kind: CallKind,
    args: readonly StoreValue[],
    send: (shardKey: string) => Promise<T>,
  ): Promise<T> {
    if (!kind.isOwed) return this.#repeat(kind, args, send);
    if (Number.isFinite(kind.repeatMs) && this.#owedCalls.size >= OWED_CALLS_MAX) {
      return Promise.reject(new StoreUnavailableError('E_STORE_DOWN', 'too many pending calls'));
    }
    const call = this.#repeat(kind, args, send);
    const forget = (): boolean => this.#owedCalls.delete(call);
    this.#owedCalls.add(call);
    call.then(forget, forget);
    return call;
  }

  #repeat<T>(
    kind: CallKind,
    args: readonly StoreValue[],
    send: (shardKey: string) => Promise<T>,
  ): Promise<T> {
    const call = new PolicyCall(this.#callParts, kind, () => this.#shardKeyIn(args));
    return repeatCall(this.#options.clock, call, () => send(call.shardKey));
  }

  /** A key in the shard to which a call with these arguments goes. */
  #shardKeyIn(args: readonly StoreValue[]): string {
    const { store, homeKey, keyPrefixes } = this.#options;
    if (!store.isCluster) return homeKey();
    const isKey = (arg: StoreValue): arg is string =>
      typeof arg === 'string' && keyPrefixes.some((prefix) => arg.startsWith(prefix));
    return args.find(isKey) ?? homeKey();
  }
}
