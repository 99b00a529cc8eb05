// The store interface that queues use, and its implementation for ioredis.

import { nextBackoffMs } from '../../base/backoff.js';
import { classifyReply, hasErrorCode, isErrorReply } from '../../base/error-replies.js';
import { OperationalError } from '../../base/errors.js';
import { type Clock, systemClock } from '../../platform/clock.js';
import { pause, within } from '../../platform/deadline.js';
import { LOOK_MS, type Script } from './lua.js';

export type StoreValue = string | Buffer | number;

export interface JobStore {
  /** Runs a script, and repeats it until there is a reply or `withinMs` have passed. */
  script(
    script: Script,
    keys: readonly string[],
    args: readonly StoreValue[],
    withinMs: number,
  ): Promise<unknown>;
  command(name: string, ...args: readonly StoreValue[]): Promise<unknown>;
  /** Reads a string key as bytes. Null if the key does not exist. */
  bytes(key: string): Promise<Buffer | null>;
  /** Opens a dedicated connection for blocking commands. */
  openWaiter(): Waiter;
  /** The default clock for this store's queues and workers. */
  readonly clock?: Clock;
  /** True if no other process uses the store, so wake-ups cannot get lost. */
  readonly isAlone?: boolean;
}

/** The polling interval that makes up for lost wake-ups and events. */
export function pollIntervalMs({ isAlone = false }: JobStore): number {
  return isAlone ? 3_600_000 : LOOK_MS;
}

/**
 * The store's clock, in ms. Falls back to INFO for users who may not run TIME, such as the
 * `readonly` users that 0.2.0 created, and to the local clock if they may run neither.
 */
export async function storeTime(store: Pick<JobStore, 'command'>): Promise<number> {
  const time = await store.command('time').catch(nullIfDenied);
  if (time !== null) {
    const [seconds, micros] = time as readonly [string, string];
    return Number(seconds) * 1_000 + Math.floor(Number(micros) / 1_000);
  }
  const info = await store.command('info', 'server').catch(nullIfDenied);
  const micros = /^server_time_usec:(\d+)/m.exec(String(info))?.[1];
  return micros === undefined ? systemClock.now() : Math.floor(Number(micros) / 1_000);
}

export function nullIfDenied(error: unknown): null {
  if (hasErrorCode(error, 'NOPERM')) return null;
  throw error;
}

export interface Waiter {
  /** Runs a command that blocks for up to `ms`. If omitted, events are polled instead. */
  ask?(ms: number, name: string, ...args: readonly StoreValue[]): Promise<unknown>;
  /** Pops a member of a sorted set, blocking for up to `ms`. Returns false on timeout. */
  pop(key: string, ms: number): Promise<boolean>;
  close(): void;
}

/** The subset of the ioredis `Redis` and `Cluster` classes that the libraries use. */
export interface RedisClient {
  call(command: string, ...args: StoreValue[]): Promise<unknown>;
  getBuffer(key: string): Promise<Buffer | null>;
  duplicate(): RedisClient;
  disconnect(reconnect?: boolean): void;
  on(event: 'error', listener: (error: Error) => void): unknown;
}

const RETRY_MS_MIN = 25;
const RETRY_MS_MAX = 200;
/** Extra time for a blocking command's reply before the connection is considered dead. */
const BLOCKING_GRACE_MS = 2_000;

/** True for connection failures and for replies that a retry of an idempotent call may resolve. */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError) {
    return false;
  }
  return !isErrorReply(error) || classifyReply(error) !== 'permanent';
}

/** Adds a timeout, because clients may queue commands indefinitely while the store is down. */
export function withStoreTimeout<T>(clock: Clock, ms: number, asked: Promise<T>): Promise<T> {
  return within(clock, asked, ms, () => {
    const text = `no answer from the store within ${Math.ceil(ms)} ms`;
    return new OperationalError('E_STORE_TIMEOUT', text);
  });
}

/** Wraps a store so that plain commands time out after `ms`. Scripts have their own timeout. */
export function withCommandTimeouts(store: JobStore, ms: number, clock: Clock): JobStore {
  return {
    script: (...step) => store.script(...step),
    command: (...command) => withStoreTimeout(clock, ms, store.command(...command)),
    bytes: (key) => withStoreTimeout(clock, ms, store.bytes(key)),
    openWaiter: () => store.openWaiter(),
    isAlone: store.isAlone ?? false,
  };
}

/**
 * Retries a call after temporary errors for up to `withinMs`. `mayRetry` is called before each
 * retry, and can delay or prevent it.
 */
export async function retryTemporary<T>(
  step: () => Promise<T>,
  withinMs: number,
  clock: Clock,
  mayRetry: (leftMs: number) => Promise<boolean> = () => Promise.resolve(true),
): Promise<T> {
  const deadline = clock.monotonic() + withinMs;
  for (let wait = 0; ; ) {
    try {
      return await step();
    } catch (error) {
      wait = nextBackoffMs(wait, RETRY_MS_MIN, RETRY_MS_MAX);
      const left = deadline - clock.monotonic() - wait;
      if (!isTemporary(error) || left <= 0) throw error;
      await pause(clock, wait);
      if (!(await mayRetry(left))) throw error;
    }
  }
}

export async function evaluate(
  client: Pick<RedisClient, 'call'>,
  { sha, lua }: Script,
  keys: readonly string[],
  args: readonly StoreValue[],
): Promise<unknown> {
  try {
    return await client.call('evalsha', sha, keys.length, ...keys, ...args);
  } catch (error) {
    if (!hasErrorCode(error, 'NOSCRIPT')) throw error;
    return client.call('eval', lua, keys.length, ...keys, ...args);
  }
}

/**
 * Adapts an ioredis `Redis` or `Cluster` client. The caller is responsible for closing the client.
 *
 * @example
 * const store = new RedisJobStore(new Redis('redis://127.0.0.1:6379'));
 */
export class RedisJobStore implements JobStore {
  readonly clock: Clock;
  readonly #client: RedisClient;

  constructor(client: RedisClient, clock = systemClock) {
    this.#client = client;
    this.clock = clock;
  }

  script(
    script: Script,
    keys: readonly string[],
    args: readonly StoreValue[],
    withinMs: number,
  ): Promise<unknown> {
    const run = (): Promise<unknown> => evaluate(this.#client, script, keys, args);
    if (withinMs === 0) return run();
    return withStoreTimeout(this.clock, withinMs, retryTemporary(run, withinMs, this.clock));
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    return this.#client.call(name, ...args);
  }

  bytes(key: string): Promise<Buffer | null> {
    return this.#client.getBuffer(key);
  }

  openWaiter(): Waiter {
    return createWaiter(this.#client.duplicate(), this.clock);
  }
}

/** Dedicates a connection to blocking commands. */
export function createWaiter(client: RedisClient, clock: Clock): Waiter {
  // Connection errors also surface as rejected commands.
  client.on('error', () => {});
  const ask = async (ms: number, name: string, ...args: StoreValue[]): Promise<unknown> => {
    // Reconnect if no reply arrives, because the connection may have died silently.
    const timer = clock.after(ms + BLOCKING_GRACE_MS, () => client.disconnect(true));
    try {
      return await client.call(name, ...args);
    } finally {
      timer.cancel();
    }
  };
  return {
    ask,
    pop: async (key, ms) => (await ask(ms, 'bzpopmin', key, ms / 1_000)) !== null,
    close: () => client.disconnect(),
  };
}
