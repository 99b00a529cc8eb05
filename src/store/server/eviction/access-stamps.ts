// The 32-bit access stamp of each key, for eviction and OBJECT. As in Redis, LRU policies store the
// second of the last access. LFU policies store minutes in the upper 16 bits and a logarithmic
// counter in the lower 8. Reads update stamps, so replicated state must never depend on them.

import type { Rng } from '../../base/rng.js';
import type { AccessReading } from '../../keyspace/keyspace.js';

const MINUTES_MASK = 0xffff;
/** The initial LFU count, which keeps a new key from being evicted first. */
const NEW_KEY_COUNT = 5;
const COUNT_MAX = 255;

export interface StampRules {
  readonly lfu: boolean;
  /** lfu-log-factor. */
  readonly logFactor: number;
  /** lfu-decay-time: minutes per decrement; 0 for no decay. */
  readonly decayMinutes: number;
}

export class AccessStamps {
  rules: StampRules = { lfu: false, logFactor: 10, decayMinutes: 1 };
  /** Seconds since 1970. The owner updates it, so that a stamp does not read the clock. */
  seconds = 0;
  readonly #rng: Rng;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** The stamp after one more access. */
  readonly mark = (stamp: number): number => {
    if (!this.rules.lfu) return this.seconds;
    const count = stamp === 0 ? NEW_KEY_COUNT : this.#incrementCount(this.#decayedCount(stamp));
    return (((this.#lfuMinutes() << 16) >>> 0) | count) >>> 0;
  };

  readonly read = (stamp: number): AccessReading => {
    if (this.rules.lfu) return { kind: 'frequency', count: this.#decayedCount(stamp) };
    return { kind: 'idle', seconds: stamp === 0 ? 0 : Math.max(0, this.seconds - stamp) };
  };

  /**
   * The stamp of a key restored with IDLETIME or FREQ (-1: not given). The one that the policy does
   * not use is ignored.
   */
  readonly place = (stamp: number, idleSeconds: number, frequency: number): number => {
    if (!this.rules.lfu) return idleSeconds < 0 ? stamp : Math.max(1, this.seconds - idleSeconds);
    return frequency < 0 ? stamp : (((this.#lfuMinutes() << 16) >>> 0) | frequency) >>> 0;
  };

  /** The key with the highest score is evicted first. */
  evictionScore(stamp: number): number {
    return this.rules.lfu ? COUNT_MAX - this.#decayedCount(stamp) : this.seconds - stamp;
  }

  #lfuMinutes(): number {
    return Math.floor(this.seconds / 60) & MINUTES_MASK;
  }

  #decayedCount(stamp: number): number {
    const { decayMinutes } = this.rules;
    const count = stamp & COUNT_MAX;
    if (decayMinutes === 0) return count;
    const age = (this.#lfuMinutes() - (stamp >>> 16)) & MINUTES_MASK;
    return Math.max(0, count - Math.floor(age / decayMinutes));
  }

  /** The larger the count, the less likely it increases. */
  #incrementCount(count: number): number {
    if (count >= COUNT_MAX) return COUNT_MAX;
    const base = Math.max(0, count - NEW_KEY_COUNT);
    return this.#rng.float() < 1 / (base * this.rules.logFactor + 1) ? count + 1 : count;
  }
}
