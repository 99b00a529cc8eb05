// The network between one simulated process and the store. A connection keeps its commands in
// order, as TCP does, so a request or a reply is lost only together with its connection.

import type { Redis, RedisOptions } from 'ioredis';
import type { Rng } from '../../../src/store/base/rng.js';
import type { SimProcess } from './process.js';
import { SimRedis, type StoreSocket } from './redis-client.js';
import type { SimStore, WireReply } from './store.js';

export const CALL_FAULTS = ['lost request', 'lost reply', 'late request'] as const;
export type CallFault = (typeof CALL_FAULTS)[number];

/** A `down` store refuses connections. A `silent` one is behind a network partition. */
export type LinkState = 'up' | 'down' | 'silent' | 'no quorum';

const NO_QUORUM = Object.assign(new Error('CLUSTERDOWN The cluster has no quorum'), {
  name: 'ReplyError',
});

export class StoreLink {
  /** Chooses the fault of each request, whose words are latin1 strings. */
  faultOf: (words: readonly string[]) => CallFault | null = () => null;
  /** How long a late request is held. With Infinity it waits for deliverLate(). */
  lateMs: () => number = () => 100 + this.#rng.below(5_000);
  /** The one-way delay varies between this value and three times as much. */
  latencyMs = 0.5;
  /** The bandwidth of each connection, in each direction. */
  bytesPerSecond = Number.POSITIVE_INFINITY;
  /** By SHA-1 or source, for the trace. */
  readonly scriptNames = new Map<string, string>();
  readonly #store: SimStore;
  readonly #process: SimProcess;
  readonly #rng: Rng;
  readonly #breakers = new Set<() => void>();
  readonly #lateRequests = new Set<() => void>();
  #state: LinkState = 'up';

  constructor(store: SimStore, process: SimProcess) {
    this.#store = store;
    this.#process = process;
    this.#rng = process.loop.newRng();
  }

  get name(): string {
    return this.#process.name;
  }

  get state(): LinkState {
    return this.#state;
  }

  /** Connections survive neither a store that is down nor the end of a partition. */
  set state(state: LinkState) {
    const resets = state === 'down' || (this.#state === 'silent' && state !== 'silent');
    this.#state = state;
    if (resets) for (const reset of [...this.#breakers]) reset();
  }

  /** A client for `RedisJobStore`. It connects at once. */
  client(options: RedisOptions = {}): SimRedis {
    return new SimRedis(this.#process, options, (onClose) => this.#connect(onClose));
  }

  /** For the option of `Store` with this name. SimRedis has the members that `Store` uses. */
  readonly createRedis = (options: RedisOptions): Redis => this.client(options) as unknown as Redis;

  /** A command or script, and its first key. */
  describe([name = '', first = '', , key = '']: readonly string[]): string {
    if (!name.startsWith('eval')) return `${name} ${first}`.trim();
    return `${this.scriptNames.get(first) ?? 'script'} ${key}`;
  }

  deliverLate(): void {
    for (const deliver of [...this.#lateRequests]) deliver();
  }

  #connect(onClose: () => void): StoreSocket {
    const process = this.#process;
    const toStore = this.#orderedDelay();
    const toClient = this.#orderedDelay();
    const replies = new ReplyOrder();
    let isOpen = true;
    let unblock = (): void => {};
    const reset = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.#breakers.delete(reset);
      unblock();
      process.receive(toClient(), onClose);
    };
    // Requests that are on their way still arrive.
    const close = (): void => {
      process.onCrash.delete(close);
      process.loop.after(toStore(), reset);
    };
    const serve = (words: readonly string[], onReply: (reply: WireReply) => void): void => {
      if (this.#state === 'down') reset();
      if (!isOpen || this.#state === 'silent') return;
      const answer = replies.reserve((reply) => {
        if (this.#state !== 'silent')
          process.receive(toClient(Buffer.isBuffer(reply) ? reply.length : 0), () =>
            onReply(reply),
          );
      });
      if (words.length === 0) answer(null);
      else if (this.#state === 'no quorum') answer(NO_QUORUM);
      else if (this.#injectFault(words)) reset();
      else unblock = this.#store.execute(words, answer);
    };
    this.#breakers.add(reset);
    process.onCrash.add(close);
    return {
      send: (words, onReply) => {
        const bytes = words.reduce((sum, word) => sum + word.length, 0);
        process.loop.after(toStore(bytes), () => serve(words, onReply));
      },
      close,
    };
  }

  #injectFault(words: readonly string[]): boolean {
    const fault = this.faultOf(words);
    if (fault === null) return false;
    const { loop, name } = this.#process;
    const deliver = (): void => {
      if (this.#lateRequests.delete(deliver)) this.#store.execute(words, () => {})();
    };
    loop.note(name, `store link: ${fault} (${this.describe(words)})`);
    if (fault !== 'lost request') this.#lateRequests.add(deliver);
    if (fault === 'lost reply') deliver();
    const lateMs = fault === 'late request' ? this.lateMs() : Number.POSITIVE_INFINITY;
    if (Number.isFinite(lateMs)) loop.after(lateMs, deliver);
    return true;
  }

  /** Returns random delays with which no message overtakes an earlier one. */
  #orderedDelay(): (bytes?: number) => number {
    const { loop } = this.#process;
    let lastAt = 0;
    return (bytes = 0) => {
      lastAt = Math.max(lastAt, loop.now + this.latencyMs * (1 + this.#rng.below(9) / 4));
      lastAt += (1_000 * bytes) / this.bytesPerSecond;
      return lastAt - loop.now;
    };
  }
}

/** Holds a reply back until the earlier commands of its connection have theirs. */
class ReplyOrder {
  readonly #places: { send: (() => void) | null }[] = [];

  reserve(send: (reply: WireReply) => void): (reply: WireReply) => void {
    const place: { send: (() => void) | null } = { send: null };
    this.#places.push(place);
    return (reply) => {
      place.send = () => send(reply);
      while (this.#places[0]?.send) this.#places.shift()!.send!();
    };
  }
}
