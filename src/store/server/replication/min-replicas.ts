// min-replicas-to-write: refuses writes while too few members and Redis replicas are connected. It
// is for data that needs more copies than a quorum.

import { listedFitness } from '../../../base/protocol/conditions.js';
import type { Timer } from '../../../platform/time/clock.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Server } from '../server.js';

const CHECK_INTERVAL_MS = 100;
const NO_REPLICAS = new ErrorReply('NOREPLICAS Not enough good replicas to write.');

/** Keeps `server.tooFewReplicas` up to date. */
export function followReplicas(server: Server): void {
  let timer: Timer | null = null;
  const check = (): void => {
    const wanted = Number(server.settings.text('min-replicas-to-write'));
    server.tooFewReplicas = wanted > 0 && countReplicas(server) < wanted ? NO_REPLICAS : null;
    if (wanted > 0) timer ??= server.clock.every(CHECK_INTERVAL_MS, check);
    else {
      timer?.cancel();
      timer = null;
    }
  };
  server.settings.onChange(check);
  check();
}

/** Counts online Redis replicas, and members unless they have stored nothing for a while. */
function countReplicas({ group, replication }: Server): number {
  const members = group
    .status()
    .peers.filter((peer) => (peer.withdrawn ? listedFitness(peer).acknowledges : peer.connected));
  const replicas = replication?.replicas.filter(({ state }) => state === 'online') ?? [];
  return members.length + replicas.length;
}
