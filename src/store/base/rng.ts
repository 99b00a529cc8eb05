// A deterministic random generator (xoshiro128** by Blackman and Vigna, seeded with splitmix32):
// the same seed gives the same sequence on all members and in all simulation runs.

export class Rng {
  #state0: number;
  #state1: number;
  #state2: number;
  #state3: number;

  /** Any safe integer; its lower 53 bits are used. */
  constructor(seed: number) {
    let state = (seed >>> 0) ^ Math.imul(Math.floor(seed / 2 ** 32) | 0, 0x85ebca6b);
    const splitmix = (): number => {
      state = (state + 0x9e3779b9) | 0;
      let z = state;
      z = Math.imul(z ^ (z >>> 16), 0x21f0aaad);
      z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
      return (z ^ (z >>> 15)) >>> 0;
    };
    this.#state0 = splitmix();
    this.#state1 = splitmix();
    this.#state2 = splitmix();
    this.#state3 = splitmix();
  }

  /** Uniform in [0, 2^32). */
  uint32(): number {
    const times5 = Math.imul(this.#state1, 5);
    const result = Math.imul((times5 << 7) | (times5 >>> 25), 9) >>> 0;
    const t = this.#state1 << 9;
    this.#state2 ^= this.#state0;
    this.#state3 ^= this.#state1;
    this.#state1 ^= this.#state2;
    this.#state0 ^= this.#state3;
    this.#state2 ^= t;
    this.#state3 = (this.#state3 << 11) | (this.#state3 >>> 21);
    return result;
  }

  /** Uniform in [0, 1), with 53 bits. */
  float(): number {
    const high = this.uint32() >>> 5;
    const low = this.uint32() >>> 6;
    return (high * 2 ** 26 + low) / 2 ** 53;
  }

  /** Uniform integer in [0, bound), for a `bound` from 1 to 2^53. */
  below(bound: number): number {
    return Math.floor(this.float() * bound);
  }
}
