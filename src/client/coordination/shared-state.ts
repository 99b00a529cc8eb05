// Values that all members of a cluster see. A change is done once, also if its reply is lost and it
// is sent again.

import { EventEmitter } from 'node:events';
import { OperationalError } from '../../base/errors.js';
import {
  aFunction,
  aSignal,
  checkOptions,
  numberFrom,
  type OptionKinds,
  oneOf,
} from '../../base/options.js';
import { type Clock, systemClock } from '../../platform/clock.js';
import { systemEntropy } from '../../platform/entropy.js';
import { answeredWithin, type JobStore } from '../jobs/store.js';
import { BackgroundWrites } from './background-writes.js';
import { change, keyOf } from './scripts.js';

/**
 * How many copies of the store must have a change before it counts as done. Helios has it on the
 * disks of a majority in any case; Redis and Valkey only at the master with `one`.
 */
export type Consistency = 'one' | 'two' | 'three' | 'quorum' | 'all';

export interface ChangeOptions {
  /** `one` by default. */
  readonly consistency?: Consistency;
  /** When the value expires; not at all by default. */
  readonly ttlMs?: number;
}

export interface SharedSetOptions extends ChangeOptions {
  /**
   * `sync` by default. With `async`, set() resolves before the store has acknowledged the write, so
   * the write can be lost. A failure is emitted as `writeFailed`.
   */
  readonly mode?: 'sync' | 'async';
}

/** The change was made, and may still reach the missing copies. */
export class TooFewCopies extends OperationalError {
  constructor(have: number, need: number, total: number) {
    const text = `${have} of ${total} copies of the store have the change; expected ${need}`;
    super('E_COPIES', text);
  }
}

export interface WatchOptions {
  /** How often the store is asked; every second by default. */
  readonly everyMs: number;
  /** Told when the store cannot be reached. */
  readonly onError: (error: unknown) => void;
  /** Ends it. */
  readonly signal: AbortSignal;
}

const CHANGE: OptionKinds<ChangeOptions> = {
  consistency: oneOf('one', 'two', 'three', 'quorum', 'all'),
  ttlMs: numberFrom(1),
};
const SET: OptionKinds<SharedSetOptions> = { ...CHANGE, mode: oneOf('sync', 'async') };
const WATCH: OptionKinds<WatchOptions> = {
  everyMs: numberFrom(10),
  onError: aFunction,
  signal: aSignal,
};
const TIMEOUT_MS = 5_000;
const COPIES_MS = 1_000;
/** For an asynchronous write, including the commands that count its copies. */
const BACKGROUND_MS = 10_000;

/** How many of all copies. */
const COPIES = {
  two: () => 2,
  three: () => 3,
  quorum: (total: number) => Math.floor(total / 2) + 1,
  all: (total: number) => total,
};

/** Other kinds of values would become texts such as `[object Object]`. */
function textOf(value: unknown): string | Buffer {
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
  readonly #known: number | null;
  readonly #clock: Clock;
  readonly #background: BackgroundWrites;

  constructor(
    store: JobStore,
    prefix: string,
    copies: number | null,
    clock = systemClock,
    onError: (error: unknown) => void = () => {},
  ) {
    super();
    this.#store = store;
    this.#prefix = prefix;
    this.#known = copies;
    this.#clock = clock;
    this.#background = new BackgroundWrites((key, error) => {
      if (!this.emit('writeFailed', { key, error })) onError(error);
    });
  }

  /** Null if there is none. */
  async get(key: string): Promise<string | null> {
    const pending = this.#background.pending(key);
    if (pending !== undefined) await pending;
    return (await this.#store.bytes(keyOf(this.#prefix, `value:${key}`)))?.toString() ?? null;
  }

  /**
   * Calls `onChange` with the value, and each time that it is another one. Returns what ends it.
   */
  watch(
    key: string,
    onChange: (value: string | null) => void,
    options: Partial<WatchOptions> = {},
  ): () => void {
    const given = checkOptions('E_SHARED', options, WATCH);
    const { everyMs = 1_000, onError = () => {}, signal } = given;
    let last: string | null | undefined;
    let isAsking = false;
    let isOver = false;
    const look = async (): Promise<void> => {
      if (isAsking) return;
      isAsking = true;
      try {
        const value = await this.get(key);
        if (isOver || value === last) return;
        last = value;
        onChange(value);
      } catch (error) {
        if (!isOver) onError(error);
      } finally {
        isAsking = false;
      }
    };
    const timer = this.#clock.every(everyMs, () => void look());
    const end = (): void => {
      isOver = true;
      timer.cancel();
    };
    signal?.addEventListener('abort', end);
    if (signal?.aborted) end();
    else void look();
    return end;
  }

  async set(key: string, value: string, options: SharedSetOptions = {}): Promise<void> {
    const { mode, ...rest } = checkOptions('E_SHARED', options, SET);
    const what = ['set', textOf(value)] as const;
    if (mode === 'async') {
      await this.#background.add(key, () =>
        answeredWithin(this.#clock, BACKGROUND_MS, this.#send(key, what, rest)),
      );
    } else {
      await this.#change(key, what, rest);
    }
  }

  /** Resolves when every earlier asynchronous write has been acknowledged or reported as failed. */
  flush(): Promise<void> {
    return this.#background.flush();
  }

  /** False if there was none. */
  async delete(key: string, options: ChangeOptions = {}): Promise<boolean> {
    return (await this.#change(key, ['delete', ''], options)) === '1';
  }

  /** Sets the value if it is `expected`, or if there is none and `expected` is null. */
  async compareAndSwap(
    key: string,
    expected: string | null,
    value: string,
    options: ChangeOptions = {},
  ): Promise<boolean> {
    const last = expected === null ? [] : [textOf(expected)];
    return (await this.#change(key, ['swap', textOf(value)], options, last)) === '1';
  }

  /** Resolves with the sum. A value that does not exist is 0. */
  async increment(key: string, by = 1, options: ChangeOptions = {}): Promise<number> {
    if (!Number.isSafeInteger(by)) {
      throw new OperationalError('E_SHARED', `the increment is ${String(by)}; expected an integer`);
    }
    return Number(await this.#change(key, ['add', String(by)], options));
  }

  /** A synchronous write, ordered after the key's asynchronous writes. */
  async #change(
    key: string,
    what: readonly [string, string | Buffer],
    options: ChangeOptions,
    expected: readonly (string | Buffer)[] = [],
  ): Promise<string> {
    const pending = this.#background.pending(key);
    if (pending !== undefined) await pending;
    return this.#send(key, what, options, expected);
  }

  async #send(
    key: string,
    what: readonly [string, string | Buffer],
    options: ChangeOptions,
    expected: readonly (string | Buffer)[] = [],
  ): Promise<string> {
    const { consistency = 'one', ttlMs } = checkOptions('E_SHARED', options, CHANGE);
    const done = keyOf(this.#prefix, `done:${systemEntropy.uuid()}`);
    const keys = [keyOf(this.#prefix, `value:${key}`), done];
    const args = [...what, String(ttlMs ?? ''), ...expected];
    const run = async (): Promise<string> =>
      String(await this.#store.script(change, keys, args, TIMEOUT_MS));
    return consistency === 'one' ? run() : this.#confirmed(run, consistency);
  }

  /** WAIT is about the writes of its connection, so all must go through the same one. */
  async #confirmed(run: () => Promise<string>, level: keyof typeof COPIES): Promise<string> {
    const [total, before] = await Promise.all([this.#copies(), this.#connection()]);
    const reply = await run();
    const need = COPIES[level](total);
    const [others, after] = await Promise.all([
      this.#store.command('wait', need - 1, COPIES_MS),
      this.#connection(),
    ]);
    const have = before === after ? Number(others) + 1 : 1;
    if (have < need) throw new TooFewCopies(have, need, total);
    return reply;
  }

  #connection(): Promise<unknown> {
    return this.#store.command('client', 'id');
  }

  /** Helios tells how many members it has. Redis only knows the replicas that are connected. */
  async #copies(): Promise<number> {
    if (this.#known !== null) return this.#known;
    const info = String(await this.#store.command('info', 'raft'));
    const [, voters] = /^raft_voters:(\d+)/m.exec(info) ?? [];
    if (voters !== undefined) return Number(voters);
    const text = 'the store does not report its number of replicas; expected the option copies';
    throw new OperationalError('E_COPIES', text);
  }
}
