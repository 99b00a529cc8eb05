// Publishes `+switch-master` to local Sentinel clients after a failover. The message bypasses the
// log, because every member sees the leader change itself.

import { asSeenByClient } from '../instruments/client-port.js';
import type { Server } from '../server.js';
import { PubSub } from './pubsub.js';

export function announceLeaders(server: Server): void {
  const { topology, settings } = server;
  topology.onLeader((leader, before) => {
    if (leader === null || before === null || leader.id === before.id) return;
    PubSub.of(server).publishEach('+switch-master', (client) => {
      const members = [before, leader].map((member) => asSeenByClient(client, settings, member));
      const places = members.map(({ host, port }) => `${host} ${port}`);
      return [settings.values.sentinelMaster, ...places].join(' ');
    });
  });
}
