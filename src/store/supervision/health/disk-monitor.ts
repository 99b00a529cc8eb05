// Detects the conditions of this member's disk, and whether a quorum has disk space. Time is
// counted in ticks, so a paused process does not mistake its pause for a stall.

import {
  CONDITION,
  type ConditionSet,
  hasAny,
  RESIGNS,
  SHORT_OF_SPACE,
} from '../../../base/protocol/conditions.js';
import type { DiskStatus } from '../../replica/group.js';
import type { ReplicaNode } from '../../replica/node.js';
import type { SupervisionContext } from '../context.js';
import type { FlushLatency } from './flush-latency.js';
import type { GroupHealth } from './group-health.js';

export interface DiskMonitorDeps extends Pick<SupervisionContext, 'core' | 'logger'> {
  readonly health: GroupHealth;
  readonly space: { readonly full: boolean; readonly blocked: boolean };
  readonly latency: Pick<FlushLatency, 'tick' | 'recentMs' | 'sustainedMs'>;
  readonly replica: Pick<ReplicaNode, 'flushProgress' | 'isCompactionAtRisk'>;
  /** A flush is stalled after this many ticks without progress. */
  readonly stallTicks: number;
}

/** A disk is slow if its flushes take this long, and this many times as long as a quorum's. */
const SLOW_MS_MIN = 30;
const SLOW_FACTOR = 4;
/** With slower flushes, clients are better off on another node, although moving interrupts them. */
const VERY_SLOW_MS = 200;

export class DiskMonitor {
  conditions: ConditionSet = 0;
  /** True if no quorum has free disk space. This node then refuses writes that need space. */
  groupFull = false;
  /** True if every working quorum has a disk that is low or full. */
  groupLow = false;
  readonly #deps: DiskMonitorDeps;
  /** The last value of `replica.flushProgress`. */
  #flushProgress: number | null = null;
  #ticksWithoutProgress = 0;
  #isStalled = false;
  #stalls = 0;

  constructor(deps: DiskMonitorDeps) {
    this.#deps = deps;
  }

  status(freeBytes: number): DiskStatus {
    const { health, latency } = this.#deps;
    return {
      full: hasAny(health.own, CONDITION['disk-full']),
      stalled: hasAny(health.own, RESIGNS),
      low: hasAny(health.own, CONDITION['disk-low']),
      freeBytes,
      stalls: this.#stalls,
      refusing: this.groupFull,
      slowFlushMs: hasAny(health.own, CONDITION['disk-slow']) ? latency.recentMs : 0,
      deleted: hasAny(health.own, CONDITION['directory-deleted']),
    };
  }

  tick(ticks: number): void {
    const { space, core, health, latency, replica, stallTicks } = this.#deps;
    latency.tick(ticks, replica.flushProgress !== null);
    this.timeFlush(ticks);
    let found = 0;
    if (space.blocked) found |= CONDITION['disk-exhausted'];
    else if (this.#ticksWithoutProgress >= stallTicks) found |= CONDITION['disk-stalled'];
    if (space.full) found |= CONDITION['disk-full'];
    if (replica.isCompactionAtRisk) found |= CONDITION['disk-low'];
    if (latency.sustainedMs >= SLOW_MS_MIN && health.isQuorum(this.fasterVoters())) {
      found |= CONDITION['disk-slow'];
      const isVerySlow = core.role !== 'leader' && latency.recentMs > VERY_SLOW_MS;
      if (isVerySlow) found |= CONDITION['disk-very-slow'];
    }
    this.conditions = found;
    health.refresh();
    health.publish(latency.recentMs);
    this.#setStalled(hasAny(health.own, RESIGNS));
    this.checkGroupSpace();
  }

  /** With 0 ticks, starts timing a new flush now, because the next tick may be far away. */
  timeFlush(ticks: number): void {
    const flush = this.#deps.replica.flushProgress;
    const isStuck = flush !== null && flush === this.#flushProgress && !this.#deps.space.blocked;
    this.#flushProgress = flush;
    this.#ticksWithoutProgress = isStuck ? this.#ticksWithoutProgress + ticks : 0;
  }

  /** The other working voters whose recent flushes were all much shorter than `ms`. */
  fasterVoters(ms = this.#deps.latency.sustainedMs): string[] {
    const { health } = this.#deps;
    return health
      .votersWithout(0)
      .filter((id) => SLOW_FACTOR * (health.flushMsOf(id) ?? Infinity) <= ms);
  }

  checkGroupSpace(): void {
    this.groupLow = this.#everyQuorumHas(SHORT_OF_SPACE);
    this.groupFull = this.groupLow && this.#everyQuorumHas(CONDITION['disk-full']);
  }

  #everyQuorumHas(shortage: ConditionSet): boolean {
    const { core, health } = this.#deps;
    const isShort = (id: string): boolean => hasAny(health.fitnessOf(id).conditions, shortage);
    return core.membership.voters.some(isShort) && !health.isQuorum(health.votersWithout(shortage));
  }

  #setStalled(isStalled: boolean): void {
    if (isStalled === this.#isStalled) return;
    const { core, health, logger } = this.#deps;
    this.#isStalled = isStalled;
    core.stalled = isStalled;
    if (!isStalled) {
      logger.info('Disk is no longer stalled');
      return;
    }
    this.#stalls++;
    if (hasAny(health.own, CONDITION['directory-deleted'])) return;
    const hangs = hasAny(health.own, CONDITION['disk-stalled']);
    const why = hangs ? 'a flush is hanging' : 'a write is waiting for disk space';
    logger.warn('Disk is stalled: this node cannot vote, lead or acknowledge', { why });
  }
}
