// Tells clients that asked for it (CLIENT MAINT_NOTIFICATIONS) what is about to happen. Before this
// node stops, they move to another member. While there is no leader, they wait longer for replies.

import { formatEndpoint } from '../../../config/endpoint.js';
import { waitUntil } from '../../../platform/wait-until.js';
import { PushReply, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { TopologyMember } from '../instruments/topology.js';
import type { Server } from '../server.js';

/** How long a node that stops waits for clients that can move. */
const MOVE_SECONDS = 2;
/** How long it waits for the others to send a command, whose reply ends their connections, ms. */
const LEAVE_MS_MAX = 250;
/** The same in Cluster mode, also for them to come back: redis-py does so after 250 ms. */
const RETURN_MS = 1000;
/** Clients are told to expect a failover of this time; it is usually over after one second. */
const FAILOVER_SECONDS = 5;

const byServer = new WeakMap<Server, MaintenanceNews>();

export class MaintenanceNews {
  readonly #server: Server;
  /** Each with whether it wants to be told where to go. */
  readonly #clients = new Map<Client, boolean>();
  #sequence = 0;
  #failingOver = false;

  static of(server: Server): MaintenanceNews {
    return byServer.get(server)!;
  }

  constructor(server: Server) {
    byServer.set(server, this);
    this.#server = server;
    server.onClientClosed((client) => this.forget(client));
    server.topology.onLeader((leader) => {
      if (leader === null) this.#sendAll('FAILING_OVER', FAILOVER_SECONDS);
      else if (this.#failingOver) this.#sendAll('FAILED_OVER');
      this.#failingOver = leader === null;
    });
  }

  tell(client: Client, wantsAddress: boolean): void {
    this.#clients.set(client, wantsAddress);
  }

  forget(client: Client): void {
    this.#clients.delete(client);
  }

  /**
   * Sends each client to another member, and resolves when all have gone or time is up. Clients
   * that cannot be told are disconnected right behind a reply: most notice that before they send
   * more. In Cluster mode they come back, and are redirected.
   */
  async moveClients(): Promise<void> {
    const { clients, clock, settings, topology } = this.#server;
    const isOther = ({ isSelf, connected }: TopologyMember): boolean => connected && !isSelf;
    if (!topology.members.some(isOther)) return;
    this.#sequence++;
    let next = 0;
    for (const [client, wantsAddress] of this.#clients) {
      const others = topology.seenBy(client).members.filter(isOther);
      const place = wantsAddress ? formatEndpoint(others[next++ % others.length]!) : null;
      this.#send(client, 'MOVING', MOVE_SECONDS, place);
    }
    this.#server.flushOutputs();
    await waitUntil(clock, 1000 * MOVE_SECONDS, () => this.#clients.size === 0);
    const returns = settings.values.clusterEnabled && clients.size > 0;
    this.#server.redirects = returns;
    for (const client of clients.values()) client.closesWhenAnswered = true;
    await waitUntil(
      clock,
      returns ? RETURN_MS : LEAVE_MS_MAX,
      () => !returns && clients.size === 0,
    );
  }

  #sendAll(name: string, ...more: readonly Reply[]): void {
    this.#sequence++;
    for (const client of this.#clients.keys()) this.#send(client, name, ...more);
  }

  /** RESP2 has no messages of this kind. */
  #send(client: Client, name: string, ...more: readonly Reply[]): void {
    if (client.protocol === 3) client.push(new PushReply([name, this.#sequence, ...more]));
  }
}
