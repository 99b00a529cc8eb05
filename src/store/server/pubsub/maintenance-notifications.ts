// CLIENT MAINT_NOTIFICATIONS. Subscribed clients are told to move to another member before this
// node stops, and to relax their timeouts during a failover.

import { formatEndpoint } from '../../../config/endpoint.js';
import { waitUntil } from '../../platform/wait-until.js';
import { PushReply, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { perServer } from '../per-server.js';
import type { Server } from '../server.js';
import type { TopologyMember } from '../topology/topology.js';

/** How long shutdown waits for notified clients to move. */
const MOVE_SECONDS = 2;
/** How long shutdown waits to disconnect other clients after their next reply. */
const DISCONNECT_WAIT_MS = 250;
/** In Cluster mode, shutdown also waits for clients to reconnect. redis-py takes 250 ms. */
const RECONNECT_WAIT_MS = 1000;
/** The failover duration announced to clients. A failover usually takes one second. */
const FAILOVER_SECONDS = 5;

export class MaintenanceNotifications {
  readonly #server: Server;
  /** Maps each subscribed client to whether it wants a new endpoint. */
  readonly #clients = new Map<Client, boolean>();
  #sequence = 0;
  #failingOver = false;

  static readonly of = perServer((server) => new MaintenanceNotifications(server));

  private constructor(server: Server) {
    this.#server = server;
    server.topology.onLeader((leader) => {
      if (leader === null) this.#sendAll('FAILING_OVER', FAILOVER_SECONDS);
      else if (this.#failingOver) this.#sendAll('FAILED_OVER');
      this.#failingOver = leader === null;
    });
  }

  /**
   * ioredis subscribes by default, but fails over better without notifications. After a redirection
   * it never returns to its configured address, such as a load balancer's. It also waits 10 s for a
   * node that has announced a failover, although that node may be cut off.
   */
  tell(client: Client, wantsAddress: boolean): void {
    if (!client.metadata.libName.startsWith('ioredis')) this.#clients.set(client, wantsAddress);
  }

  forget(client: Client): void {
    this.#clients.delete(client);
  }

  /**
   * Moves clients to other members, and resolves when all have left or on timeout. Clients without
   * notifications are disconnected right after a reply, which most notice before they send again.
   * In Cluster mode they reconnect and are redirected.
   */
  async moveClients(): Promise<void> {
    const { clients, clock, settings, topology } = this.#server;
    const isOther = ({ isSelf, isAdvertised }: TopologyMember): boolean => isAdvertised && !isSelf;
    if (!topology.members.some(isOther)) return;
    this.#sequence++;
    let next = 0;
    for (const [client, wantsAddress] of this.#clients) {
      // node-redis renews its subscriptions after a disconnect, but not after a redirection.
      if (client.subscribed && client.metadata.libName.startsWith('node-redis')) {
        this.forget(client);
        continue;
      }
      const others = topology.seenBy(client).members.filter(isOther);
      const place = wantsAddress ? formatEndpoint(others[next++ % others.length]!) : null;
      this.#send(client, 'MOVING', MOVE_SECONDS, place);
    }
    this.#server.flushOutputs();
    await waitUntil(clock, 1000 * MOVE_SECONDS, () => this.#clients.size === 0);
    const returns = settings.values.clusterEnabled && clients.size > 0;
    this.#server.redirects = returns;
    for (const client of clients.values()) client.leaveAfterNextReply();
    await waitUntil(
      clock,
      returns ? RECONNECT_WAIT_MS : DISCONNECT_WAIT_MS,
      () => !returns && clients.size === 0,
    );
  }

  #sendAll(name: string, ...more: readonly Reply[]): void {
    this.#sequence++;
    for (const client of this.#clients.keys()) this.#send(client, name, ...more);
  }

  /** Skips RESP2 clients, which cannot receive pushes. */
  #send(client: Client, name: string, ...more: readonly Reply[]): void {
    if (client.replyMode.protocol === 3)
      client.push(new PushReply([name, this.#sequence, ...more]));
  }
}
