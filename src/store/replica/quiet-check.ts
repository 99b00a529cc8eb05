// Decides whether the replica may sleep (replica-timers.ts).

import type { ApplyPath } from './apply-path.js';
import type { GroupContext } from './group-context.js';
import type { ReplicaObserver } from './observer.js';
import type { ReadPath } from './reads/read-path.js';
import type { SubscriberCounts } from './subscriber-counts.js';
import type { VoterClocks } from './voter-clocks.js';
import type { DurableStream } from './writes/durable-stream.js';
import type { WritePath } from './writes/write-path.js';

export interface QuietCheckDeps extends Pick<GroupContext, 'core' | 'store' | 'links'> {
  readonly writes: WritePath;
  readonly readPath: ReadPath;
  readonly applyPath: ApplyPath;
  readonly durable: DurableStream;
  readonly subscribers: SubscriberCounts;
  readonly clocks: VoterClocks;
  readonly observer: ReplicaObserver;
}

/** Requests or disk writes that take longer wake the replica, which then polls for timeouts. */
const QUIET_PENDING_MS = 50;
/** The replica wakes if the log grows by more than this between polls, which trim its memory. */
const QUIET_LOG_BYTES = 256 * 1024;

export class QuietCheck {
  readonly #deps: QuietCheckDeps;
  #logBytesAtLastPoll = 0;
  /** Since when requests or disk writes have been pending, in monotonic ms. */
  #pendingSince = Number.POSITIVE_INFINITY;

  constructor(deps: QuietCheckDeps) {
    this.#deps = deps;
  }

  poll(): void {
    this.#logBytesAtLastPoll = this.#deps.store.logBytes;
  }

  /** True if nothing is in progress that relies on frequent polls or turns. */
  isQuiet(now: number): boolean {
    const { core, store, links, writes, readPath, applyPath, durable, subscribers } = this.#deps;
    const isPending = writes.proposals.bytes > 0 || readPath.isPending || durable.oldest !== null;
    this.#pendingSince = isPending ? Math.min(this.#pendingSince, now) : Number.POSITIVE_INFINITY;
    if (now - this.#pendingSince > QUIET_PENDING_MS) return false;
    if (store.logBytes - this.#logBytesAtLastPoll > QUIET_LOG_BYTES) return false;
    if (applyPath.isBusyWithSnapshot || subscribers.isSyncing) return false;
    if (links.liveness.isDelayed || this.#deps.observer.isGone || readPath.isProbing) return false;
    if (core.role === 'leader') return core.membershipSettled && !this.#deps.clocks.awaited;
    return core.leader !== '';
  }
}
