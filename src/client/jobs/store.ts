// What a queue needs of its store, and that for a client of ioredis.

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
  /** The value of a string; null if there is none. */
  bytes(key: string): Promise<Buffer | null>;
  /** Opens a connection of its own for a command that blocks. */
  openWaiter(): Waiter;
  /** That of the queues on this store, and of their workers, unless they have one of their own. */
  readonly clock?: Clock;
  /** No other process uses the store: none can die with what waiting workers should know. */
  readonly isAlone?: boolean;
}

/** How often to look for what a wake-up or an event should have told. */
export function lookMsOf({ isAlone = false }: JobStore): number {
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
  if (error instanceof Error && error.message.startsWith('NOPERM')) return null;
  throw error;
}

export interface Waiter {
  /** Runs a command that answers within `ms`. Without this, events are looked for all the time. */
  ask?(ms: number, name: string, ...args: readonly StoreValue[]): Promise<unknown>;
  /** Takes an element of a sorted set. False if there is none for `ms`. */
  pop(key: string, ms: number): Promise<boolean>;
  close(): void;
}

/** The part of Redis and Cluster of ioredis that is used. */
export interface RedisClient {
  call(command: string, ...args: StoreValue[]): Promise<unknown>;
  getBuffer(key: string): Promise<Buffer | null>;
  duplicate(): RedisClient;
  disconnect(reconnect?: boolean): void;
  on(event: 'error', listener: (error: Error) => void): unknown;
}

/** Error replies after which a step may be repeated: not executed, or outcome unknown. */
const TEMPORARY =
  /^(LOADING|CLUSTERDOWN|READONLY|MASTERDOWN|TRYAGAIN|UNKNOWN|CLOSED|BUSY|NOREPLICAS) /;
const PAUSES_MS = [20, 50, 100, 200] as const;
/** How much later than asked a blocking command may answer. */
const GRACE_MS = 2_000;

/** Whether the store could not be reached, as opposed to an error that would come again. */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError) {
    return false;
  }
  return error.name !== 'ReplyError' || TEMPORARY.test(error.message);
}

/**
 * Rejects if there is no answer within `ms`: while a store is away, clients may keep commands and
 * send them later.
 */
export function answeredWithin<T>(clock: Clock, ms: number, asked: Promise<T>): Promise<T> {
  return within(clock, asked, ms, () => {
    const text = `no answer from the store within ${Math.ceil(ms)} ms`;
    return new OperationalError('E_STORE_TIMEOUT', text);
  });
}

/** The same store, whose other commands do not wait for ever either. */
export function answering(store: JobStore, ms: number, clock: Clock): JobStore {
  return {
    script: (...step) => store.script(...step),
    command: (...command) => answeredWithin(clock, ms, store.command(...command)),
    bytes: (key) => answeredWithin(clock, ms, store.bytes(key)),
    openWaiter: () => store.openWaiter(),
    isAlone: store.isAlone ?? false,
  };
}

/**
 * Repeats a step until it has a result, fails for good, or `withinMs` have passed. `mayGoOn` is
 * asked before each further attempt, and may wait for a better moment.
 */
export async function repeated<T>(
  step: () => Promise<T>,
  withinMs: number,
  clock: Clock,
  mayGoOn: (leftMs: number) => Promise<boolean> = () => Promise.resolve(true),
): Promise<T> {
  const deadline = clock.monotonic() + withinMs;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await step();
    } catch (error) {
      const wait = PAUSES_MS[Math.min(attempt, PAUSES_MS.length - 1)] ?? 0;
      const left = deadline - clock.monotonic() - wait;
      if (!isTemporary(error) || left <= 0) throw error;
      await pause(clock, wait);
      if (!(await mayGoOn(left))) throw error;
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
    if (!(error instanceof Error) || !error.message.startsWith('NOSCRIPT')) throw error;
    return client.call('eval', lua, keys.length, ...keys, ...args);
  }
}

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
    return answeredWithin(this.clock, withinMs, repeated(run, withinMs, this.clock));
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    return this.#client.call(name, ...args);
  }

  bytes(key: string): Promise<Buffer | null> {
    return this.#client.getBuffer(key);
  }

  openWaiter(): Waiter {
    return waiterOn(this.#client.duplicate(), this.clock);
  }
}

/** Uses a connection for nothing but waiting. */
export function waiterOn(client: RedisClient, clock: Clock): Waiter {
  // Its commands report the same.
  client.on('error', () => {});
  const ask = async (ms: number, name: string, ...args: StoreValue[]): Promise<unknown> => {
    // The connection may be dead without a sign.
    const timer = clock.after(ms + GRACE_MS, () => client.disconnect(true));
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
