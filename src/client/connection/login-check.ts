// Tests new credentials on a separate connection. Open connections stay logged in, so a wrong
// password would otherwise go unnoticed until the next reconnection.

import { nextBackoffMs } from '../../base/async/backoff.js';
import { reasonOf } from '../../base/errors.js';
import type { Timer } from '../../platform/time/clock.js';
import { TIMES } from '../calls/times.js';
import { NodeProbes } from './node-probes.js';
import type { StoreClientOptions, StoreClients } from './store-clients.js';

/** Retries with exponential backoff until any host accepts the login. */
export class LoginCheck {
  /** Empty unless the login keeps failing. */
  problem = '';
  readonly #clients: StoreClients;
  readonly #options: StoreClientOptions;
  readonly #probes: NodeProbes;
  #timer: Timer | null = null;

  constructor(clients: StoreClients, options: StoreClientOptions) {
    this.#clients = clients;
    this.#options = options;
    this.#probes = new NodeProbes(clients, options.clock);
    void this.#check(0);
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#probes.close();
  }

  /** Call when the store is reachable again, so that its outage is not taken for a wrong login. */
  retryNow(): void {
    if (this.#timer === null || this.#probes.isClosed) return;
    this.#timer.cancel();
    void this.#check(1);
  }

  async #check(attempt: number, lastDelayMs = 0): Promise<void> {
    const { clock, log } = this.#options;
    this.#timer = null;
    const reason = await this.#tryHosts();
    if (this.#probes.isClosed) return;
    if (reason === null) {
      this.problem = '';
      log.info('Store credentials verified');
      return;
    }
    // The first failure is not reported, because the store may be reloading its users too.
    if (attempt >= 1 && this.problem === '')
      log.warn('Store login fails with the reloaded credentials', { reason });
    if (attempt >= 1) this.problem = `the store login fails since the last reload: ${reason}`;
    const delay = nextBackoffMs(lastDelayMs, TIMES.loginRetryMin, TIMES.loginRetryMax);
    this.#timer = clock.after(delay, () => void this.#check(attempt + 1, delay));
  }

  /** Resolves with null on success, or with the reasons for the failure. */
  async #tryHosts(): Promise<string | null> {
    const reasons = new Set<string>();
    await this.#clients.hosts.refresh();
    for (const host of this.#clients.entryHosts) {
      const failure = await this.#probes.ask(host, async () => null).catch(reasonOf);
      if (failure === null) return null;
      reasons.add(failure);
    }
    return [...reasons].join('; ') || 'no node completed the login';
  }
}
