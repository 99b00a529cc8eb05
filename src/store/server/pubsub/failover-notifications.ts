// Tells clients that speak Sentinel of a new leader: `+switch-master` to the subscribers at this
// node, as each Sentinel does. It does not go through the log: every member sees the change itself.

import type { Server } from '../server.js';
import { PubSub } from './pubsub.js';

export function announceLeaders(server: Server): void {
  const { topology, settings } = server;
  topology.onLeader((leader, before) => {
    if (leader === null || before === null || leader.id === before.id) return;
    const places = [before, leader].map(({ host, port }) => `${host} ${port}`);
    const message = [settings.values.sentinelMaster, ...places].join(' ');
    PubSub.of(server).publish('+switch-master', message);
  });
}
