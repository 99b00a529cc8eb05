// Tells clients that speak Sentinel of a new leader: `+switch-master` to the subscribers at this
// node, as each Sentinel does. It does not go through the log: every member sees the change itself.

import { reachedBy } from '../instruments/client-port.js';
import type { Server } from '../server.js';
import { PubSub } from './pubsub.js';

export function announceLeaders(server: Server): void {
  const { topology, settings } = server;
  topology.onLeader((leader, before) => {
    if (leader === null || before === null || leader.id === before.id) return;
    PubSub.of(server).publishEach('+switch-master', (client) => {
      const members = [before, leader].map((member) => reachedBy(client, settings, member));
      const places = members.map(({ host, port }) => `${host} ${port}`);
      return [settings.values.sentinelMaster, ...places].join(' ');
    });
  });
}
