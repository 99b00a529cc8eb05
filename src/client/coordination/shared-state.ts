// Key-value state shared by all members. Each write is applied once, even if it is retried.

import { EventEmitter } from 'node:events';
import { OperationalError } from '../../base/errors.js';
import {
  aFunction,
  aSignal,
  checkOptions,
  numberFrom,
  type OptionKinds,
  oneOf,
  requireFunction,
  requireName,
  wholeFrom,
} from '../../base/library/options.js';
import { shareClass } from '../../base/library/package-copies.js';
import { parseInfo } from '../../base/protocol/info-reply.js';
import type { Clock } from '../../platform/time/clock.js';
import { callPathOf } from '../calls/call-path.js';
import { guardErrorCallback } from '../calls/error-callback.js';
import { clockOf, entropyOf, type JobStore, lifecycleOf } from '../jobs/store.js';
import { BackgroundWrites } from './background-writes.js';
import { change, declareCoordinationKeys, keyOf } from './scripts.js';

/**
 * How many store nodes must have a write before it succeeds. Helios always persists writes on a
 * quorum. On Redis and Valkey, `one` means only the primary.
 */
export type Consistency = 'one' | 'two' | 'three' | 'quorum' | 'all';

export interface ChangeOptions {
  /** If too few nodes confirm, the write rejects with TooFewCopiesError. Default: `one` */
  readonly consistency?: Consistency;
  /** Time to live of the value. Default: no expiry */
  readonly ttlMs?: number;
}

export interface SharedSetOptions extends ChangeOptions {
  /**
   * `sync` by default. With `async`, set() resolves before the store has acknowledged the write, so
   * the write can be lost. A failure is emitted as `writeFailed`.
   */
  readonly mode?: 'sync' | 'async';
}

/** `E_COPIES`: the write was applied, but too few replicas confirmed it in time. */
export class TooFewCopiesError extends OperationalError {
  static {
    shareClass(TooFewCopiesError, 'TooFewCopiesError');
  }

  constructor(have: number, need: number, total: number) {
    const text = `${have} of ${total} copies of the store have the change; expected ${need}`;
    super('E_COPIES', text);
  }
}

export interface WatchOptions {
  /** Polling interval. Default: 1,000 */
  readonly everyMs: number;
  /** Called when a poll fails. Polling continues. */
  readonly onError: (error: unknown) => void;
  /** Stops the watch. */
  readonly signal: AbortSignal;
}

const CHANGE_KINDS: OptionKinds<ChangeOptions> = {
  consistency: oneOf('one', 'two', 'three', 'quorum', 'all'),
  ttlMs: wholeFrom(1),
};
const SET_KINDS: OptionKinds<SharedSetOptions> = { ...CHANGE_KINDS, mode: oneOf('sync', 'async') };
const WATCH_KINDS: OptionKinds<WatchOptions> = {
  everyMs: numberFrom(10),
  onError: aFunction,
  signal: aSignal,
};
const REPLICATION_TIMEOUT_MS = 1_000;

const METHOD_NAMES: Readonly<Record<string, string>> = { swap: 'compareAndSwap', add: 'increment' };

/** Required number of copies for each consistency level. */
const MIN_COPIES = {
  two: () => 2,
  three: () => 3,
  quorum: (total: number) => Math.floor(total / 2) + 1,
  all: (total: number) => total,
};

/** Rejects values that would be stored as strings such as `[object Object]`. */
function encodeValue(value: unknown): string | Buffer {
  if (typeof value === 'string' || Buffer.isBuffer(value)) return value;
  if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean') {
    return String(value);
  }
  const kind = value === null ? 'null' : `of the type ${typeof value}`;
  const text = `the value is ${kind}; expected a string, such as JSON.stringify(value)`;
  throw new OperationalError('E_SHARED', text);
}

/** An asynchronous write failed, or its outcome is unknown. */
export interface WriteFailedEvent {
  readonly key: string;
  readonly error: unknown;
}

export class SharedState extends EventEmitter<{ writeFailed: [WriteFailedEvent] }> {
  readonly #store: JobStore;
  readonly #prefix: string;
  readonly #configuredCopies: number | null;
  readonly #clock: Clock;
  readonly #asyncWrites: BackgroundWrites;

  constructor(
    store: JobStore,
    prefix: string,
    copies: number | null,
    clock = clockOf(store),
    onError: (error: unknown) => void = () => {},
  ) {
    super();
    this.#store = callPathOf(store).waiting;
    this.#prefix = prefix;
    this.#configuredCopies = copies;
    this.#clock = clock;
    this.#asyncWrites = new BackgroundWrites((key, error) => {
      if (!this.emit('writeFailed', { key, error })) onError(error);
    });
  }

  /** Returns the value, or null if the key does not exist. */
  async get(key: string): Promise<string | null> {
    requireName('E_SHARED', 'get(key)', key);
    const pending = this.#asyncWrites.pending(key);
    if (pending !== undefined) await pending;
    return (await this.#store.bytes(keyOf(this.#prefix, `value:${key}`)))?.toString() ?? null;
  }

  /**
   * Polls a key, and calls `onChange` with the initial value and each changed value. Returns a
   * function that stops the watch.
   */
  watch(
    key: string,
    onChange: (value: string | null) => void,
    options: Partial<WatchOptions> = {},
  ): () => void {
    const given = checkOptions('E_SHARED', 'watch(key, onChange, options)', options, WATCH_KINDS);
    requireName('E_SHARED', 'watch(key)', key);
    requireFunction('E_SHARED', 'watch(key, onChange)', onChange);
    const { everyMs = 1_000, signal } = given;
    const onError = guardErrorCallback(given.onError ?? (() => {}));
    let last: string | null | undefined;
    let isPolling = false;
    let isStopped = false;
    const poll = async (): Promise<void> => {
      if (isPolling) return;
      isPolling = true;
      try {
        const value = await this.get(key);
        if (isStopped || value === last) return;
        last = value;
        onChange(value);
      } catch (error) {
        if (!isStopped) onError(error);
      } finally {
        isPolling = false;
      }
    };
    const timer = this.#clock.every(everyMs, () => void poll());
    const end = (): void => {
      isStopped = true;
      timer.cancel();
    };
    signal?.addEventListener('abort', end);
    lifecycleOf(this.#store).onClose(poll, end);
    if (signal?.aborted) end();
    else void poll();
    return end;
  }

  async set(key: string, value: string, options: SharedSetOptions = {}): Promise<void> {
    const { mode, ...rest } = checkOptions('E_SHARED', 'shared.set(options)', options, SET_KINDS);
    requireName('E_SHARED', 'shared.set(key)', key);
    const what = ['set', encodeValue(value)] as const;
    if (mode === 'async') {
      await this.#asyncWrites.add(key, () => this.#sendWrite(key, what, rest));
    } else {
      await this.#writeInOrder(key, what, rest);
    }
  }

  /** Resolves when every earlier asynchronous write has been acknowledged or reported as failed. */
  flush(): Promise<void> {
    return this.#asyncWrites.flush();
  }

  /** Deletes a key. Returns false if it did not exist. */
  async delete(key: string, options: ChangeOptions = {}): Promise<boolean> {
    return (await this.#writeInOrder(key, ['delete', ''], options)) === '1';
  }

  /** Sets the key if its value is `expected` (null means absent). Returns whether it was set. */
  async compareAndSwap(
    key: string,
    expected: string | null,
    value: string,
    options: ChangeOptions = {},
  ): Promise<boolean> {
    const last = expected === null ? [] : [encodeValue(expected)];
    return (await this.#writeInOrder(key, ['swap', encodeValue(value)], options, last)) === '1';
  }

  /** Adds the integer `by` and returns the new value. A missing key counts as 0. */
  async increment(key: string, by = 1, options: ChangeOptions = {}): Promise<number> {
    if (!Number.isSafeInteger(by)) {
      throw new OperationalError('E_SHARED', `the increment is ${String(by)}; expected an integer`);
    }
    return Number(await this.#writeInOrder(key, ['add', String(by)], options));
  }

  /** A synchronous write, ordered after the key's asynchronous writes. */
  async #writeInOrder(
    key: string,
    what: readonly [string, string | Buffer],
    options: ChangeOptions,
    expected: readonly (string | Buffer)[] = [],
  ): Promise<string> {
    const pending = this.#asyncWrites.pending(key);
    if (pending !== undefined) await pending;
    return this.#sendWrite(key, what, options, expected);
  }

  async #sendWrite(
    key: string,
    what: readonly [string, string | Buffer],
    options: ChangeOptions,
    expected: readonly (string | Buffer)[] = [],
  ): Promise<string> {
    const method = `shared.${METHOD_NAMES[what[0]] ?? what[0]}`;
    const given = checkOptions('E_SHARED', `${method}(options)`, options, CHANGE_KINDS);
    const { consistency = 'one', ttlMs } = given;
    requireName('E_SHARED', `${method}(key)`, key);
    declareCoordinationKeys(this.#store, this.#prefix);
    const done = keyOf(this.#prefix, `done:${entropyOf(this.#store).uuid()}`);
    const keys = [keyOf(this.#prefix, `value:${key}`), done];
    const args = [...what, String(ttlMs ?? ''), ...expected];
    const run = async (): Promise<string> => String(await this.#store.script(change, keys, args));
    return consistency === 'one' ? run() : this.#writeAndWait(run, consistency);
  }

  /** WAIT covers only its own connection's writes, so a reconnect invalidates its result. */
  async #writeAndWait(run: () => Promise<string>, level: keyof typeof MIN_COPIES): Promise<string> {
    const [total, before] = await Promise.all([this.#countStoreNodes(), this.#connectionId()]);
    const reply = await run();
    const need = MIN_COPIES[level](total);
    const [others, after] = await Promise.all([
      this.#store.command('wait', need - 1, REPLICATION_TIMEOUT_MS),
      this.#connectionId(),
    ]);
    const have = before === after ? Number(others) + 1 : 1;
    if (have < need) throw new TooFewCopiesError(have, need, total);
    return reply;
  }

  #connectionId(): Promise<unknown> {
    return this.#store.command('client', 'id');
  }

  /** Helios reports its voters. Redis omits disconnected replicas, so it needs `copies`. */
  async #countStoreNodes(): Promise<number> {
    if (this.#configuredCopies !== null) return this.#configuredCopies;
    const voters = parseInfo(await this.#store.command('info', 'raft')).raft_voters;
    if (voters !== undefined) return Number(voters);
    const text = 'the store does not report its number of replicas; expected the option copies';
    throw new OperationalError('E_COPIES', text);
  }
}
