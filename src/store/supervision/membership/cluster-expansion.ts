// Handles a single-node cluster that is restarted with peers. An empty node discards its cluster
// and forms a new one with the peers. A node with data adds all peers in one change, once each has
// confirmed that it is empty. Until then the node refuses clients, because a peer may have data
// too.

import type { LoggedRecord } from '../../base/log-entry.js';
import type { Machine } from '../../machine/machine.js';
import type { MemberAddress } from '../../peer/links.js';
import type { RaftCore } from '../../raft/core.js';
import type { GroupContext } from '../../replica/group-context.js';
import type { Administration } from './administration.js';

export interface OwnClusterParts extends GroupContext {
  readonly settled: { readonly newPeers: readonly MemberAddress[] };
  readonly administration: Pick<Administration, 'addAll'>;
  /** Discards the single-node cluster and restarts. */
  readonly reset: (reason: string) => void;
}

const PEER_QUERY_INTERVAL_MS = 1000;
/** Interval for logging which peers are missing. */
const LOG_INTERVAL_MS = 10_000;

export class OwnCluster {
  readonly #parts: OwnClusterParts;
  #state: 'alone' | 'asking' | 'decided';
  #nextQueryAt = 0;
  #nextLogAt = 0;

  constructor(parts: OwnClusterParts) {
    this.#parts = parts;
    this.#state = parts.settled.newPeers.length === 0 ? 'decided' : 'alone';
  }

  get awaitsPeers(): boolean {
    return this.#state !== 'decided';
  }

  /** True if this node is about to add `id` to its cluster. */
  awaits(id: string): boolean {
    return this.awaitsPeers && this.#parts.settled.newPeers.some((peer) => peer.id === id);
  }

  poll(): void {
    const { clock, core, machine, reset } = this.#parts;
    if (this.#state !== 'alone' || clock.monotonic() < this.#nextQueryAt) return;
    if (!core.membershipSettled || machine.appliedIndex < core.commitIndex) return;
    this.#state = 'asking';
    if (hasData(core, machine)) void this.#addPeers();
    else reset('it was started with peers, and its single-node cluster is empty');
  }

  async #addPeers(): Promise<void> {
    const { administration, clock, logger } = this.#parts;
    const { newPeers } = this.#parts.settled;
    const { outcome, text } = await administration.addAll(newPeers);
    const now = clock.monotonic();
    this.#state = outcome === 'done' ? 'decided' : 'alone';
    this.#parts.schedule();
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

/**
 * Whether the node has keys or users, or pending writes that may create them. The node's own
 * writes, such as its configured password, do not count.
 */
export function hasData(core: RaftCore<LoggedRecord>, machine: Machine): boolean {
  const { keyspace, users, appliedIndex } = machine;
  const isBeingWritten = core.tailFrom(appliedIndex + 1).some(({ kind }) => kind === 'batch');
  return isBeingWritten || keyspace.size > 0 || users.all.length > 1;
}

function namesOf(peers: readonly MemberAddress[]): string {
  return peers.map(({ id }) => id).join(', ');
}
