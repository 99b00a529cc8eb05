// Sends the clients of a former primary away when it cannot serve them. Sentinel and Cluster
// clients look for the primary only after a closed connection or a redirection.
//
// A former leader that can forward commands keeps its clients. Once it is out of service
// (topology/topology.ts), it fails their pending commands. It then closes each connection, or
// redirects its next command first. A client that comes back is an ordinary client of this node.

import { ErrorReply } from '../../../resp/reply.js';
import type { BlockedClients } from '../../blocking/blocked-clients.js';
import { DISMISSED, takesRedirections } from '../dispatch/referral.js';
import type { RespServer } from '../resp-server.js';
import type { Session } from '../session.js';

const UNBLOCKED = new ErrorReply(
  'UNBLOCKED This node is not the primary any more, and cannot serve clients',
);

export class Dismissal {
  readonly #server: RespServer;
  readonly #blockedClients: BlockedClients;
  #hasDismissed = false;

  constructor(server: RespServer, blockedClients: BlockedClients) {
    this.#server = server;
    this.#blockedClients = blockedClients;
    server.topology.onLeader((leader) => {
      if (leader?.isSelf) for (const session of this.#sessions) session.lifecycle.noteLeadership();
    });
  }

  get #sessions(): Session[] {
    return [...this.#server.clients.values()];
  }

  /** Call after the topology's `endTurn`. */
  endTurn(): void {
    const { topology, gates } = this.#server;
    if (topology.isOutOfService === this.#hasDismissed || gates.find('handover')) return;
    this.#hasDismissed = topology.isOutOfService;
    if (this.#hasDismissed) this.#dismissClients();
    else for (const session of this.#sessions) session.lifecycle.handle('reinstate');
  }

  #dismissClients(): void {
    const sessions = this.#sessions.filter(
      (each) => each.lifecycle.isPrimaryClient && !each.isInProcess,
    );
    for (const session of sessions) session.lifecycle.handle('dismiss');
    this.#server.group.abandonWrites(new Set(sessions));
    for (const session of sessions) {
      this.#blockedClients.unblockNow(session, UNBLOCKED);
      session.failReads(DISMISSED);
      if (closesAtOnce(session)) session.lifecycle.leave();
    }
  }
}

/**
 * Other connections stay until their next data command, which tools and local readers never send.
 * ioredis would continue a transaction on a new connection without its WATCH.
 */
function closesAtOnce(session: Session): boolean {
  if (session.subscribed) return true;
  const { activity, readMode, isWatching } = session;
  if (!activity.hasSentRoutedCommand || readMode.isLocal) return false;
  return !isWatching && !takesRedirections(session);
}
