// The key with which a proxy authenticates, and the lease by which the nodes know that it runs.
//
// If the proxy and all running nodes share a lists.secret, the key is derived from that secret, and
// the store holds only a marker. Otherwise the store holds a random key in the marker's place. The
// nodes' side is receive/adapter/proxy-presence.ts.

import type { StoreCalls } from '../../client/connection/call-policy.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { script } from '../../client/jobs/lua.js';
import type { Clock } from '../../platform/time/clock.js';
import { secretIdsOf } from '../lists/followers.js';
import { Sealer } from '../lists/sealing.js';
import { SHARED_KEY_BYTES, SharedKey } from '../lists/shared-key.js';
import * as lua from '../lua/texts.js';
import { PROXY_MARKER, proxyIdentity } from '../receive/adapter/proxy-link.js';

export const RENEWAL_MS = 4_000;
const LEASE_MS = 15_000;

const announceProxy = script('announce_proxy', lua.announceProxy);

export class ProxyKey {
  readonly #store: StoreCalls;
  readonly #storeKey: string;
  readonly #clock: Clock;
  readonly #plain: SharedKey;
  #sealer: Sealer | null = null;
  #renewalAt = Number.NEGATIVE_INFINITY;
  /** Empty until the first successful refresh(). */
  current: { readonly identity: string; readonly key: Buffer } = {
    identity: proxyIdentity(),
    key: Buffer.alloc(0),
  };

  constructor(store: StoreCalls, storeKey: string, clock: Clock) {
    this.#store = store;
    this.#storeKey = storeKey;
    this.#clock = clock;
    this.#plain = new SharedKey(store, storeKey);
  }

  useSecrets(secrets: readonly string[]): void {
    this.#sealer = secrets.length === 0 ? null : new Sealer(secrets);
  }

  /** Chooses the key for these running nodes, and renews the lease if that is due. */
  async refresh(nodes: readonly ClusterNode[]): Promise<void> {
    const sealer = this.#sealer;
    const id = sealer?.ids.find((each) => nodes.every((node) => derivesKey(node, each)));
    const now = this.#clock.monotonic();
    if (sealer !== null && id !== undefined) {
      this.current = { identity: proxyIdentity(id), key: sealer.proxyKey(id)! };
      if (now < this.#renewalAt) return;
      const args = [PROXY_MARKER, LEASE_MS, 2 * SHARED_KEY_BYTES];
      await this.#store.script(announceProxy, [this.#storeKey], args);
    } else {
      const isNew = await this.#plain.refresh();
      this.current = { identity: proxyIdentity(), key: this.#plain.bytes! };
      if (!isNew && now < this.#renewalAt) return;
      await this.#store.command('pexpire', this.#storeKey, LEASE_MS);
    }
    this.#renewalAt = now + RENEWAL_MS;
  }
}

/** Nodes of 0.13.0 know only the key in the store. */
function derivesKey(node: ClusterNode, secretId: string): boolean {
  return node.facts.derives_proxy_key === true && secretIdsOf(node).includes(secretId);
}
