// Handles full and stalled disks. A disk is stalled if a flush makes no progress for an election
// timeout, or a write is waiting for space. A stalled node does not campaign, and resigns if it
// leads. A node refuses writes that add data if its own disk or the leader's is full, or if no
// quorum has space. Time is counted in ticks, so a paused process does not mistake its pause for a
// stall.

import type { LoggedRecord } from '../../base/log-entry.js';
import type { Logger } from '../../observe/logger.js';
import type { DiskState } from '../peer/disk-codec.js';
import type { RaftCore } from '../raft/core.js';
import { allMembers } from '../raft/membership.js';
import type { DiskStatus } from './group.js';

export interface DiskMonitorParts {
  readonly core: RaftCore<LoggedRecord>;
  readonly space: { readonly full: boolean; readonly blocked: boolean };
  /** True while mail bodies are missing for lack of space, so that this node should not lead. */
  readonly lacksValues?: () => boolean;
  /** Changes when a flush ends or makes progress; null while none is under way. */
  readonly flush: () => number | null;
  /** A flush is stalled after this many ticks without progress. */
  readonly stallTicks: number;
  readonly isUp: (id: string) => boolean;
  readonly tellPeer: (to: string, state: DiskState) => void;
  readonly logger: Logger;
}

export class DiskMonitor {
  readonly #parts: DiskMonitorParts;
  readonly #peerDisks = new Map<string, DiskState>();
  #ownDisk: DiskState = { full: false, stalled: false, low: false };
  /** The last value of `parts.flush()`; null while no flush is running. */
  #flushProgress: number | null = null;
  #ticksWithoutProgress = 0;
  #groupFull = false;
  #groupLow = false;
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

  /** True if a voter's disk is low or full. A stalled or disconnected voter does not count. */
  get groupLow(): boolean {
    return this.#groupLow;
  }

  status(freeBytes: number): DiskStatus {
    const { full, stalled } = this.#ownDisk;
    return { full, stalled, freeBytes, stalls: this.stalls, refusing: this.groupFull };
  }

  get own(): DiskState {
    return this.#ownDisk;
  }

  tick(ticks: number): void {
    const { space, core } = this.#parts;
    const stalled = this.#needsSpace || this.#trackFlushStall(ticks);
    const { full } = space;
    const low = this.isLow();
    const own = this.#ownDisk;
    if (full !== own.full || stalled !== own.stalled || low !== own.low) {
      this.#setOwnDisk({ full, stalled, low });
    }
    this.#groupLow = core.membership.voters.some((id) => this.#needsRelief(id));
    if (stalled && core.role === 'leader' && this.othersCanLead() && core.resign()) {
      this.#parts.logger.warn('Leadership given up: the disk is stalled');
    }
    this.#updateGroupFull();
  }

  /** Starts timing a new flush now, instead of at the next tick, which may be far away. */
  noteFlush(): void {
    this.#trackFlushStall(0);
  }

  onPeer(from: string, state: DiskState): void {
    this.#peerDisks.set(from, state);
    this.#updateGroupFull();
  }

  onLinkUp(to: string): void {
    this.#parts.tellPeer(to, this.#ownDisk);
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
    const { core, isUp } = this.#parts;
    const { voters } = core.membership;
    const isHealthy = (id: string): boolean =>
      id !== core.id && isUp(id) && this.#peerDisks.get(id)?.stalled !== true;
    return voters.filter(isHealthy).length * 2 > voters.length;
  }

  #setOwnDisk(own: DiskState): void {
    const { core, logger, tellPeer } = this.#parts;
    if (own.stalled && !this.#ownDisk.stalled) {
      this.stalls++;
      const why = this.#needsSpace ? 'a write is waiting for disk space' : 'a flush is hanging';
      logger.warn('Disk is stalled: this node cannot vote, lead or acknowledge', { why });
    } else if (this.#ownDisk.stalled && !own.stalled) {
      logger.info('Disk is no longer stalled');
    }
    this.#ownDisk = own;
    core.stalled = own.stalled;
    for (const id of allMembers(core.membership)) if (id !== core.id) tellPeer(id, own);
  }

  #updateGroupFull(): void {
    const { core } = this.#parts;
    if (!this.#ownDisk.full && this.#peerDisks.size === 0) {
      this.#groupFull = false;
      return;
    }
    const { voters } = core.membership;
    let withRoom = 0;
    for (const id of voters) if (!this.#isFull(id)) withRoom++;
    // A node that is joining does not know the voters yet.
    const noMajority = voters.length > 0 && withRoom * 2 <= voters.length;
    this.#groupFull = this.#ownDisk.full || noMajority || this.#isFull(core.leader);
  }

  #needsRelief(id: string): boolean {
    const disk = this.#diskOf(id);
    return disk !== undefined && !disk.stalled && (disk.low || disk.full);
  }

  #isFull(id: string): boolean {
    return this.#diskOf(id)?.full ?? false;
  }

  #diskOf(id: string): DiskState | undefined {
    return id === this.#parts.core.id ? this.#ownDisk : this.#peerDisks.get(id);
  }
}
