// The call path (../calls/call-path.ts) of a mail program. Its settings give the failover time, it
// reports whether the program is ready, and its frequent reads may overtake its writes.

import type { Logger } from '../../observe/logger.js';
import { CallPath, owedKind } from '../calls/call-path.js';
import type { CallKind } from '../calls/store-call.js';
import { TIMES } from '../calls/times.js';
import type { JobStore, RedisClient, StoreValue } from '../jobs/store.js';
import { isFrequentRead } from './read-connections.js';
import type { Store } from './store.js';

/** The store, for calls of one kind. `up` is false during an outage. */
export interface StoreCalls extends JobStore, Pick<Store, 'up' | 'run'> {}

export interface CallPolicyOptions {
  readonly store: Store;
  /** The failover time. */
  readonly deadlineMs: number;
  readonly commandTimeoutMs: number;
  /** A key in the shard that decides whether the program is ready. */
  readonly homeKey: () => string;
  /** Every key of the program begins with one of these. */
  readonly keyPrefixes: readonly string[];
  /** The log message when a shard goes down. */
  readonly whenDown: string;
  readonly log: Logger;
}

export class CallPolicy {
  readonly store: Store;
  readonly path: CallPath;
  readonly waiting: StoreCalls;
  /** For the enqueue that decides on a 250: a waiting call, but longer if it may have run. */
  readonly committing: StoreCalls;
  readonly owed: StoreCalls;
  readonly advisory: StoreCalls;
  /** The longest time that a committing call takes. */
  readonly commitMsMax: number;
  readonly #options: CallPolicyOptions;
  #hasAnswered = false;

  constructor(options: CallPolicyOptions) {
    const { store, deadlineMs, commandTimeoutMs, homeKey, whenDown, log } = options;
    const unknownMs = Math.max(deadlineMs, TIMES.unknownCommit);
    this.#options = options;
    this.store = store;
    this.path = new CallPath(store, {
      failoverMs: deadlineMs,
      silenceMs: commandTimeoutMs,
      shardKeyIn: (args) => this.#shardKeyIn(args),
      onTransition(from, to, reason) {
        if (to === 'down') log.warn(whenDown, { reason });
        if (from === 'down') log.info('Store available again');
      },
    });
    this.waiting = this.#view({ repeatMs: deadlineMs });
    this.committing = this.#view({ repeatMs: deadlineMs, unknownMs });
    this.owed = this.owedFor(Number.POSITIVE_INFINITY);
    this.advisory = this.#view({ repeatMs: 0 });
    this.commitMsMax = unknownMs + Math.max(deadlineMs, TIMES.backlog);
    this.path.shards.noteFailure(homeKey(), store.clock.monotonic(), 'the store is not connected');
    void this.path.afterOutage(homeKey()).then(() => (this.#hasAnswered = true));
  }

  owedFor(ms: number): StoreCalls {
    return this.#view(owedKind(ms));
  }

  /** Stays true during a failover. False before the store's first answer, and while it is down. */
  get isReady(): boolean {
    return this.#hasAnswered && this.#homeOutage()?.state !== 'down';
  }

  /** Waits out a failover. False if the store is down, or does not answer within `withinMs`. */
  async isAvailable(withinMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const outage = this.#homeOutage();
    if (outage === undefined) return true;
    const until = Math.min(outage.downAt, this.store.clock.monotonic() + withinMs);
    return this.path.shards.endsBy(outage, until);
  }

  afterOutage(key: string): Promise<void> {
    return this.path.afterOutage(key);
  }

  /** Like CallPath.waitFor(), but `withinMs` can only shorten the wait. */
  waitFor(
    work: Promise<unknown>,
    key = this.#options.homeKey(),
    withinMs = Number.POSITIVE_INFINITY,
  ): Promise<boolean> {
    const { deadlineMs, commandTimeoutMs } = this.#options;
    return this.path.waitFor(work, key, Math.min(withinMs, Math.max(deadlineMs, commandTimeoutMs)));
  }

  /** Gives owed calls the time of a failover to finish, then closes the connection. */
  async close(): Promise<void> {
    const { owedCalls } = this.path;
    if (owedCalls.size > 0) await this.waitFor(Promise.allSettled(owedCalls));
    this.store.close();
  }

  readonly #homeOutage = () => this.path.shards.outageOf(this.#options.homeKey());

  #view(kind: CallKind): StoreCalls {
    const { store, path } = this;
    const homeOutage = this.#homeOutage;
    return {
      ...path.view(kind),
      command: (name, ...args) =>
        path.call(kind, args, (key) =>
          isFrequentRead(name)
            ? store.read(name, key, (client) => (client as RedisClient).call(name, ...args))
            : store.command(name, ...args),
        ),
      bytes: (key) =>
        path.call(kind, [key], () => store.read('get', key, (client) => client.getBuffer(key))),
      run: (name, send) =>
        path.call(kind, [], () =>
          isFrequentRead(name) ? store.read(name, null, send) : store.run(name, send),
        ),
      get up() {
        return homeOutage() === undefined;
      },
    };
  }

  #shardKeyIn(args: readonly StoreValue[]): string {
    const { store, homeKey, keyPrefixes } = this.#options;
    if (!store.isCluster) return homeKey();
    const isKey = (arg: StoreValue): arg is string =>
      typeof arg === 'string' && keyPrefixes.some((prefix) => arg.startsWith(prefix));
    return args.find(isKey) ?? homeKey();
  }
}
