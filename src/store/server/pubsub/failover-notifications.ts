// Publishes Sentinel's events to local clients after a failover, once for each master name: clients
// such as Jedis ignore other names. The messages bypass the log, because every member sees the
// leader change itself. failover-listeners.ts lists what each library does with them.

import { formatEndpoint } from '../../../config/endpoint.js';
import type { Client } from '../client.js';
import { asSeenByClient } from '../instruments/client-port.js';
import { libraryOf } from '../instruments/libraries.js';
import { OUT_OF_SERVICE_TIMEOUTS, type TopologyMember } from '../instruments/topology.js';
import type { Server } from '../server.js';
import { NEW_REPLICA, SWITCH_MASTER } from './failover-listeners.js';
import { PubSub } from './pubsub.js';

/**
 * ioredis ends permanently if `+switch-master` arrives while it asks a Sentinel for the master.
 * If the old leader may have closed its connection, it therefore gets this long to find the new
 * one by itself, and then it unsubscribes. It repeats its question at least once per second.
 */
const IOREDIS_DELAY_MS = 1500;

type ClientFilter = (client: Client) => boolean;

interface Failover {
  readonly from: TopologyMember;
  readonly to: TopologyMember;
}

/** The moment at which this node lost its leader. */
interface LeaderLoss {
  /** Monotonic ms. */
  readonly at: number;
  /** A later subscriber has already asked for the master again. */
  readonly subscribers: ReadonlySet<Client>;
}

export class FailoverNotifications {
  readonly #server: Server;
  #loss: LeaderLoss | null = null;
  #latest: Failover | null = null;

  constructor(server: Server) {
    this.#server = server;
    server.topology.onLeader((leader, before) => {
      if (leader === null) this.#loss = this.#noteLoss();
      else this.#onLeader(leader, before);
    });
  }

  #noteLoss(): LeaderLoss {
    const subscribers = PubSub.of(this.#server).subscribersOf('channels', SWITCH_MASTER);
    return { at: this.#server.clock.monotonic(), subscribers: new Set(subscribers) };
  }

  #onLeader(to: TopologyMember, from: TopologyMember | null): void {
    const { clock, masterNames } = this.#server;
    const loss = this.#loss ?? this.#noteLoss();
    this.#loss = null;
    // This member may have missed names while it was down or partitioned.
    const fetched = masterNames.fetch();
    if (from === null || from.id === to.id) return;
    const failover = { from, to };
    this.#latest = failover;
    const delays = this.#mayHaveClosedConnections(from, loss);
    const isDelayed: ClientFilter = (client) => delays && libraryOf(client) === 'ioredis';
    const names = this.#names;
    this.#announce(failover, names, (client) => !isDelayed(client));
    // ioredis ignores the name, so a further message would only make it reconnect again.
    void fetched.then(() => {
      const missed = this.#names.filter((name) => !names.includes(name));
      const hasMoved: ClientFilter = (client) =>
        libraryOf(client) === 'ioredis' && (delays || !loss.subscribers.has(client));
      this.#announce(failover, missed, (client) => !hasMoved(client));
    });
    if (!delays) return;
    clock.after(IOREDIS_DELAY_MS, () => {
      const waits: ClientFilter = (client) => isDelayed(client) && loss.subscribers.has(client);
      this.#announce(failover, this.#names, waits);
    });
  }

  /** True after a crash, or if the old leader has had time to dismiss its clients. */
  #mayHaveClosedConnections(from: TopologyMember, loss: LeaderLoss): boolean {
    const { clock, settings, topology } = this.#server;
    if (topology.members.some(({ id, hasLink }) => id === from.id && !hasLink)) return true;
    const { raftElectionTimeout } = settings.values;
    return clock.monotonic() - loss.at > OUT_OF_SERVICE_TIMEOUTS * raftElectionTimeout;
  }

  get #names(): string[] {
    const { settings, masterNames } = this.#server;
    return [...new Set([settings.values.sentinelMaster, ...masterNames.all])];
  }

  #announce(failover: Failover, names: readonly string[], isRecipient: ClientFilter): void {
    if (failover !== this.#latest) return;
    const { settings } = this.#server;
    const publish = (channel: string, format: (seen: Failover) => string): void =>
      PubSub.of(this.#server).publishEach(channel, (client) => {
        if (!isRecipient(client)) return null;
        const from = asSeenByClient(client, settings, failover.from);
        return format({ from, to: asSeenByClient(client, settings, failover.to) });
      });
    for (const name of names) {
      publish(SWITCH_MASTER, ({ from, to }) => `${name} ${addressOf(from)} ${addressOf(to)}`);
      // A Sentinel lists the old master as a replica next. node-redis hears only this event.
      publish(NEW_REPLICA, ({ from, to }) => {
        return `slave ${formatEndpoint(from)} ${addressOf(from)} @ ${name} ${addressOf(to)}`;
      });
    }
  }
}

function addressOf({ host, port }: TopologyMember): string {
  return `${host} ${port}`;
}
