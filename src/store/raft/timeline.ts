// Disaster recovery forks the log: the lost voters may have committed other entries at the same
// indexes, even in the same terms. Raft's log matching therefore holds only within a timeline. Each
// recovery starts a new one, and a cluster that was never recovered has none.

/** The end of a log. */
export interface LogEnd {
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/** The promoted node's log at the moment of the recovery. */
export interface ForkPoint extends LogEnd {
  readonly commitIndex: number;
  /** The timeline of that log; empty for the original one. */
  readonly timelineId: string;
}

export interface Timeline {
  readonly id: string;
  /** The ids of the timelines that this one supersedes, newest first. */
  readonly ancestors: readonly string[];
  /** The id and the data directory of the promoted node. */
  readonly node: string;
  readonly uuid: string;
  readonly fork: ForkPoint;
  /** The members that may move to this timeline, including the promoted node. */
  readonly survivors: readonly string[];
  /** The data directories of the other members, which the recovery has banned. */
  readonly lost: readonly string[];
}

/** Bounds the handshake size. An older ancestor is treated as a conflicting timeline. */
const ANCESTORS_MAX = 32;

export function ancestorsAfter(parent: Timeline | undefined): readonly string[] {
  return parent === undefined ? [] : [parent.id, ...parent.ancestors].slice(0, ANCESTORS_MAX);
}

export function supersedes(newer: Timeline | undefined, older: Timeline | undefined): boolean {
  return newer !== undefined && (older === undefined || newer.ancestors.includes(older.id));
}

/**
 * True if a log of the timeline `timelineId` has nothing committed that the promoted log lacks.
 * Up to the fork's commit index, a differing entry was never committed, and Raft replaces it.
 * Beyond that index, only an equal term proves a prefix.
 */
export function precedesFork(log: LogEnd, timelineId: string, fork: ForkPoint): boolean {
  if (log.lastIndex === 0) return true;
  if (timelineId !== fork.timelineId) return false;
  if (log.lastIndex <= fork.commitIndex) return true;
  return log.lastTerm === fork.lastTerm && log.lastIndex <= fork.lastIndex;
}

/** Validates a timeline that was parsed from JSON. */
export function isTimeline(value: unknown): value is Timeline {
  const { id, ancestors, node, uuid, fork, survivors, lost } = (value ?? {}) as Partial<Timeline>;
  if (!Array.isArray(ancestors) || !Array.isArray(survivors) || !Array.isArray(lost)) return false;
  const texts = [id, node, uuid, fork?.timelineId, ...ancestors, ...survivors, ...lost];
  const numbers = [fork?.lastIndex, fork?.lastTerm, fork?.commitIndex];
  return texts.every((text) => typeof text === 'string') && numbers.every(Number.isSafeInteger);
}
