// A user's HTTP logins that were revoked before their tokens expire. They are stored outside the
// keyspace, so that FLUSHALL cannot make a revoked token valid again.

export interface RevokedLoginsDump {
  readonly generation: number;
  readonly expiries: readonly (readonly [id: string, expires: number])[];
}

const REVOKED_PER_USER_MAX = 1000;

export class RevokedLogins {
  /** Incremented when the list overflows, which revokes all earlier logins. */
  generation = 0;
  /** Token expiry in Unix ms, by login id. */
  readonly #expiries = new Map<string, number>();

  /** `generation` is the value from when the login began. */
  has(id: string, generation: number): boolean {
    return generation !== this.generation || this.#expiries.has(id);
  }

  /** `now`: replicated time, ms. */
  add(id: string, expires: number, now: number): void {
    for (const [other, at] of this.#expiries) if (at <= now) this.#expiries.delete(other);
    if (this.#expiries.size < REVOKED_PER_USER_MAX) {
      this.#expiries.set(id, expires);
    } else {
      this.#expiries.clear();
      this.generation++;
    }
  }

  /** Null if no login has ended, as for most users. */
  dump(): RevokedLoginsDump | null {
    if (this.generation === 0 && this.#expiries.size === 0) return null;
    return { generation: this.generation, expiries: [...this.#expiries] };
  }

  load({ generation, expiries }: RevokedLoginsDump = { generation: 0, expiries: [] }): void {
    this.generation = generation;
    this.#expiries.clear();
    for (const [id, expires] of expiries) this.#expiries.set(id, expires);
  }
}
