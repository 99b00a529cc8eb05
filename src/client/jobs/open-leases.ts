// The leases that workers of this process hold. A handler may end its own lease with ack(), nack()
// or release(), and its worker must not take that for a lost lease.

import type { Lease } from './job.js';

export class OpenLeases {
  /** Job ids by lease token. The jobs of one step share a token. */
  readonly #ids = new Map<string, Set<string>>();

  add({ id, token }: Lease): void {
    this.#ids.set(token, (this.#ids.get(token) ?? new Set<string>()).add(id));
  }

  has({ id, token }: Lease): boolean {
    return this.#ids.get(token)?.has(id) ?? false;
  }

  delete({ id, token }: Lease): void {
    const ids = this.#ids.get(token);
    if (ids?.delete(id) && ids.size === 0) this.#ids.delete(token);
  }
}
