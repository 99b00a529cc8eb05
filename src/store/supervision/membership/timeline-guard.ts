// Keeps links within one timeline (raft/timeline.ts). A node that meets a newer timeline follows it
// if its log precedes the fork, resynchronizes if it does not, and fences itself if the recovery
// declared it lost. Rival timelines, from separate recoveries, refuse each other and both keep
// running: only the operator can decide whose writes to discard.

import type { Logger } from '../../../observe/logger.js';
import { type AuthenticatedPeer, type HandshakeRefusal, refusalOf } from '../../peer/handshake.js';
import { type LogEnd, precedesFork, supersedes, type Timeline } from '../../raft/timeline.js';
import type { Roster } from '../../raft/types.js';

export interface GuardedLog extends LogEnd {
  /** The newest roster in the log. */
  readonly roster: Roster;
  readonly isAdmitted: boolean;
  readonly leads: boolean;
}

export interface TimelineGuardDeps {
  readonly nodeId: string;
  /** The UUID of this node's data directory. */
  readonly uuid: () => string;
  readonly log: () => GuardedLog;
  readonly closeLinks: () => void;
  /** Called when the cluster was recovered without this node. */
  readonly fence: (reason: string) => void;
  /** Sets the data aside and rejoins as a learner. */
  readonly resync: (reason: string) => void;
  /** Monotonic ms. */
  readonly now: () => number;
  readonly logger: Pick<Logger, 'warn' | 'error'>;
}

type Peer = Pick<AuthenticatedPeer, 'nodeId' | 'clusterId' | 'timeline'>;

/** Refused peers redial twice per second, so a rival that is silent for this long has stopped. */
const RIVAL_TTL_MS = 5000;

export class TimelineGuard {
  readonly #deps: TimelineGuardDeps;
  /**
   * The peer whose timeline this node has adopted. Adoption need not be durable: after a restart,
   * the log either has the timeline or is compared with the fork again.
   */
  #adoptedFrom: Peer | null = null;
  /** When each member of a rival timeline last made contact. */
  readonly #rivalsSeenAt = new Map<string, number>();

  constructor(deps: TimelineGuardDeps) {
    this.#deps = deps;
  }

  get current(): Timeline | undefined {
    return this.isPending ? this.#adoptedFrom!.timeline : this.#deps.log().roster.timeline;
  }

  /** True from adopting a timeline until its first entry is in the log. */
  get isPending(): boolean {
    if (this.#adoptedFrom === null) return false;
    return supersedes(this.#adoptedFrom.timeline, this.#deps.log().roster.timeline);
  }

  get rivals(): string[] {
    const since = this.#deps.now() - RIVAL_TTL_MS;
    return [...this.#rivalsSeenAt].filter(([, at]) => at > since).map(([id]) => id);
  }

  /** Checks a peer that is not known to be a full member, so cannot change this node's state. */
  compare({ nodeId, timeline }: Peer): HandshakeRefusal | null {
    return timeline?.id === this.current?.id ? null : this.#retryLater(nodeId);
  }

  /** Checks an authenticated full member, and acts on its timeline. Null accepts the link. */
  meet(peer: Peer): HandshakeRefusal | null {
    const log = this.#deps.log();
    // An empty node may still be taken into another cluster.
    if (log.lastIndex === 0 && peer.clusterId !== this.#adoptedFrom?.clusterId) this.#adopt(null);
    const own = this.current;
    const { nodeId, timeline } = peer;
    if (timeline?.id === own?.id) return null;
    if (supersedes(own, timeline)) {
      return own!.survivors.includes(nodeId) ? this.#retryLater(nodeId) : superseded(nodeId, own!);
    }
    // Recovering a node that was removed earlier must not stop the cluster that it left.
    if (!supersedes(timeline, own) || log.roster.removed.includes(timeline!.uuid)) {
      return this.#refuseRival(nodeId);
    }
    return this.#yieldToTimeline(peer, timeline!, log);
  }

  #yieldToTimeline(peer: Peer, timeline: Timeline, log: GuardedLog): HandshakeRefusal | null {
    const { nodeId, uuid, logger, resync } = this.#deps;
    // The promoted node may not know the newest members, and an emptied node may rejoin.
    const isLost = log.isAdmitted
      ? !timeline.survivors.includes(nodeId)
      : timeline.lost.includes(uuid());
    if (isLost) {
      const { reason } = superseded(nodeId, timeline);
      this.#deps.fence(reason);
      return refusalOf(reason, '', 'cluster');
    }
    if (log.leads || !precedesFork(log, log.roster.timeline?.id ?? '', timeline.fork)) {
      resync(`the cluster was recovered from ${timeline.node}, which lacks entries of this log`);
      return this.#retryLater(peer.nodeId);
    }
    logger.warn('Following the recovered cluster', { from: timeline.node, timeline: timeline.id });
    this.#adopt(peer);
    return null;
  }

  #adopt(peer: Peer | null): void {
    if (peer === this.#adoptedFrom) return;
    this.#adoptedFrom = peer;
    this.#deps.closeLinks();
  }

  #refuseRival(id: string): HandshakeRefusal {
    const { nodeId, logger, now } = this.#deps;
    const next = 'stop one side, and restart its members with empty data directories';
    if (!this.rivals.includes(id)) {
      logger.error('Split brain: a member was recovered separately', { member: id, next });
    }
    this.#rivalsSeenAt.set(id, now());
    return refusalOf(`${id} and ${nodeId} were recovered separately: ${next}`, '', 'cluster');
  }

  #retryLater(id: string): HandshakeRefusal {
    const reason = `${id} and ${this.#deps.nodeId} are not yet on the same timeline after a recovery`;
    return refusalOf(reason, 'again', 'cluster');
  }
}

function superseded(id: string, { node }: Timeline): HandshakeRefusal {
  return refusalOf(
    `${id} has data from before the cluster was recovered from ${node}. To bring it back, ` +
      `delete that data: helios-cli reset ${id}`,
    'superseded',
    'cluster',
  );
}
