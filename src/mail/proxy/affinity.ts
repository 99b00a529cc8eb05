// Sticky sessions across proxies: stores the node that each client last used. If the store or that
// node is unavailable, normal load balancing applies.

import { reasonOf } from '../../base/errors.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import type { Logger } from '../../observe/logger.js';

export interface AffinityOptions {
  readonly store: StoreCalls;
  readonly namespace: string;
  /** How long after its last session a client is remembered, ms; 0: not at all. */
  readonly affinityMs: number;
  readonly log: Logger;
}

export class Affinity {
  readonly #options: AffinityOptions;

  constructor(options: AffinityOptions) {
    this.#options = options;
  }

  /** The id of the client's node; empty if there is none. */
  async nodeOf(client: string): Promise<string> {
    const { store, affinityMs } = this.#options;
    if (affinityMs === 0) return '';
    return (await this.#nullOnError(() => store.bytes(this.#key(client))))?.toString() ?? '';
  }

  async remember(client: string, node: string): Promise<void> {
    const { store, affinityMs } = this.#options;
    if (affinityMs === 0) return;
    await this.#nullOnError(() => store.command('set', this.#key(client), node, 'PX', affinityMs));
  }

  #key(client: string): string {
    return `${this.#options.namespace}affinity:${client}`;
  }

  async #nullOnError<T>(ask: () => Promise<T>): Promise<T | null> {
    try {
      return await ask();
    } catch (error) {
      this.#options.log.debug('Client affinity lookup failed', { reason: reasonOf(error) });
      return null;
    }
  }
}
