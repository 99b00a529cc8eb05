// Tells a node whether a proxy runs, and which keys it may use. A proxy keeps its key or a marker
// in the store under a lease (proxy/proxy-key.ts).
//
// Time is counted in successful polls, so an outage of the store changes nothing.

import type { StoreCalls } from '../../../client/connection/call-policy.js';
import type { Sealer } from '../../lists/sealing.js';
import { HEX_KEY, SharedKey } from '../../lists/shared-key.js';
import { PROXY_MARKER, proxyIdentity } from './proxy-link.js';

export const POLL_MS = 1_000;
/** Lets a proxy renew its lease after an outage or a flush. */
const GRACE_POLLS = 15;
/**
 * A proxy of 0.13.0 has no lease, but restores a missing key at its next health check, which comes
 * within ten minutes. So the node makes that key expire, and waits this long for its return.
 */
const UNLEASED_GRACE_POLLS = 660;
const UNLEASED_TTL_MS = 60_000;
const NO_EXPIRY = -1;

export class ProxyPresence {
  readonly #store: StoreCalls;
  readonly #storeKey: string;
  readonly #shared: SharedKey;
  readonly #sealer: () => Sealer | null;
  #plainKey: Buffer | null = null;
  #polls = 0;
  /** The last poll at which a proxy, and one with the plain key, still counts as running. */
  #runsUntil = -1;
  #plainUntil = -1;

  constructor(store: StoreCalls, storeKey: string, sealer: () => Sealer | null) {
    this.#store = store;
    this.#storeKey = storeKey;
    this.#shared = new SharedKey(store, storeKey);
    this.#sealer = sealer;
  }

  get isRunning(): boolean {
    return this.#polls <= Math.max(this.#runsUntil, this.#plainUntil);
  }

  /** The key for a TLS-PSK identity; null if there is none. */
  keyOf(identity: string): Buffer | null {
    if (identity === proxyIdentity()) return this.#plainKey;
    const sealer = this.#sealer();
    const id = sealer?.ids.find((each) => identity === proxyIdentity(each));
    return id === undefined ? null : sealer!.proxyKey(id);
  }

  /** A proxy that has lost the store shows by its health checks that it runs. */
  noteProxy(): void {
    this.#runsUntil = this.#polls + GRACE_POLLS;
  }

  async poll(): Promise<void> {
    const stored = await this.#shared.read();
    if (HEX_KEY.test(stored)) await this.#usePlain(stored);
    if (stored === PROXY_MARKER) this.noteProxy();
    this.#polls += 1;
    // Backups may hold the plain key, so it must stop working once no proxy needs it.
    const isUnused = stored === PROXY_MARKER && this.#polls > this.#plainUntil;
    if (isUnused || !this.isRunning) this.#plainKey = null;
  }

  async #usePlain(hex: string): Promise<void> {
    this.#plainKey = Buffer.from(hex, 'hex');
    const isLeased = (await this.#store.command('pttl', this.#storeKey)) !== NO_EXPIRY;
    const grace = isLeased ? GRACE_POLLS : UNLEASED_GRACE_POLLS;
    this.#plainUntil = Math.max(this.#plainUntil, this.#polls + grace);
    if (!isLeased) await this.#store.command('pexpire', this.#storeKey, UNLEASED_TTL_MS);
  }
}
