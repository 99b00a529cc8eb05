// Moves a client away from a node that answers slowly and reports that it is not ready, as a node
// with a slow disk does. Such a node causes neither an error nor a disconnect.

import { Cluster, type Redis } from 'ioredis';
import { hasErrorCode } from '../../base/error-replies.js';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { type StoreClient, type StoreClients, waitForReady } from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface SlowNodeFailoverParts {
  readonly clients: StoreClients;
  readonly clock: Clock;
  readonly log: Logger;
  /** Replaces `from` with the connected client `to`. False if `to` was not adopted. */
  readonly move: (from: StoreClient, to: StoreClient) => Promise<boolean>;
}

const SLOW_COMMAND_MS = 200;
const CHECK_INTERVAL_MS = 3_000;
const CONNECT_TIMEOUT_MS = 3_000;

export class SlowNodeFailover {
  readonly #parts: SlowNodeFailoverParts;
  /** In monotonic ms; infinite during a check. */
  #nextCheckAt = 0;
  /** The connection that a check has opened. */
  #probe: Redis | null = null;
  #isClosed = false;

  constructor(parts: SlowNodeFailoverParts) {
    this.#parts = parts;
  }

  /** Call after each command with its duration. */
  noteCommand(client: StoreClient, ms: number): void {
    const { clock } = this.#parts;
    if (ms < SLOW_COMMAND_MS || client.status !== 'ready') return;
    if (this.#isClosed || clock.monotonic() < this.#nextCheckAt) return;
    this.#nextCheckAt = Number.POSITIVE_INFINITY;
    void this.#check(client).finally(() => {
      this.#closeProbe();
      this.#nextCheckAt = clock.monotonic() + CHECK_INTERVAL_MS;
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#closeProbe();
  }

  async #check(client: StoreClient): Promise<void> {
    const { clients, log, move } = this.#parts;
    // A leader with a slow disk hands over, but does not redirect its clients.
    if (client instanceof Cluster) return client.refreshSlotsCache();
    if (!clients.hosts.mayHaveOthers) return;
    const current = clients.hostOf(client);
    const reason = await this.#readinessOf(current);
    if (!hasErrorCode(reason, 'CLUSTERDOWN')) return;
    await clients.hosts.refresh();
    for (const host of clients.hosts.all) {
      if (host === current || (await this.#readinessOf(host)) !== 'OK') continue;
      if (this.#probe === null || !(await move(client, this.#probe))) return;
      this.#probe = null;
      log.warn('Left a slow store node', { node: describeHost(current), reason });
      return;
    }
  }

  /** Asks on a new connection, where no slow command is ahead. Returns the reply or the error. */
  async #readinessOf(host: StoreHost): Promise<string> {
    const { clients, clock } = this.#parts;
    this.#closeProbe();
    if (this.#isClosed) return '';
    const probe = clients.single(host).on('error', () => {});
    this.#probe = probe;
    if (!(await waitForReady(probe, clock, CONNECT_TIMEOUT_MS))) return '';
    return probe.call('raft.ready').then(String, reasonOf);
  }

  #closeProbe(): void {
    this.#probe?.disconnect();
    this.#probe = null;
  }
}
