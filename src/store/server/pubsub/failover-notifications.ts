// Publishes Sentinel's events to local clients when the leader changes or a follower fails, once
// for each master name: clients such as Jedis ignore other names. The messages bypass the log,
// because every member sees these changes itself. See failover-listeners.ts for their effects.

import { formatEndpoint } from '../../../config/endpoint.js';
import type { Client } from '../client.js';
import type { Server } from '../server.js';
import { asSeenByClient } from '../topology/client-port.js';
import { OUT_OF_SERVICE_TIMEOUTS, type TopologyMember } from '../topology/topology.js';
import { NEW_REPLICA, SWITCH_MASTER } from './failover-listeners.js';
import { PubSub } from './pubsub.js';

/**
 * ioredis and its forks end permanently if `+switch-master` arrives while they ask a Sentinel for
 * the master. If the old leader may have closed their connections, they find the new one by
 * themselves, and then unsubscribe. Their messages wait until no such listener has left for this
 * long, so that the wait grows with the number of clients and the load of their machines.
 *
 * No wait is always enough: a stalled client looks like a subscriber that needs the message.
 */
const QUIET_MS = 3000;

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
    const { masterNames } = this.#server;
    const loss = this.#loss ?? this.#noteLoss();
    this.#loss = null;
    // This member may have missed names while it was down or partitioned.
    const fetched = masterNames.fetch();
    if (from === null || from.id === to.id) return;
    const failover = { from, to };
    this.#latest = failover;
    const delays = this.#mayHaveClosedConnections(from, loss);
    const isDelayed: ClientFilter = (client) => delays && this.#mayBeIoredis(client);
    const names = this.#names;
    this.#announce(failover, names, (client) => !isDelayed(client));
    // ioredis ignores the name, so a further message would only make it reconnect again.
    void fetched.then(() => {
      const missed = this.#names.filter((name) => !names.includes(name));
      const hasMoved: ClientFilter = (client) =>
        this.#mayBeIoredis(client) && (delays || !loss.subscribers.has(client));
      this.#announce(failover, missed, (client) => !hasMoved(client));
    });
    if (delays) this.#announceWhenQuiet(failover, [...loss.subscribers].filter(isDelayed));
  }

  #announceWhenQuiet(failover: Failover, listeners: readonly Client[]): void {
    if (listeners.length === 0) return;
    this.#server.clock.after(QUIET_MS, () => {
      const subscribers = PubSub.of(this.#server).subscribersOf('channels', SWITCH_MASTER);
      const remaining = new Set(listeners.filter((client) => subscribers.has(client)));
      if (remaining.size < listeners.length) this.#announceWhenQuiet(failover, [...remaining]);
      else this.#announce(failover, this.#names, (client) => remaining.has(client));
    });
  }

  /**
   * Older versions and forks send no library name. All of them subscribe to this one channel, on a
   * connection that asks nothing. Jedis, which depends on the message, asks before it subscribes.
   */
  #mayBeIoredis(client: Client): boolean {
    const { channels, patterns } = client.subscriptions;
    if (channels !== 1 || patterns > 0 || this.#server.masterNames.hasAsked(client)) return false;
    return PubSub.of(this.#server).subscribersOf('channels', SWITCH_MASTER).has(client);
  }

  /** Publishes `+sdown` and `-sdown` for followers. Call about twice per second. */
  poll(): void {
    const { topology, group, settings } = this.#server;
    const { primary } = topology;
    if (primary?.id !== group.leaderId) return;
    for (const follower of topology.pollFollowers(primary.id)) {
      for (const name of this.#names) {
        PubSub.of(this.#server).publishEach(
          follower.isAdvertised ? '-sdown' : '+sdown',
          (client) => {
            const seen = (member: TopologyMember) => asSeenByClient(client, settings, member);
            return describeReplica(seen(follower), name, seen(primary));
          },
        );
      }
    }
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
      publish(NEW_REPLICA, ({ from, to }) => describeReplica(from, name, to));
    }
  }
}

function describeReplica(replica: TopologyMember, name: string, master: TopologyMember): string {
  return `slave ${formatEndpoint(replica)} ${addressOf(replica)} @ ${name} ${addressOf(master)}`;
}

function addressOf({ host, port }: TopologyMember): string {
  return `${host} ${port}`;
}
