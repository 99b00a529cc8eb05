// Makes this node follow the replicated settings and passwords. configured-settings.ts works in the
// other direction.

import { clusterSettings, readClusterSetting } from '../../settings/cluster-settings.js';
import type { Server } from '../server.js';

/** `onCurrent` is called when this node first knows the present state of the cluster. */
export function followSharedSettings(server: Server, onCurrent = (): void => {}): void {
  const { group } = server;
  group.machine.settings.onChange = () => applyClusterSettings(server);
  const becomeCurrent = (): void => {
    // Replaying a log of 0.1.0 changes no setting.
    applyClusterSettings(server);
    onCurrent();
    closeLateLogins(server);
  };
  group.services.whenCurrent(becomeCurrent);
  // Before its first entry a cluster has no settings.
  if (group.appliedIndex > 0) applyClusterSettings(server);
}

function applyClusterSettings({ group, settings }: Server): void {
  const changes = [...clusterSettings].map(([name, row]) => {
    return { row, value: readClusterSetting(name, group.machine.settings.text(name)) };
  });
  settings.apply(changes);
}

/**
 * Closes connections that logged in with outdated credentials while this node was catching up.
 * Connections older than the password change stay open, as usual.
 */
function closeLateLogins({ access, clients }: Server): void {
  for (const client of [...clients.values()]) {
    const user = access.users.find(client.user.name);
    const isLate = client.auth.isAuthenticated && client.connectedAt > (user?.passwordSince ?? 0);
    const mayStay = !isLate || (user !== undefined && access.accepts(user, client.auth.givenHash));
    if (user?.number === client.user.number && mayStay) client.auth.refreshUser(user);
    else client.close('now');
  }
}
