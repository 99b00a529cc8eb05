// Lets a leader that is short of CPU time hold back the messages that no client waits for: entries
// for the followers beyond the quorum, and commit notifications. Those followers then write, sync
// and apply several entries at once. To Raft, a held message is a message on a slow link.
//
// Everything is sent within a few milliseconds. That also bounds the delay if a follower of the
// quorum stalls, because the next one to acknowledge takes its place (raft/replication.ts).

import type { Timer } from '../../../platform/time/clock.js';
import type { GroupContext } from '../group-context.js';

/** The leader is short of CPU time while it works for more than this share of the time. */
const BUSY_SHARE = 1 / 3;
/** Caps the accumulated excess, so that the estimate follows a change of load quickly. */
const EXCESS_MS_MAX = 5;
/** Held messages are sent with the first entry after this delay. */
const HOLD_MS = 8;
/** Timeout that sends the held messages if no further entry is appended. */
const HOLD_MS_MAX = 10;
/** Nothing is held for this long after a follower's request. Lag probes are much rarer. */
const FOLLOWER_IN_USE_MS = 10;
/** A waiting write is in one of this many next entries. */
const EXPEDITED_ENTRIES = 4;
/** Applying this many bytes of cheap writes takes about as long as a sync. */
const CHEAP_ENTRY_BYTES = 16 * 1024;

export interface ThriftDeps extends Pick<GroupContext, 'core' | 'clock' | 'schedule' | 'store'> {
  /** True if a subscriber or a blocked client of another member waits for entries. */
  readonly hasRemoteListeners: () => boolean;
}

export class Thrift {
  readonly #deps: ThriftDeps;
  /** Runs while messages are held. */
  #timer: Timer | null = null;
  /** The recent working time beyond `BUSY_SHARE`; negative if the node has worked less. */
  #excessWorkMs = -EXCESS_MS_MAX;
  /** Readings of the clock, in ms. */
  #measuredAt = 0;
  #idleMs = 0;
  #heldSince = 0;
  #followerUsedAt = Number.NEGATIVE_INFINITY;
  /** Followers must learn of the commits up to this index at once. */
  #urgentIndex = 0;

  constructor(deps: ThriftDeps) {
    this.#deps = deps;
  }

  /** Call after appending entries. */
  noteEntries(bytes: number, now: number): void {
    const { core, clock, hasRemoteListeners } = this.#deps;
    this.#measureLoad(now);
    const isFollowerInUse = now - this.#followerUsedAt < FOLLOWER_IN_USE_MS;
    if (this.#excessWorkMs <= 0 || isFollowerInUse || hasRemoteListeners()) {
      this.stop();
      return;
    }
    if (bytes > CHEAP_ENTRY_BYTES) this.expediteNotices();
    core.held = core.commitIndex >= this.#urgentIndex ? 'entries and notices' : 'entries';
    if (this.#timer !== null) {
      if (now - this.#heldSince < HOLD_MS) return;
      core.sendHeld();
      this.#timer.cancel();
    }
    this.#heldSince = now;
    this.#timer = clock.after(HOLD_MS_MAX, this.#onTimer);
  }

  /** Call for a follower's writes and reads, and for WAIT. A turn or a flush must follow. */
  noteFollowerUse(): void {
    this.#followerUsedAt = this.#deps.clock.monotonic();
    this.stop();
  }

  /** Followers apply an entry during the next sync, so a slower apply would delay commits. */
  noteApplyTime(ms: number): void {
    if (this.#timer !== null && ms > this.#deps.store.syncMs) this.expediteNotices();
  }

  /** Call if the next entries may take long to apply, so that followers do that in parallel. */
  expediteNotices(): void {
    this.#urgentIndex = this.#deps.core.lastIndex + EXPEDITED_ENTRIES;
  }

  /** Stops holding messages. The core's next output has the held messages. */
  stop(): void {
    this.#deps.core.held = 'nothing';
    this.#timer?.cancel();
    this.#timer = null;
  }

  #measureLoad(now: number): void {
    const idleMs = this.#deps.clock.idle?.() ?? now;
    const allowedIdleMs = (now - this.#measuredAt) * (1 - BUSY_SHARE);
    const excessMs = this.#excessWorkMs + allowedIdleMs - (idleMs - this.#idleMs);
    this.#excessWorkMs = Math.max(-EXCESS_MS_MAX, Math.min(EXCESS_MS_MAX, excessMs));
    this.#measuredAt = now;
    this.#idleMs = idleMs;
  }

  readonly #onTimer = (): void => {
    this.stop();
    this.#deps.schedule();
  };
}
