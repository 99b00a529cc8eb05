// The store interface that queues use, and its implementation for ioredis.

import { OperationalError } from '../../base/errors.js';
import { hasErrorCode } from '../../base/protocol/error-replies.js';
import { keySlot } from '../../base/protocol/key-slot.js';
import { type Entropy, systemEntropy } from '../../platform/crypto/entropy.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { type DeclareKeys, keyDeclarer, warnProcess } from '../calls/key-declarer.js';
import { type CloseNotifier, NEVER_CLOSED, type StoreLifecycle } from '../calls/store-lifecycle.js';
import { TIMES } from '../calls/times.js';
import { libraryClock } from '../platform/library-clock.js';
import { lifecycleOfClient } from './client-lifecycle.js';
import { LOOK_MS, type Script } from './lua.js';

export type StoreValue = string | Buffer | number;

/** Sends each call once. The libraries repeat calls through ../calls/call-path.ts. */
export interface JobStore {
  script(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<unknown>;
  command(name: string, ...args: readonly StoreValue[]): Promise<unknown>;
  /** Reads a string key as bytes. Null if the key does not exist. */
  bytes(key: string): Promise<Buffer | null>;
  /** Opens a dedicated connection for blocking commands. */
  openWaiter(): Waiter;
  /** The default clock for this store's queues and workers. */
  readonly clock?: Clock;
  /** True if no other process uses the store, so wake-ups cannot get lost. */
  readonly isAlone?: boolean;
  /** The source of ids and jitter for this store's libraries. Default: the system's */
  readonly entropy?: Entropy;
  /** True for a view of a call path, which has decided how its calls are repeated. */
  readonly isView?: boolean;
  /** True if the store is sharded. */
  readonly isCluster?: boolean;
  /** True while the client reconnects by itself, and may queue commands without a limit. */
  readonly isReconnecting?: boolean;
  /** Names the shard that has the key at the moment. */
  shardOf?(key: string): string | undefined;
  /** Tells the libraries to stop when the store is closed. */
  readonly lifecycle?: CloseNotifier;
  /** Tells the store which keys a library is about to use. */
  readonly declareKeys?: DeclareKeys;
}

export type StoreCommands = Pick<JobStore, 'command'>;

type StoreTraits = Required<
  Pick<JobStore, 'clock' | 'entropy' | 'isAlone' | 'isView' | 'lifecycle' | 'declareKeys'>
>;

export function clockOf(store: Pick<JobStore, 'clock'>): Clock {
  return store.clock ?? libraryClock;
}

export function entropyOf(store: Pick<JobStore, 'entropy'>): Entropy {
  return store.entropy ?? systemEntropy;
}

export function lifecycleOf(store: Pick<JobStore, 'lifecycle'>): CloseNotifier {
  return store.lifecycle ?? NEVER_CLOSED;
}

/** What a wrapper of a store has to pass on. */
export function traitsOf(store: JobStore): StoreTraits {
  return {
    clock: clockOf(store),
    entropy: entropyOf(store),
    isAlone: store.isAlone ?? false,
    isView: store.isView ?? false,
    lifecycle: lifecycleOf(store),
    declareKeys: store.declareKeys ?? (() => {}),
  };
}

/** Shared, because a program may wrap one client in many stores. */
const declarers = new WeakMap<object, DeclareKeys>();

/** The declarer of an application's own client, which `store` wraps, with its `keyPrefix`. */
export function declarerOfClient(client: object, store: JobStore, keyPrefix: string): DeclareKeys {
  const create = (): DeclareKeys =>
    keyDeclarer({
      command: (...words) => store.command(...words),
      clock: clockOf(store),
      warn: warnProcess,
      checksPolicy: true,
      keyPrefix,
    });
  return (...args) => declarers.getOrInsertComputed(client, create)(...args);
}

/** The polling interval that makes up for lost wake-ups and events. */
export function pollIntervalMs({ isAlone = false }: JobStore): number {
  return isAlone ? 3_600_000 : LOOK_MS;
}

/** The store's clock, in ms. A user who may not run TIME, such as a reader, gets the local one. */
export async function storeTime(store: Pick<JobStore, 'command' | 'clock'>): Promise<number> {
  const time = await store.command('time').catch(nullIfDenied);
  if (time === null) return clockOf(store).now();
  const [seconds, micros] = time as readonly [string, string];
  return Number(seconds) * 1_000 + Math.floor(Number(micros) / 1_000);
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
  /** Calls `listener` when the connection is lost. */
  onLost?(listener: () => void): void;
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

/** The `host:port` to which a cluster client sends the key's commands. Otherwise undefined. */
export function primaryOf(client: object, key: string): string | undefined {
  const { slots } = client as { readonly slots?: readonly (readonly string[])[] };
  return slots?.[keySlot(Buffer.from(key).toString('latin1'))]?.[0];
}

/** For each client, the hashes of the scripts whose text is on its way to the store. */
const loadingScripts = new WeakMap<object, Set<string>>();

/**
 * If the store does not know the script, only the first call of a burst sends its text. `owner`
 * identifies a client that is wrapped for each call.
 */
export async function evaluate(
  client: Pick<RedisClient, 'call'>,
  { sha, lua }: Script,
  keys: readonly string[],
  args: readonly StoreValue[],
  owner: object = client,
): Promise<unknown> {
  // The text that is on its way may be for another shard, so the hash is repeated only once.
  for (let attempt = 0; attempt < 2; attempt += 1) {
    try {
      return await client.call('evalsha', sha, keys.length, ...keys, ...args);
    } catch (error) {
      if (!hasErrorCode(error, 'NOSCRIPT')) throw error;
    }
    if (!loadingScripts.get(owner)?.has(sha)) break;
  }
  const loading = loadingScripts.get(owner) ?? new Set();
  loadingScripts.set(owner, loading.add(sha));
  try {
    return await client.call('eval', lua, keys.length, ...keys, ...args);
  } finally {
    loading.delete(sha);
  }
}

/**
 * Adapts an ioredis `Redis` or `Cluster` client. The caller is responsible for closing the client,
 * which also closes the store's blocking connections.
 *
 * @example
 * const store = new RedisJobStore(new Redis('redis://127.0.0.1:6379'));
 */
export class RedisJobStore implements JobStore {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly lifecycle: CloseNotifier;
  readonly declareKeys: DeclareKeys;
  readonly #client: RedisClient;
  readonly #clientLifecycle: StoreLifecycle | null;

  constructor(client: RedisClient, clock = libraryClock, entropy = systemEntropy) {
    this.#client = client;
    this.#clientLifecycle = lifecycleOfClient(client);
    this.lifecycle = this.#clientLifecycle ?? NEVER_CLOSED;
    this.clock = this.#clientLifecycle?.libraryClock(clock) ?? clock;
    this.entropy = entropy;
    const keyPrefix = (client as IoredisClient | undefined)?.options?.keyPrefix ?? '';
    // The clients of the gateway and of the in-memory store have no connection, and no lifecycle.
    this.declareKeys =
      this.#clientLifecycle === null ? () => {} : declarerOfClient(client, this, keyPrefix);
  }

  get isCluster(): boolean {
    return 'slots' in this.#client;
  }

  get isReconnecting(): boolean {
    const { status } = this.#client as { readonly status?: string };
    return status === 'reconnecting' || status === 'connecting';
  }

  shardOf(key: string): string | undefined {
    return primaryOf(this.#client, key);
  }

  script(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<unknown> {
    if (this.lifecycle.isClosed) return Promise.reject(storeClosedError());
    return evaluate(this.#client, script, keys, args);
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    if (this.lifecycle.isClosed) return Promise.reject(storeClosedError());
    return this.#client.call(name, ...args);
  }

  bytes(key: string): Promise<Buffer | null> {
    if (this.lifecycle.isClosed) return Promise.reject(storeClosedError());
    return this.#client.getBuffer(key);
  }

  openWaiter(): Waiter {
    const open = (): Waiter => createWaiter(duplicateForWaiting(this.#client), this.clock);
    return this.#clientLifecycle === null ? open() : waiterWhileOpen(this.#clientLifecycle, open);
  }
}

function storeClosedError(): OperationalError {
  return new OperationalError('E_STORE_DOWN', 'the store is closed');
}

/** A waiter that disconnects with its store, and connects again once the store is open. */
export function waiterWhileOpen(lifecycle: StoreLifecycle, open: () => Waiter): Waiter {
  let waiter: Waiter | null = null;
  let isClosed = false;
  let onLost: (() => void) | undefined;
  /** A client that is closed during an outage never settles its queued commands. */
  const pending = new Set<(error: Error) => void>();
  const disconnect = (): void => {
    lifecycle.connections.delete(disconnect);
    waiter?.close();
    waiter = null;
    if (!lifecycle.isOpen) for (const reject of pending) reject(storeClosedError());
  };
  const send = <T>(call: (connected: Waiter) => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      if (isClosed || !lifecycle.isOpen) throw storeClosedError();
      if (waiter === null) {
        waiter = open();
        if (onLost !== undefined) waiter.onLost?.(onLost);
        lifecycle.connections.add(disconnect);
      }
      pending.add(reject);
      void call(waiter)
        .then(resolve, reject)
        .then(() => pending.delete(reject));
    });
  return {
    ask: (...words) => send((connected) => connected.ask!(...words)),
    pop: (...words) => send((connected) => connected.pop(...words)),
    onLost: (listener) => {
      onLost = listener;
    },
    close: () => {
      isClosed = true;
      disconnect();
    },
  };
}

interface IoredisClient {
  readonly options?: {
    readonly autoResendUnfulfilledCommands?: boolean;
    readonly keyPrefix?: string;
  };
  duplicate(options: object): RedisClient;
}

/** Without this option, ioredis never settles a command whose connection was lost. */
function duplicateForWaiting(client: RedisClient): RedisClient {
  const ioredis: IoredisClient = client;
  if (ioredis.options?.autoResendUnfulfilledCommands !== false) return client.duplicate();
  return ioredis.duplicate({ autoResendUnfulfilledCommands: true });
}

/** Dedicates a connection to blocking commands. */
export function createWaiter(client: RedisClient, clock: Clock): Waiter {
  // Connection errors also surface as rejected commands.
  client.on('error', () => {});
  const timers = new Set<Timer>();
  const ask = async (ms: number, name: string, ...args: StoreValue[]): Promise<unknown> => {
    // Reconnect if no reply arrives, because the connection may have died silently.
    const timer = clock.after(ms + TIMES.blockingGrace, () => client.disconnect(true));
    timers.add(timer);
    try {
      return await client.call(name, ...args);
    } finally {
      timers.delete(timer);
      timer.cancel();
    }
  };
  return {
    ask,
    pop: async (key, ms) => (await ask(ms, 'bzpopmin', key, ms / 1_000)) !== null,
    // RedisClient does not demand this event, so other clients may never emit it.
    onLost: (listener) => void client.on('close' as 'error', listener),
    close: () => {
      for (const timer of timers) timer.cancel();
      client.disconnect();
    },
  };
}
