// Like Redis, disconnects clients whose user was deleted or lost access to a subscribed channel.
// Disabling a user keeps its existing connections.

import type { User } from '../../machine/acl/users.js';
import type { Client } from '../client.js';
import { PubSub } from '../pubsub/pubsub.js';
import type { Server } from '../server.js';

export function followUsers(server: Server): void {
  const { clients, clock, group } = server;
  let unchecked = new Set<User>();
  const check = (): void => {
    const changed = unchecked;
    unchecked = new Set();
    for (const client of [...clients.values()].filter(({ user }) => changed.has(user))) {
      if (!client.user.deleted && !hasLostChannel(client, server)) continue;
      // In a sharded cluster, a client that deletes its own user is still waiting for the reply.
      const isDeleting = client.blocked && client.activity.lastCommand === 'acl|deluser';
      if (isDeleting) client.closeAfterReply();
      else client.close('soon');
    }
  };
  group.machine.users.onChange((changed) => {
    const isScheduled = unchecked.size > 0;
    for (const user of changed) unchecked.add(user);
    // Defer the check, so that the reply to ACL DELUSER is sent first.
    if (!isScheduled && unchecked.size > 0) clock.endOfTurn(check);
  });
}

function hasLostChannel(client: Client, server: Server): boolean {
  const { permissions } = client.user;
  if (permissions === null || !client.subscribed) return false;
  return !PubSub.of(server).every(client, (...name) => permissions.allowsChannel(...name));
}
