// Handles a single-node cluster that is restarted with peers. An empty node discards its cluster
// and forms a new one with the peers. A node with data adds all peers in one change, once each has
// confirmed that it is empty. Until then the node refuses clients, because a peer may have data
// too.

import type { MemberAddress } from '../../peer/links.js';
import type { SupervisionContext } from '../context.js';
import type { Administration } from './administration.js';

export interface ClusterExpansionDeps extends SupervisionContext {
  readonly settled: { readonly newPeers: readonly MemberAddress[] };
  readonly administration: Pick<Administration, 'addAll'>;
  /** Discards the single-node cluster and restarts. */
  readonly reset: (reason: string) => void;
}

const PEER_QUERY_INTERVAL_MS = 1000;
/** Interval for logging which peers are missing. */
const LOG_INTERVAL_MS = 10_000;

export class ClusterExpansion {
  readonly #deps: ClusterExpansionDeps;
  #state: 'alone' | 'asking' | 'decided';
  #nextQueryAt = 0;
  #nextLogAt = 0;

  constructor(deps: ClusterExpansionDeps) {
    this.#deps = deps;
    this.#state = deps.settled.newPeers.length === 0 ? 'decided' : 'alone';
  }

  get awaitsPeers(): boolean {
    return this.#state !== 'decided';
  }

  /** True if this node is about to add `id` to its cluster. */
  awaits(id: string): boolean {
    return this.awaitsPeers && this.#deps.settled.newPeers.some((peer) => peer.id === id);
  }

  poll(): void {
    const { clock, core, replica, reset } = this.#deps;
    if (this.#state !== 'alone' || clock.monotonic() < this.#nextQueryAt) return;
    if (!core.membershipSettled || replica.appliedIndex < core.commitIndex) return;
    this.#state = 'asking';
    if (replica.hasData) void this.#addPeers();
    else reset('it was started with peers, and its single-node cluster is empty');
  }

  async #addPeers(): Promise<void> {
    const { administration, clock, logger } = this.#deps;
    const { newPeers } = this.#deps.settled;
    const { outcome, text } = await administration.addAll(newPeers);
    const now = clock.monotonic();
    this.#state = outcome === 'done' ? 'decided' : 'alone';
    this.#deps.schedule();
    this.#nextQueryAt = now + PEER_QUERY_INTERVAL_MS;
    if (outcome === 'done') {
      logger.info('This node has data; adding its peers to its cluster', {
        peers: namesOf(newPeers),
      });
    } else if (now >= this.#nextLogAt) {
      this.#nextLogAt = now + LOG_INTERVAL_MS;
      logger.warn('This node has data and refuses clients until all its peers can join it', {
        peers: namesOf(newPeers),
        reason: text,
        next:
          'start the missing peers, or start this node without peers to run it alone. If ' +
          'several have data, keep one and reset the others (helios-cli reset)',
      });
    }
  }
}

function namesOf(peers: readonly MemberAddress[]): string {
  return peers.map(({ id }) => id).join(', ');
}
