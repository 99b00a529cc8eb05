// The leases that workers of this process hold. A handler may end its own lease with ack(), nack()
// or release(), and its worker must not take that for a lost lease.

import type { Lease } from './job.js';

export class OpenLeases {
  /** Jobs that were leased in one call share a token. */
  readonly #idsByToken = new Map<string, Set<string>>();

  add({ id, token }: Lease): void {
    this.#idsByToken.set(token, (this.#idsByToken.get(token) ?? new Set<string>()).add(id));
  }

  has({ id, token }: Lease): boolean {
    return this.#idsByToken.get(token)?.has(id) ?? false;
  }

  delete({ id, token }: Lease): void {
    const ids = this.#idsByToken.get(token);
    if (ids?.delete(id) && ids.size === 0) this.#idsByToken.delete(token);
  }
}
