// The logins of one user over HTTP that ended before their tokens expire. They are beside the keys,
// so that no command for keys, as FLUSHALL, makes such a token valid again.

export interface EndedLoginsDump {
  readonly generation: number;
  readonly expiries: readonly (readonly [id: string, expires: number])[];
}

/** Remembered for each user. */
const MAX = 1000;

export class EndedLogins {
  /** Grows when too many would have to be remembered. That ends all logins until then. */
  generation = 0;
  /** ms since 1970 by id. */
  readonly #expiries = new Map<string, number>();

  /** `generation`: that of the time when the login began. */
  has(id: string, generation: number): boolean {
    return generation !== this.generation || this.#expiries.has(id);
  }

  /** `now`: replicated time, ms. */
  add(id: string, expires: number, now: number): void {
    for (const [other, at] of this.#expiries) if (at <= now) this.#expiries.delete(other);
    if (this.#expiries.size < MAX) {
      this.#expiries.set(id, expires);
    } else {
      this.#expiries.clear();
      this.generation++;
    }
  }

  /** Null if no login has ended, as for most users. */
  dump(): EndedLoginsDump | null {
    if (this.generation === 0 && this.#expiries.size === 0) return null;
    return { generation: this.generation, expiries: [...this.#expiries] };
  }

  load({ generation, expiries }: EndedLoginsDump = { generation: 0, expiries: [] }): void {
    this.generation = generation;
    this.#expiries.clear();
    for (const [id, expires] of expiries) this.#expiries.set(id, expires);
  }
}
