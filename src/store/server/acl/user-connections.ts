// Closes connections after a change of their user, as Redis does: all of a user who was deleted,
// and those that subscribe to a channel which the user has lost. A user who was only switched off
// keeps them, and gets no new ones.

import type { Client } from '../client.js';
import { PubSub } from '../pubsub/pubsub.js';
import type { Server } from '../server.js';

export function followUsers(server: Server): void {
  const { clients, clock, group } = server;
  const check = (): void => {
    for (const client of [...clients.values()]) {
      if (!client.user.deleted && !hasLostChannel(client, server)) continue;
      // In a sharded cluster, a client that deletes its own user is still waiting for the reply.
      if (client.blocked && client.lastCommand === 'acl|deluser') client.closesAfterReply = true;
      else client.close('soon');
    }
  };
  // Not while the entry is applied: the reply to ACL DELUSER comes first.
  group.machine.users.onChange(() => clock.endOfTurn(check));
}

function hasLostChannel(client: Client, server: Server): boolean {
  const { permissions } = client.user;
  if (permissions === null || !client.subscribed) return false;
  return !PubSub.of(server).every(client, (...name) => permissions.allowsChannel(...name));
}
