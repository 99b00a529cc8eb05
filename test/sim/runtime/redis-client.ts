// Stands in for the `Redis` class of ioredis, with the options that Helios sets: no offline queue,
// no resending, and a new connection after a timeout or a reset.

import { EventEmitter } from 'node:events';
import type { RedisOptions } from 'ioredis';
import type { RedisClient, StoreValue } from '../../../src/client/jobs/store.js';
import type { Timer } from '../../../src/platform/time/clock.js';
import type { SimProcess } from './process.js';
import { type WireReply, withStrings } from './store.js';

export interface StoreSocket {
  /** An empty command is the handshake. */
  send(words: readonly string[], onReply: (reply: WireReply) => void): void;
  close(): void;
}

const DEFAULT_RETRY_MS = 200;
const DEFAULT_CONNECT_TIMEOUT_MS = 10_000;

export class SimRedis extends EventEmitter implements RedisClient {
  readonly isCluster = false;
  readonly options: RedisOptions;
  status: 'wait' | 'connecting' | 'ready' | 'reconnecting' | 'end' = 'wait';
  /** `Store` corks the socket, and tells connections apart by it. It opens no read connection. */
  stream = { writable: false, writableCorked: 1 };
  readonly #process: SimProcess;
  readonly #open: (onClose: () => void) => StoreSocket;
  /** Rejects the commands that await a reply, each with the time of its timeout. */
  readonly #pending = new Map<(error: Error) => void, number>();
  #socket: StoreSocket | null = null;
  /** The next reconnection, or the limit on the store's silence. */
  #timer: Timer | null = null;
  #failedAttempts = 0;

  constructor(
    process: SimProcess,
    options: RedisOptions,
    open: (onClose: () => void) => StoreSocket,
  ) {
    super();
    this.#process = process;
    this.options = { ...options };
    this.#open = open;
    if (!options.lazyConnect) void this.connect();
  }

  async connect(): Promise<void> {
    const socket = this.#open(() => {
      if (socket === this.#socket) this.#onClosed(true);
    });
    this.#socket = socket;
    this.stream = { ...this.stream };
    this.status = 'connecting';
    this.#limitSilence(this.options.connectTimeout ?? DEFAULT_CONNECT_TIMEOUT_MS);
    socket.send([], () => {
      if (socket !== this.#socket) return;
      this.status = 'ready';
      this.#failedAttempts = 0;
      this.#limitSilence(this.#pending.size > 0 ? this.options.socketTimeout : undefined);
      this.emit('ready');
    });
  }

  async call(command: string, ...args: readonly StoreValue[]): Promise<unknown> {
    return withStrings(await this.#send([command, ...args]));
  }

  async getBuffer(key: string): Promise<Buffer | null> {
    return (await this.#send(['get', key])) as Buffer | null;
  }

  async info(section: string): Promise<string> {
    return String(await this.call('info', section));
  }

  duplicate(): SimRedis {
    return new SimRedis(this.#process, this.options, this.#open);
  }

  disconnect(reconnects = false): void {
    if (this.status !== 'end') this.#onClosed(reconnects);
  }

  #send(words: readonly StoreValue[]): Promise<WireReply> {
    const socket = this.#socket;
    const mayWait = this.status === 'connecting' && this.options.enableOfflineQueue !== false;
    if (socket === null || (this.status !== 'ready' && !mayWait)) {
      const error = new Error("Stream isn't writeable and enableOfflineQueue options is false");
      return Promise.reject(error);
    }
    return new Promise((resolve, reject) => {
      if (this.#timer === null) this.#limitSilence(this.options.socketTimeout);
      const { commandTimeout = Number.POSITIVE_INFINITY } = this.options;
      this.#pending.set(reject, this.#process.loop.now + commandTimeout);
      socket.send(words.map(latin1Of), (reply) => {
        if (socket !== this.#socket) return;
        this.#timeOutCommands();
        this.#pending.delete(reject);
        this.#limitSilence(this.#pending.size > 0 ? this.options.socketTimeout : undefined);
        if (reply instanceof Error) reject(reply);
        else resolve(reply);
      });
    });
  }

  /** Checked at each reply, which saves a timer for each command. Silence has its own timer. */
  #timeOutCommands(): void {
    for (const [reject, at] of this.#pending) {
      if (at > this.#process.loop.now) return;
      reject(new Error('Command timed out'));
    }
  }

  #limitSilence(ms: number | undefined): void {
    this.#timer?.cancel();
    this.#timer = ms === undefined ? null : this.#process.after(ms, () => this.#onSilence());
  }

  #onSilence(): void {
    if (this.listenerCount('error') > 0) this.emit('error', new Error('Socket timeout'));
    this.#onClosed(true);
  }

  #onClosed(reconnects: boolean): void {
    this.#socket?.close();
    this.#socket = null;
    this.#limitSilence(undefined);
    this.#failedAttempts += 1;
    const { retryStrategy = () => DEFAULT_RETRY_MS } = this.options;
    const retryMs = reconnects ? retryStrategy?.(this.#failedAttempts) : null;
    this.status = typeof retryMs === 'number' ? 'reconnecting' : 'end';
    if (typeof retryMs === 'number') {
      this.#timer = this.#process.after(retryMs, () => void this.connect());
    }
    const error = new Error('Reached the max retries per request limit (maxRetriesPerRequest)');
    for (const reject of this.#pending.keys()) reject(error);
    this.#pending.clear();
    this.emit('close');
  }
}

function latin1Of(value: StoreValue): string {
  if (typeof value === 'number') return String(value);
  return (typeof value === 'string' ? Buffer.from(value) : value).toString('latin1');
}
