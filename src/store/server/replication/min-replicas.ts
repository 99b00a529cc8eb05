// min-replicas-to-write: writes are refused while fewer other servers have a copy of the data. That
// is for data that needs more copies than the majority which every write has anyway.

import type { Timer } from '../../../platform/clock.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Server } from '../server.js';

const CHECK_MS = 100;
const TOO_FEW = new ErrorReply('NOREPLICAS Not enough good replicas to write.');

/** Keeps `server.tooFewReplicas` as the setting wants it. */
export function followReplicas(server: Server): void {
  let timer: Timer | null = null;
  const check = (): void => {
    const wanted = Number(server.settings.text('min-replicas-to-write'));
    server.tooFewReplicas = wanted > 0 && connectedTo(server) < wanted ? TOO_FEW : null;
    if (wanted > 0) timer ??= server.clock.every(CHECK_MS, check);
    else {
      timer?.cancel();
      timer = null;
    }
  };
  server.settings.onChange(check);
  check();
}

/** Other members, and servers that follow this node. */
function connectedTo({ group, replication }: Server): number {
  const members = group.status().peers.filter(({ connected }) => connected);
  const replicas = replication?.replicas.filter(({ state }) => state === 'online') ?? [];
  return members.length + replicas.length;
}
