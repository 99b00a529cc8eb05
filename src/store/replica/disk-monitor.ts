// Tracks the disks of all members. A disk is stalled if a flush makes no progress for an election
// timeout, or a write is waiting for space. A stalled node does not campaign, and resigns if it
// leads. Writes that add data are refused only if no quorum of connected, working voters has space.
// Time is counted in ticks, so a paused process does not mistake its pause for a stall.

import type { LoggedRecord } from '../../base/log-entry.js';
import type { Logger } from '../../observe/logger.js';
import type { DiskFailure, DiskState } from '../peer/disk-codec.js';
import type { RaftCore } from '../raft/core.js';
import { allMembers } from '../raft/membership.js';
import type { FlushLatency } from './flush-latency.js';
import type { DiskStatus } from './group.js';

export interface DiskMonitorParts {
  readonly core: RaftCore<LoggedRecord>;
  readonly space: { readonly full: boolean; readonly blocked: boolean };
  /** True while mail bodies are missing for lack of space, so that this node should not lead. */
  readonly lacksValues?: () => boolean;
  /** True once the data directory has been deleted. */
  readonly isDeleted: () => boolean;
  /** A fenced node stores nothing, so its peers must not count on its disk. */
  readonly isFenced: () => boolean;
  readonly latency: Pick<FlushLatency, 'tick' | 'recentMs' | 'sustainedMs'>;
  /** Changes when a flush ends or makes progress; null while none is under way. */
  readonly flush: () => number | null;
  /** A flush is stalled after this many ticks without progress. */
  readonly stallTicks: number;
  readonly isUp: (id: string) => boolean;
  readonly tellPeer: (to: string, state: DiskState) => void;
  readonly logger: Logger;
}

/** How this member's disk is worse than those of a quorum. */
export type DiskHandicap = 'slow' | 'short of space';

/** A disk is slow if its flushes take this long, and this many times as long as a quorum's. */
const SLOW_MS_MIN = 30;
const SLOW_FACTOR = 4;
const HEALTHY: DiskState = { full: false, stalled: false, low: false };

const isFull = ({ full }: DiskState): boolean => full;
const isLowOrFull = ({ low, full }: DiskState): boolean => low || full;

export class DiskMonitor {
  readonly #parts: DiskMonitorParts;
  readonly #peerDisks = new Map<string, DiskState>();
  #ownDisk: DiskState = { ...HEALTHY, flushMs: 0 };
  /** The last value of `parts.flush()`; null while no flush is running. */
  #flushProgress: number | null = null;
  #ticksWithoutProgress = 0;
  #groupFull = false;
  #groupLow = false;
  #wasFenced = false;
  /** Whether this node reports its disk as low; see DiskState. */
  isLow: () => boolean = () => false;
  /** Number of stalls since start-up. */
  stalls = 0;

  constructor(parts: DiskMonitorParts) {
    this.#parts = parts;
  }

  /** True while this node refuses writes that need disk space. */
  get groupFull(): boolean {
    return this.#groupFull;
  }

  /** True if every quorum of connected, working voters has a disk that is low or full. */
  get groupLow(): boolean {
    return this.#groupLow;
  }

  status(freeBytes: number): DiskStatus {
    const { full, stalled, low, flushMs = 0 } = this.#ownDisk;
    return {
      full,
      stalled,
      low,
      freeBytes,
      stalls: this.stalls,
      refusing: this.groupFull,
      slowFlushMs: this.#isSlow ? flushMs : 0,
      deleted: this.#parts.isDeleted(),
    };
  }

  /** Null unless a quorum of the other voters has better disks. */
  get handicap(): DiskHandicap | null {
    if (isLowOrFull(this.#ownDisk) && this.#isQuorum(this.betterVoters('short of space'))) {
      return 'short of space';
    }
    return this.#isSlow ? 'slow' : null;
  }

  /** The other connected voters whose disks work, and do not have this handicap. */
  betterVoters(handicap: DiskHandicap): string[] {
    const { core, latency } = this.#parts;
    return this.#workingVoters((disk) => {
      if (handicap === 'short of space') return !isLowOrFull(disk);
      return disk.flushMs !== undefined && SLOW_FACTOR * disk.flushMs <= latency.sustainedMs;
    }).filter((id) => id !== core.id);
  }

  /** Tells the peers why this node is about to exit, so that `doctor` can name the cause. */
  announceFailure(failure: DiskFailure): void {
    this.#broadcast({ ...this.#ownDisk, stalled: true, failure });
  }

  get own(): DiskState {
    return this.#ownDisk;
  }

  tick(ticks: number): void {
    const { space, core, latency, flush, isDeleted, isFenced } = this.#parts;
    latency.tick(ticks, flush() !== null);
    const stalled = isDeleted() || this.#needsSpace || this.#trackFlushStall(ticks);
    const { full } = space;
    const low = this.isLow();
    const flushMs = latency.recentMs;
    const own = this.#ownDisk;
    const hasChanged =
      full !== own.full || stalled !== own.stalled || low !== own.low || flushMs !== own.flushMs;
    if (hasChanged || isFenced() !== this.#wasFenced) {
      this.#wasFenced = isFenced();
      this.#setOwnDisk({ full, stalled, low, flushMs });
    }
    this.#groupLow = this.#lacksQuorumWithout(isLowOrFull);
    if (stalled && core.role === 'leader' && this.othersCanLead() && core.resign()) {
      this.#parts.logger.warn('Leadership given up: the disk is stalled');
    }
    this.#groupFull = this.#lacksQuorumWithout(isFull);
  }

  /** Starts timing a new flush now, instead of at the next tick, which may be far away. */
  noteFlush(): void {
    this.#trackFlushStall(0);
  }

  onPeer(from: string, state: DiskState): void {
    this.#peerDisks.set(from, state);
    this.#groupFull = this.#lacksQuorumWithout(isFull);
  }

  onLinkUp(to: string): void {
    this.#parts.tellPeer(to, this.#report);
  }

  /** Forgets the disk state of a disconnected peer. */
  onLinkDown(from: string): void {
    this.#peerDisks.delete(from);
  }

  get #needsSpace(): boolean {
    return this.#parts.space.blocked || this.#parts.lacksValues?.() === true;
  }

  #trackFlushStall(ticks: number): boolean {
    const flush = this.#parts.flush();
    if (flush === null || flush !== this.#flushProgress) {
      this.#flushProgress = flush;
      this.#ticksWithoutProgress = 0;
    } else {
      this.#ticksWithoutProgress += ticks;
    }
    return this.#ticksWithoutProgress >= this.#parts.stallTicks;
  }

  /** True if the other connected voters with working disks form a quorum. */
  othersCanLead(): boolean {
    const { core } = this.#parts;
    return this.#isQuorum(this.#workingVoters(() => true).filter((id) => id !== core.id));
  }

  #setOwnDisk(own: DiskState): void {
    const { core, logger, isDeleted } = this.#parts;
    if (own.stalled && !this.#ownDisk.stalled) {
      this.stalls++;
      const why = this.#needsSpace ? 'a write is waiting for disk space' : 'a flush is hanging';
      if (!isDeleted())
        logger.warn('Disk is stalled: this node cannot vote, lead or acknowledge', { why });
    } else if (this.#ownDisk.stalled && !own.stalled) {
      logger.info('Disk is no longer stalled');
    }
    this.#ownDisk = own;
    core.stalled = own.stalled;
    this.#broadcast(this.#report);
  }

  get #report(): DiskState {
    return this.#wasFenced ? { ...this.#ownDisk, stalled: true } : this.#ownDisk;
  }

  #broadcast(state: DiskState): void {
    const { core, tellPeer } = this.#parts;
    for (const id of allMembers(core.membership)) if (id !== core.id) tellPeer(id, state);
  }

  get #isSlow(): boolean {
    return (
      this.#parts.latency.sustainedMs >= SLOW_MS_MIN && this.#isQuorum(this.betterVoters('slow'))
    );
  }

  /** True if some voters are short of space, and the others that work are not a quorum. */
  #lacksQuorumWithout(isShort: (disk: DiskState) => boolean): boolean {
    if (!this.#parts.core.membership.voters.some((id) => isShort(this.#diskOf(id)))) return false;
    return !this.#isQuorum(this.#workingVoters((disk) => !isShort(disk)));
  }

  #workingVoters(qualifies: (disk: DiskState) => boolean): string[] {
    const { core, isUp } = this.#parts;
    return core.membership.voters.filter((id) => {
      const disk = this.#diskOf(id);
      return (id === core.id || isUp(id)) && !disk.stalled && qualifies(disk);
    });
  }

  #isQuorum(voters: readonly string[]): boolean {
    return 2 * voters.length > this.#parts.core.membership.voters.length;
  }

  #diskOf(id: string): DiskState {
    return id === this.#parts.core.id ? this.#ownDisk : (this.#peerDisks.get(id) ?? HEALTHY);
  }
}
