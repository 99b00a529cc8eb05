// Publishes `+switch-master` to local Sentinel clients after a failover, once for each master name:
// clients such as Jedis ignore other names. The messages bypass the log, because every member sees
// the leader change itself.

import { asSeenByClient } from '../instruments/client-port.js';
import type { TopologyMember } from '../instruments/topology.js';
import type { Server } from '../server.js';
import { PubSub } from './pubsub.js';

const CHANNEL = '+switch-master';

interface Failover {
  readonly from: TopologyMember;
  readonly to: TopologyMember;
  readonly announcedNames: Set<string>;
}

/** True if a client of any member has subscribed by name. A pattern such as `*` does not count. */
export function hasFailoverSubscribers(server: Server): boolean {
  return PubSub.of(server).countOf('channels', CHANNEL) > 0;
}

export function announceLeaders(server: Server): void {
  let latest: Failover | null = null;
  server.topology.onLeader((leader, before) => {
    if (leader === null) return;
    if (before !== null && leader.id !== before.id) {
      latest = { from: before, to: leader, announcedNames: new Set() };
      announce(server, latest);
    }
    // This member may have missed names while it was down or partitioned.
    void server.masterNames.fetch().then(() => {
      if (latest !== null) announce(server, latest);
    });
  });
}

function announce(server: Server, { from, to, announcedNames }: Failover): void {
  const { settings, masterNames } = server;
  for (const name of [settings.values.sentinelMaster, ...masterNames.all]) {
    if (announcedNames.has(name)) continue;
    announcedNames.add(name);
    PubSub.of(server).publishEach(CHANNEL, (client) => {
      const members = [from, to].map((member) => asSeenByClient(client, settings, member));
      return [name, ...members.map(({ host, port }) => `${host} ${port}`)].join(' ');
    });
  }
}
